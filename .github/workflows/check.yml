name: Check
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
jobs:
  check:
    timeout-minutes: 90
    runs-on: ubuntu-24.04
    container:
      image: golang:1.26-bookworm # Debian 12, with the Go release that builds etcd.
      options: --privileged --init # The tests create namespaces and mount file systems.
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          fetch-depth: 2
      - run: git config --global --add safe.directory "$PWD"
      - run: .ci/run
        env:
          # A pull request is checked out as a merge, whose first parent is the target branch.
          TRUSS_BASE: ${{ github.event_name == 'push' && github.event.before || 'HEAD^' }}
