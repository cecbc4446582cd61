name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  build:
    runs-on: ubuntu-24.04
    container:
      image: golang:1.26-bookworm # Debian 12, with the Go release that builds etcd.
      options: --privileged --init # The tests create namespaces and mount file systems.
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - name: Compare the tag with the version
        run: grep -F "project(truss VERSION ${GITHUB_REF_NAME#v} " CMakeLists.txt
      - run: .ci/run
      - run: mv "$(scripts/release --as-etcd 3.5 --as-etcd 3.6 --as-etcd 3.7)" release
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: release
  draft:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --notes "See CHANGELOG.md." ./*
        env:
          GH_TOKEN: ${{ github.token }}
