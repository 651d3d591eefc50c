# Runs one command in a clone with the full history, as root on Debian.
name: debian
on:
  workflow_call:
    inputs:
      command:
        type: string
        required: true
      debian:
        type: number
        default: 12
permissions:
  contents: read
jobs:
  run:
    runs-on: ubuntu-24.04
    container:
      image: debian:${{ inputs.debian }}
      # The tests make namespaces and mounts, and start a Docker daemon with its data in /tmp.
      options: --privileged --init --volume /tmp
    env:
      XDG_CACHE_HOME: /var/cache/ci # of ccache and tests/lint
      CCACHE_MAXSIZE: 500M
    steps:
      - name: Install git, without which the checkout has no history
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends ca-certificates git
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the tests build the releases
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3 # for the toolchain, and the newest peers of the tests
        with:
          init-shell: none
      - run: deploy/toolchain --test
      - uses: actions/cache@v5
        with:
          path: |
            /var/cache/ci/ccache
            /var/cache/ci/kvd-lint
          key: ${{ inputs.command }} ${{ github.sha }}
          restore-keys: ${{ inputs.command }}
      - run: ${{ inputs.command }}
