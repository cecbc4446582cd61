#!/bin/bash
# examples.sh BUILD_DIR: examples/ as a project elsewhere: by FetchContent from this repository's git, and by find_package
# from what `cmake --install` lays down. Each of its programs runs.
set -uo pipefail
build=$1 source=$(cd "$(dirname "$0")/../.." && pwd)
source "$source/tests/scripts/lib.sh"
passed=0 failed=0
need_oracle # its etcdctl says when the member is ready

# prints WHAT COMMAND...: passes if it says hello
prints() {
  local what=$1 said
  shift
  said=$(cd "$WORK" && timeout 60 "$@" 2>&1)
  if [ "$said" = hello ]; then
    passed=$((passed + 1))
  else
    echo "FAILED: $what: $said"
    failed=$((failed + 1))
  fi
}

# try HOW CMAKE_ARGUMENTS...: configures, builds and runs them
try() {
  local how=$1 name
  shift
  if ! cmake -S "$source/examples" -B "$WORK/$how" -G Ninja -DCMAKE_UNITY_BUILD=ON "$@" >"$WORK/log" 2>&1 ||
    ! cmake --build "$WORK/$how" >"$WORK/log" 2>&1; then
    grep -m 5 -A 5 -iE 'error' "$WORK/log" || tail -20 "$WORK/log"
    echo "FAILED: $how"
    failed=$((failed + 1))
    return
  fi
  rm -rf "$WORK/example.db" "$WORK/example.wal"
  for name in raft wal bolt; do prints "$how, $name" "$WORK/$how/example-$name"; done
  prints "$how, client" "$WORK/$how/example-client" "$ENDPOINT"
}

command -v ccache >/dev/null && export CMAKE_CXX_COMPILER_LAUNCHER=ccache
choose_ports
start_server member "$WORK/data" || { echo "0 passed, 1 failed, 0 skipped"; exit 1; }
cmake --install "$build" --prefix "$WORK/installed" >"$WORK/log" 2>&1 || { tail "$WORK/log"; failed=1; }
try installed -DCMAKE_PREFIX_PATH="$WORK/installed"
try fetched -DTRUSS_GIT="file://$source" -DTRUSS_TAG="$(git -C "$source" rev-parse HEAD)"
echo "$passed passed, $failed failed, 0 skipped"
exit $((failed > 0))
