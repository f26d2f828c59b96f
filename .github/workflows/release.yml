# Builds the packages, the image and the chart of a tag such as v0.5.0. See deploy/README.md.
# actionlint checks this file, but the workflow has never run.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
defaults:
  run:
    shell: bash

jobs:
  build:
    strategy:
      matrix:
        include:
          - {arch: amd64, runner: ubuntu-24.04}
          - {arch: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    # Debian 12 provides the image's C library, and decides which glibc the packages need.
    container: rust:1.100-bookworm
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Compare the tag with the version
        run: grep --line-regexp --fixed-strings "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - name: Update the files that the image takes from this system
        run: apt-get update && apt-get install --yes ca-certificates libc6 libgcc-s1 python3
      - run: cargo fetch --locked
      - run: cargo test --locked --package strandline-broker --test main_job
      - run: deploy/release.sh --arch ${{ matrix.arch }}
      # An artifact loses the modes of its files.
      - run: tar --create --file ${{ matrix.arch }}.tar --directory target/dist ${{ matrix.arch }}
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.arch }}
          path: ${{ matrix.arch }}.tar
          if-no-files-found: error

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          path: target/dist
          merge-multiple: true
      - name: Collect the files
        run: |
          for archive in target/dist/*.tar; do tar --extract --file "$archive" --directory target/dist; done
          rm target/dist/*.tar
          deploy/assets.sh target/dist "ghcr.io/${GITHUB_REPOSITORY,,}"
      - name: Push the image and the chart
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker buildx create --use
          docker buildx build --platform linux/amd64,linux/arm64 --tag "ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}" --push \
            --file deploy/container/Dockerfile target/dist
          helm push target/dist/assets/*.tgz "oci://ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/charts"
      - name: Draft the release
        run: |
          gh release create "$GITHUB_REF_NAME" target/dist/assets/* --draft --verify-tag \
            --notes "See the [release notes]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/docs/releases.md)."
