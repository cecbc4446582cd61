# Builds the files of a release once, tests those files on both architectures, and then publishes them.
# Set the repository variable IMAGE_REGISTRY to a host with an optional path in lower case, such as registry.example.com/team.
# Unless the host is GitHub's own registry, also set the secrets REGISTRY_USER and REGISTRY_PASSWORD.
name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
env:
  IMAGE_REGISTRY: ${{ vars.IMAGE_REGISTRY }}
defaults:
  run:
    shell: bash
jobs:
  check:
    uses: ./.github/workflows/check.yml
  build:
    runs-on: ubuntu-24.04
    container:
      image: golang:1.27-bookworm # Debian 12, with the Go release that builds etcd.
      options: --init
    outputs:
      images: ${{ steps.list.outputs.images }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - name: Check the tag and the settings
        run: |
          grep -F "project(truss VERSION ${GITHUB_REF_NAME#v} " CMakeLists.txt
          : "${IMAGE_REGISTRY:?set this repository variable to the registry that receives the images}"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          generate-run-shell: false
      - run: scripts/lib/install-toolchain 'gxx_impl_linux-aarch64>=16'
      - run: |
          built=$(scripts/release --as-etcd 3.5 --as-etcd 3.6 --as-etcd 3.7)
          mv "$built" release
      - id: list
        run: echo "images=[$(find release -name '*-image.tar' -printf '"%f"\n' | paste -sd ,)]" >>"$GITHUB_OUTPUT"
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: release
          compression-level: 0
  test:
    needs: build
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    container:
      image: golang:1.27-bookworm
      options: --privileged --init # The tests create namespaces and mount file systems.
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: build/published
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          generate-run-shell: false
      - run: scripts/lib/install-toolchain
      - run: source scripts/lib/common.sh && install_missing test run package anywhere && oracle
      - run: tests/packaging/release.sh build/published
  docker:
    needs: build
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        containerd-store: [false, true]
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - name: Select Docker's image store
        run: |
          echo '{"features": {"containerd-snapshotter": ${{ matrix.containerd-store }}}}' | sudo tee /etc/docker/daemon.json
          sudo systemctl restart docker
      - name: Load the image and put a key
        run: |
          version=${GITHUB_REF_NAME#v}
          image=localhost/truss:$version
          ${{ matrix.containerd-store }} || image+=-$(dpkg --print-architecture)
          docker load -i "truss-$version-image.tar"
          docker run --detach --pull never --name member "$image"
          docker exec member etcdctl --dial-timeout 60s --command-timeout 60s put greeting hello
  push:
    needs: [check, build, test, docker]
    strategy:
      matrix:
        image: ${{ fromJSON(needs.build.outputs.images) }}
    runs-on: ubuntu-24.04
    permissions:
      contents: read
      packages: write
      id-token: write
      attestations: write
      artifact-metadata: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: release
      - name: Log in to the registry
        run: docker login "${IMAGE_REGISTRY%%/*}" --username "$REGISTRY_USER" --password-stdin <<<"$REGISTRY_PASSWORD"
        env:
          REGISTRY_USER: ${{ secrets.REGISTRY_USER || github.actor }}
          # The workflow's own token must not be sent to another registry.
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD || (startsWith(vars.IMAGE_REGISTRY, 'ghcr.io/') && github.token) || '' }}
      - id: push
        run: packaging/image/push "release/$IMAGE" "$IMAGE_REGISTRY" >>"$GITHUB_OUTPUT"
        env:
          IMAGE: ${{ matrix.image }}
      - uses: actions/attest@v4
        with:
          subject-name: ${{ steps.push.outputs.name }}
          subject-digest: ${{ steps.push.outputs.digest }}
          push-to-registry: true
  draft:
    needs: push
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      id-token: write
      attestations: write
      artifact-metadata: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - run: sha256sum --check SHA256SUMS
      - uses: actions/attest@v4
        with:
          subject-checksums: SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --notes "See CHANGELOG.md." ./*
        env:
          GH_TOKEN: ${{ github.token }}
