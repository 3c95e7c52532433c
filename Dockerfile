# docker build -t penumbra .
# docs/install.md has the `docker run` line.
FROM debian:12 AS build
WORKDIR /src
# The program requires the glibc that it was built with. So the build uses an old Debian with a new compiler.
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY tools/packages.txt tools/setup tools/toolchain tools/
COPY .python-version ./
RUN tools/setup build && tools/toolchain /opt/toolchain
ENV PATH=/opt/toolchain/bin:$PATH
COPY . .
# 1 builds with a profile, as a release does.
ARG PENUMBRA_TRAIN=0
RUN tools/build ship package

# The archive and the package: docker build --target files --output DIR .
FROM scratch AS files
COPY --from=build /src/build/ship/penumbra_*.deb /src/build/ship/penumbra-*.tar.gz /

FROM debian:12-slim
# The certificates verify an HTTPS rollout-webhook. The user has a fixed number, which existing volumes and Kubernetes'
# runAsNonRoot require. Any other user can read files that are mounted into /etc/penumbra.
RUN --mount=type=bind,from=build,source=/src/build/ship,target=/package \
    groupadd --system --gid 999 penumbra && \
    useradd --system --uid 999 --gid 999 --home-dir /var/lib/penumbra --shell /usr/sbin/nologin penumbra && \
    apt-get update && apt-get install --yes --no-install-recommends ca-certificates /package/penumbra_*.deb && \
    chmod 0755 /etc/penumbra && rm -rf /var/lib/apt/lists/*
USER 999:999
VOLUME /var/lib/penumbra
EXPOSE 9042 8080
ENTRYPOINT ["/usr/bin/penumbra"]
CMD ["serve", "--config", "/etc/penumbra/penumbra.yaml"]
