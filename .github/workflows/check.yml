name: Check
on:
  pull_request:
  push:
    branches: [main]
  workflow_call:
permissions:
  contents: read
jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        part: [release, asan, tsan]
    timeout-minutes: 60
    runs-on: ubuntu-24.04
    container:
      image: golang:1.27-bookworm # Debian 12, with the Go release that builds etcd.
      options: --privileged --init # The tests create namespaces and mount file systems.
    env:
      CCACHE_DIR: /var/cache/ccache
      CCACHE_MAXSIZE: 2G
      CCACHE_COMPILERCHECK: content # Each run installs the compiler again.
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          fetch-depth: 0 # TRUSS_BASE can be any number of commits back.
      - run: git config --global --add safe.directory "$PWD"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          generate-run-shell: false
      - run: scripts/lib/install-toolchain
      - uses: actions/cache@v6
        with:
          path: ${{ env.CCACHE_DIR }}
          key: ccache-${{ matrix.part }}-${{ github.sha }}
          restore-keys: ccache-${{ matrix.part }}-
      - run: .ci/run ${{ matrix.part }}
        env:
          # A pull request is checked out as a merge, whose first parent is the target branch. A new tag has no earlier commit.
          TRUSS_BASE: ${{ github.event_name == 'push' && !github.event.created && github.event.before || 'HEAD^' }}
