# Sourced after lib.sh: counted checks, and the blocks of the manual. Bash.
passed=0 failed=0

skip() { echo "SKIPPED: $*"; exit 0; }
need() { local program; for program; do command -v "$program" >/dev/null || skip "no $program"; done; }

# check WHAT COMMAND...: passes if the command succeeds
check() {
  if "${@:2}" >"$WORK/check.out" 2>&1; then
    echo "ok: $1"
    passed=$((passed + 1))
  else
    echo "FAILED: $1"
    tail -n 15 "$WORK/check.out"
    failed=$((failed + 1))
  fi
}

# says TEXT COMMAND...: whatever its exit code
says() {
  local said
  said=$("${@:2}" 2>&1)
  echo "$said"
  [[ $said == *"$1"* ]]
}
fails() { ! "$@"; }

# block PAGE NAME: the lines of docs/PAGE.md that are fenced by ```LANGUAGE NAME
block() {
  awk -v name="$2" '/^```/ { inside = $2 == name; found += inside; next } inside; END { if (!found) print "false # no block " name }' \
    "$TRUSS_SOURCE/docs/$1.md"
}

finish() {
  echo "$passed passed, $failed failed, 0 skipped"
  exit $((failed > 0))
}
