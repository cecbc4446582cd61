#!/bin/bash
# examples.sh BUILD_DIR: builds and runs examples/ as a separate project, with find_package from the files of `cmake --install`, and
# with FetchContent from this repository's git URL. The examples of the baseline release must work with today's libraries too.
source "$(dirname "$0")/../scripts/lib.sh"
source "$(dirname "$0")/../scripts/checks.sh"
need_oracle
baseline=$(cat "$TRUSS_SOURCE"/tests/data/releases/*/commit)
project=$WORK/examples

prints_hello() { diff <(echo hello) <(cd "$(mktemp -dp "$WORK")" && timeout 60 "$@" 2>&1); }

# build_examples DIR CMAKE_ARGUMENTS...: a directory that is used again compiles Truss only once.
build_examples() {
  rm -f "$1"/example-*
  cmake -S "$project" -B "$1" -G Ninja -DCMAKE_UNITY_BUILD=ON "${@:2}" && cmake --build "$1"
}

# check_examples WHAT DIR CMAKE_ARGUMENTS...
check_examples() {
  local name
  check "$1: the examples build" build_examples "${@:2}"
  for name in raft wal bolt; do check "$1: $name runs" prints_hello "$2/example-$name"; done
  check "$1: client runs" prints_hello "$2/example-client" "$ENDPOINT"
}

# check_counter WHAT DIR STATE
check_counter() {
  check "$1: the counter in $3 survives 300 kills" says "1 passed" \
    env TRUSS_EXAMPLES="$2" "$TRUSS_SOURCE/scripts/e2e" -s -m long -k "$3" "$TRUSS_SOURCE/tests/e2e/cluster/test_counter_example.py"
  grep ' kills, ' "$WORK/check.out"
}

# check_node WHAT DIR
check_node() {
  check "$1: the examples of Node run" says "3 passed" \
    env TRUSS_EXAMPLES="$2" "$TRUSS_SOURCE/scripts/e2e" "$TRUSS_SOURCE/tests/e2e/libraries/test_node_examples.py"
}

# check_out COMMIT: the files get the current time, so that the build sees them as changed.
check_out() { rm -rf "$project" && git -C "$TRUSS_SOURCE" archive "$1" examples | tar -xmC "$WORK"; }

command -v ccache >/dev/null && export CMAKE_CXX_COMPILER_LAUNCHER=ccache
choose_ports
start_server member "$WORK/data" || exit 1
cp -r "$TRUSS_SOURCE/examples" "$project"
check "Truss is installed" cmake --install "$1" --prefix "$WORK/prefix"
check_examples installed "$WORK/installed" -DCMAKE_PREFIX_PATH="$WORK/prefix"
check_node installed "$WORK/installed"
check_counter installed "$WORK/installed" memory

from_git=("$WORK/fetched" -DTRUSS_GIT="file://$TRUSS_SOURCE" -DTRUSS_TAG="$(git -C "$TRUSS_SOURCE" rev-parse HEAD)")
check_examples fetched "${from_git[@]}"
check_node fetched "$WORK/fetched"
check_counter fetched "$WORK/fetched" bolt
check "the history has the baseline" check_out "$baseline"
check_examples baseline "${from_git[@]}"
check_counter baseline "$WORK/fetched" memory
finish
