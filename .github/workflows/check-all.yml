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
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v4
      # These parts run programs of other projects, which a runner does not have.
      - id: list
        run: echo "parts=$(tests/check-all list | jq -Rnc '[inputs] - ["addons", "conformance", "suite", "verdicts"]')" >>"$GITHUB_OUTPUT"
  part:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    uses: ./.github/workflows/make.yml
    with:
      name: ${{ matrix.part }}
      arguments: check-all PART=${{ matrix.part }}
      minutes: 360
