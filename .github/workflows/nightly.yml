name: Nightly soak
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      parts:
        description: Parts of scripts/soak, separated by spaces. The default is tonight's parts.
        type: string
permissions:
  contents: read
env:
  # Together, these lists name every part of scripts/soak. WEEKLY has one line for each day, starting with Monday.
  NIGHTLY: full-check lint newest rotate
  WEEKLY: |
    crash simulate
    kill9 cluster large
    e2e sanitized releases
    fuzz builds consistency races
    upstream kubernetes deploy
    anywhere install guest
    tests busy
jobs:
  plan:
    runs-on: ubuntu-24.04
    outputs:
      parts: ${{ steps.choose.outputs.parts }}
    steps:
      - id: choose
        run: |
          parts=${REQUESTED:-$NIGHTLY $(sed -n "$(date -u +%u)p" <<<"$WEEKLY")}
          echo "parts=$(jq -cn --arg parts "$parts" '[$parts | scan("\\S+")]')" >>"$GITHUB_OUTPUT"
        env:
          REQUESTED: ${{ inputs.parts }}
  soak:
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.plan.outputs.parts) }}
    runs-on: ubuntu-24.04
    container:
      image: golang:1.27-bookworm # Debian 12, with the Go release that builds etcd.
      options: --privileged --init # The tests create namespaces and mount file systems.
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          fetch-depth: 0 # Some tests build the baseline release or its examples.
      - run: git config --global --add safe.directory "$PWD"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          generate-run-shell: false
      - run: scripts/lib/install-toolchain 'openjdk>=25' maven
      - run: scripts/soak "$PART"
        env:
          PART: ${{ matrix.part }}
