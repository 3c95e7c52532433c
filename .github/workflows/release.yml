# A tag such as v0.2.0 publishes the archive, the Debian package and the image for amd64 and arm64.
# A manual run builds them and publishes nothing.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        # Each architecture builds on its own hardware, because the build runs a training load.
        include:
          - {arch: amd64, runner: ubuntu-24.04}
          - {arch: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    env:
      ARCH: ${{ matrix.arch }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Build the archive, the package and the image
        run: |
          docker build --build-arg PENUMBRA_TRAIN=1 --target files --output "$RUNNER_TEMP/dist" .
          docker build --build-arg PENUMBRA_TRAIN=1 --tag "penumbra:$ARCH" .
          docker save --output "$RUNNER_TEMP/dist/image-$ARCH.tar" "penumbra:$ARCH"
      - name: Run each of them
        working-directory: ${{ runner.temp }}
        run: |
          tar --extract --file dist/penumbra-*.tar.gz
          ./penumbra-*/bin/penumbra --version
          sudo apt-get install --yes ./dist/penumbra_*.deb
          penumbra --version
          docker run --rm --read-only "penumbra:$ARCH" config check /etc/penumbra/penumbra.yaml
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.arch }}
          path: ${{ runner.temp }}/dist
          if-no-files-found: error

  publish:
    if: github.event_name == 'push'
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          merge-multiple: true
      - name: Check that the tag names the version that was built
        run: ls "penumbra-${GITHUB_REF_NAME#v}-linux-"{amd64,arm64}.tar.gz
      - name: Push the image
        run: |
          image="ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          for arch in amd64 arm64; do
            docker load --input "image-$arch.tar"
            docker tag "penumbra:$arch" "$image-$arch"
            docker push "$image-$arch"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
      - name: Create the release
        run: |
          sha256sum penumbra-*.tar.gz penumbra_*.deb >SHA256SUMS
          tar --extract --to-stdout --wildcards --file penumbra-*-amd64.tar.gz '*/CHANGELOG.md' >notes.md
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file notes.md penumbra-*.tar.gz penumbra_*.deb SHA256SUMS
