name: check-all
on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      groups: ${{ steps.list.outputs.groups }}
    steps:
      - uses: actions/checkout@v7
      # Each group has a job, because a whole part can exceed a job's time limit.
      # The omitted groups run programs of other projects, which a runner does not have.
      - id: list
        shell: bash
        run: |
          groups=$(tests/check-all list |
            jq -Rnc '[inputs | split(" ")[1:][]] - ["addons", "conformance", "gateway", "suite", "verdicts"]')
          echo "groups=$groups" >>"$GITHUB_OUTPUT"
  group:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        group: ${{ fromJSON(needs.list.outputs.groups) }}
    uses: ./.github/workflows/make.yml
    with:
      name: ${{ matrix.group }}
      arguments: check-all PART=${{ matrix.group }}
      minutes: 360
