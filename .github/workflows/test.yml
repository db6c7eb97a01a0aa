name: test
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true
jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3]
    uses: ./.github/workflows/make.yml
    with:
      name: test-${{ matrix.shard }}
      arguments: test TEST_SHARD=${{ matrix.shard }}/3
      minutes: 90
