# Builds the packages, the archives and the image of a tagged version. It publishes nothing.
name: release
on:
  push:
    tags: ['v*']
  workflow_dispatch:
permissions:
  contents: read
jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:12 # a package that is built there installs on 12 and 13
      options: --privileged --init --cgroupns=host # for the engine that builds the image
    steps:
      - run: >-
          apt-get update &&
          apt-get install -y --no-install-recommends ca-certificates debootstrap git make python3 xz-utils
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the recorded checks name earlier commits
          persist-credentials: false
      - run: git config --system safe.directory '*'
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: tools/deps_toolchain.sh / gcc # GCC 16's official image has Debian 13
      - run: make release
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: build/keelson-*
