# Bash functions that build only what a selection of tests needs. Source this file after common.sh.

# compile_alone PRESET [FILE...]: configures the preset so that exactly these sources are compiled outside their unity units.
compile_alone() {
  local preset=$1 files
  shift
  files=$(IFS=';' && echo "$*")
  if [ -f "build/$preset/build.ninja" ] && grep -qxF "TRUSS_ALONE:STRING=$files" "build/$preset/CMakeCache.txt"; then
    build "$preset" build.ninja # An edit may have added tests.
  else
    configure "$preset" "-DTRUSS_ALONE=$files"
  fi
}

# selected_tests BUILD_DIRECTORY [CTEST ARGUMENTS...]: prints the names of the tests that ctest would run.
selected_tests() { ctest --test-dir "$1" -N "${@:2}" | sed -n 's/^ *Test *#[0-9]*: //p'; }

# targets_of BUILD_DIRECTORY TEST...: prints the targets that truss_test_needs() names for these tests, and "all" for any other test.
targets_of() {
  printf '%s\n' "${@:2}" | awk '
    NR == FNR { test = $1; $1 = ""; needs[test] = $0; next }
    { count = split($1 in needs ? needs[$1] : "all", targets); for (i = 1; i <= count; i++) print targets[i] }
  ' "$1/test-targets" - | sort -u
}

# build_for_tests PRESET [TARGET...]: builds these targets of a configured preset. The asan preset links the unit tests that the
# release preset compiles, so those are compiled first.
build_for_tests() {
  local objects=()
  [ $# -gt 1 ] || return 0
  [ "$1" != asan ] || mapfile -t objects < <(ninja -C build/asan -t inputs "${@:2}" | sed -n 's|^.*/build/release/\(.*\.o\)$|\1|p')
  [ ${#objects[@]} -eq 0 ] || build release "${objects[@]}" || return 1
  build "$@"
}
