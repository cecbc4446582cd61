name: Nightly soak
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  soak:
    strategy:
      fail-fast: false
      matrix:
        parts: [rotate lint builds, crash, simulate, kill9 cluster, e2e, fuzz, sanitized, upstream, deploy, anywhere]
    runs-on: ubuntu-24.04
    container:
      image: golang:1.26-bookworm # Debian 12, with the Go release that builds etcd.
      options: --privileged --init # The tests create namespaces and mount file systems.
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - run: scripts/soak ${{ matrix.parts }}
