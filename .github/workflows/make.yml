# Runs make as root on Debian, for the other workflows.
name: make
on:
  workflow_call:
    inputs:
      name: {type: string, required: true}
      arguments: {type: string, required: true}
      minutes: {type: number, required: true}
jobs:
  make:
    name: ${{ inputs.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.minutes }}
    container:
      image: debian:13
      # The tests create namespaces, cgroups, loop devices and overlay mounts. An overlay cannot be written on another overlay.
      options: --privileged --init --cgroupns=host -v /dev:/dev -v /lib/modules:/lib/modules:ro -v /tmp -v /var/tmp
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the earlier releases are built from the history
          persist-credentials: false
      - run: git config --system safe.directory '*'
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: tools/deps_toolchain.sh / gcc node
      - run: xargs make <<<"$ARGUMENTS"
        shell: bash
        env:
          ARGUMENTS: ${{ inputs.arguments }}
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: ${{ inputs.name }}
          path: |
            build/logs
            tests/checks/results.txt
