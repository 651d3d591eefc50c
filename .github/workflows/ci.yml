name: ci
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  ci:
    uses: ./.github/workflows/debian.yml
    with:
      command: .ci/run
