name: nightly
on:
  schedule:
    - cron: 17 1 * * *
  workflow_dispatch:
permissions:
  contents: read
jobs:
  nightly:
    strategy:
      fail-fast: false
      matrix:
        part: [heavy, asan, tsan, packages, seeds, limits, lifecycle, volumes, cgroup, faults=1/2, faults=2/2]
    uses: ./.github/workflows/debian.yml
    with:
      command: .ci/nightly ${{ matrix.part }}
