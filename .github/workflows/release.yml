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
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the recorded checks name earlier commits
          persist-credentials: false
      - run: git config --system safe.directory '*'
      - run: make release
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: build/keelson-*
