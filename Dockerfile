# docker build -t penumbra .
# docker run --read-only --volume penumbra:/var/lib/penumbra --volume "$PWD/penumbra.yaml:/etc/penumbra/penumbra.yaml:ro" \
#     --publish 9042:9042 penumbra
FROM debian:12 AS build
WORKDIR /src
COPY tools/packages.txt tools/setup tools/
RUN tools/setup build
COPY . .
# 1 builds with a profile, as a release does.
ARG PENUMBRA_TRAIN=0
RUN tools/build ship package

# The archive and the package: docker build --target files --output DIR .
FROM scratch AS files
COPY --from=build /src/build/ship/penumbra_*.deb /src/build/ship/penumbra-*.tar.gz /

FROM debian:12-slim
# The certificates verify an HTTPS rollout-webhook.
RUN --mount=type=bind,from=build,source=/src/build/ship,target=/package \
    apt-get update && apt-get install --yes --no-install-recommends ca-certificates /package/penumbra_*.deb && \
    rm -rf /var/lib/apt/lists/*
USER penumbra
VOLUME /var/lib/penumbra
EXPOSE 9042 8080
ENTRYPOINT ["/usr/bin/penumbra"]
CMD ["serve", "--config", "/etc/penumbra/penumbra.yaml"]
