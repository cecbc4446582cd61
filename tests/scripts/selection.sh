#!/bin/bash
# Checks which targets scripts/test builds for a selection of tests. Argument: a configured build directory.
source "$(dirname "$0")/../../scripts/lib/common.sh"
source scripts/lib/selection.sh

# ctest writes its log into the directory that it reads, so the running ctest's directory is only referenced.
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
echo "subdirs(\"$1\")" >"$directory/CTestTestfile.cmake"
cp "$1/test-targets" "$directory"

needs() {
  local tests
  mapfile -t tests < <(selected_tests "$directory" "$@")
  targets_of "$directory" "${tests[@]}" | xargs
}
expect() { [ "$2" = "$3" ] || { echo "FAILED: $1: expected \"$2\", got \"$3\""; exit 1; }; }

expect "a unit test needs only its program" tests-bolt "$(needs -R '^bolt$')"
expect "two tests share a program" raft_conformance "$(needs -R '^raft_(traces|conformance)$')"
expect "a test of a script needs no target" "" "$(needs -R '^scripts-count-cases$')"
expect "a test that names no targets needs the whole build" all "$(targets_of "$directory" unlisted)"
expect "every test that scripts/test runs names its targets" "" "$(needs -LE long | grep -ow all)"
