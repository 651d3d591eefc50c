name: ci
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  # Together these jobs run all of .ci/run. Debian 12 has clang-format 14, Sidekiq 6, and gcc 12,
  # which builds the old releases.
  ci:
    strategy:
      fail-fast: false
      matrix:
        include:
          - {debian: 12, labels: --label format --label lint --label docs}
          - {debian: 12, labels: --label integration}
          - {debian: 12, labels: --label clients --label fault}
          - {debian: 12, labels: --label released --label up}
          - {debian: 13, labels: --label unit --label property --label sim --label fuzz}
          - {debian: 13, labels: --label container}
    uses: ./.github/workflows/debian.yml
    with:
      debian: ${{ matrix.debian }}
      command: .ci/run ${{ matrix.labels }}
