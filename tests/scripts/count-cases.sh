#!/bin/bash
# How scripts/test counts: one made-up ctest log with every kind of outcome. Argument: the source tree.
set -eu
source "$1/scripts/lib/tests.sh"
log=$(mktemp)
trap 'rm -f "$log" "${TESTS_OWN_LOGS[@]}"' EXIT

# counts WANT: reads a log from stdin
counts() {
  cat >"$log"
  local got
  got=$(count_cases "$log")
  [ "$got" = "$1" ] || { echo "want '$1' (passed failed skipped), got '$got' for:"; cat "$log"; exit 1; }
}

case_lines() { printf '1/9 Testing: x\nOutput:\n%s\n%s\n' "$1" "$2"; }
doctest='[doctest] test cases:  7 |  7 passed | 0 failed | 0 skipped'
skip_reason=$'Test Pass Reason:\nSkip regular expression found in output. Regex=[SKIPPED:]'

case_lines "$doctest" 'Test Passed.' | counts '7 0 0'
case_lines $'SKIPPED: no Go\n'"$doctest" 'Test Passed.' | counts '6 0 1'
case_lines '[doctest] test cases: 7 | 5 passed | 2 failed | 0 skipped' 'Test Failed.' | counts '5 2 0'
case_lines "$doctest" 'Test Failed.' | counts '7 1 0'
case_lines 'some program' 'Test Passed.' | counts '1 0 0'
case_lines 'some program' 'Test Failed.' | counts '0 1 0'
case_lines 'cut short' 'no verdict' | counts '0 1 0'
case_lines 'SKIPPED: no Go' 'Test Passed.' | counts '0 0 1'
case_lines 'SKIPPED: no data' "$skip_reason" | counts '0 0 1'
case_lines '3 passed, 1 failed, 2 skipped' 'Test Failed.' | counts '3 1 2'
{ case_lines "$doctest" 'Test Passed.'; case_lines 'p' 'Test Passed.'; } | counts '8 0 0'
printf '' | counts '0 0 0'

# what failed is shown by name, and its reason however much it printed after it
{ case_lines 'fine' 'Test Passed.'; case_lines "FAILED: no answer
$(seq 100)" 'Test Failed.'; } >"$log"
shown=$(failures "$log")
[[ $shown = $'FAILED test x\n  FAILED: no answer\n'*'Test Failed.' ]] || { echo "shown: $shown"; exit 1; }
[[ $shown != *fine* ]] || { echo "a passed test is shown: $shown"; exit 1; }

# The last lines name each failed test, however much the tests have printed.
say() { echo "$*"; }
failed_test() { printf '1/9 Testing: %s\nOutput:\n%s\n%s\n<end of output>\nTest Failed.\n' "$1" "$2" "$(seq -f '%0100g' 99; echo 'last words')"; }
# ends_with WANT: reads a log from stdin. It must not write to the failure log of the run that this test is part of.
ends_with() {
  local TESTS_FAILURE_LOG=$log TESTS_FAILED=1 want=$1$'\n0 passed, 1 failed, 0 skipped' got
  failures - | sed 's/^/asan: /' >"$log"
  got=$(finish_tests 2>&1 | tail -n 25)
  [[ $got = *$'\n'"$want" ]] || { printf 'want:\n%s\ngot:\n%s\n' "$want" "$got"; exit 1; }
}
{
  failed_test unit 'TEST CASE:  only a message
TEST CASE:  first
build/../a.cc:7: ERROR: CHECK( n == 1 ) is NOT correct!
  values: CHECK( 0 == 1 )
TEST CASE:  second
/src/a.cc:9: ERROR: CHECK( n == 2 ) is NOT correct!
  values: CHECK( 0 == 2 )'
  failed_test e2e $'____ test_put[3.6] ____\nE   assert 1 == 2\nFAILED a.py::test_put[3.6]'
  failed_test script 'no assertion'
} | ends_with 'asan: unit: first
  a.cc:7: ERROR: CHECK( n == 1 ) is NOT correct! values: CHECK( 0 == 1 )
asan: e2e: test_put[3.6]
  E   assert 1 == 2
asan: script
  last words'
for i in $(seq 30); do failed_test "t$i" 'FAILED: why'; done | ends_with "$(seq -f 'asan: t%g: FAILED: why' 20)"$'\nand 10 more'
