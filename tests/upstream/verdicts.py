"""Decides from the output of a test process what its result is."""
import re

from .selection import Selection
from .suites import Run

PASSED, FAILED, SKIPPED, NOT_APPLICABLE = "passed", "FAILED", "skipped by etcd", "not applicable"
VIOLATION, TOO_SLOW, NO_EFFECT = "VIOLATION", "too slow", "fault missed"

# The robustness tests of etcd 3.6 and 3.7 word some of these messages differently.
VALIDATIONS = ["Linearization success", "Validating watch", "Validating serializable operations"]
VIOLATIONS = re.compile(
    "Linearization (illegal|failed)|(Watch|Serializable) validation failed|Failed validating|Broke watch guarantee"
    "|hash mismatch, node|mismatching entries on raft index|unexpected differences between wal entries")
TOO_FEW_REQUESTS = "Requiring minimal"
# Go prefixes a test's errors and its log lines with FILE:LINE. These two files report the errors of a robustness run.
ERROR_LINE = re.compile(r"^ +(?:main_test|traffic)\.go:\d+: (.*)", re.MULTILINE)
LAG_LINE = re.compile(r"clusterRevision: (\d+), blackholedMemberRevision: (\d+), minEntriesToGuarantee: (\d+)")
POLLS_IN_EIGHT_SECONDS = 80


def end_to_end(run: Run, suite: str, test: str, selection: Selection) -> tuple[str, str]:
    """Returns the verdict and a remark. A test that skips itself for a reason that is not listed has failed."""
    # The exit status is not used. Some tests end while the server that they stopped is still exiting. If such a test is the last one of its
    # process, as every test is here, the test program then reports its own goroutines as leaked.
    if "PASS" not in run.output.splitlines():
        return FAILED, " ".join(run.tests("FAIL")[1:4])
    if unexpected := [name for name in run.tests("SKIP") if not selection.may_skip_itself(f"{suite}/{name}")]:
        return FAILED, "unexpectedly skipped: " + " ".join(unexpected[:3])
    if test in run.tests("SKIP"):
        return SKIPPED, ""
    return (PASSED, "") if test in run.tests("PASS") else (FAILED, "the test did not run")


def robustness(run: Run) -> tuple[str, str]:
    """Returns the verdict and a remark. A run passes only if all three validations of its history ran and succeeded."""
    if violation := VIOLATIONS.search(run.output):
        return VIOLATION, violation[0]
    validated = all(line in run.output for line in VALIDATIONS) and "\npanic: " not in run.output
    if run.succeeded and validated:
        return PASSED, ""
    if not run.succeeded and partition_missed(run.output):
        return NO_EFFECT, "the history was not validated"
    errors = ERROR_LINE.findall(run.output)
    if validated and len(errors) == 1 and errors[0].startswith(TOO_FEW_REQUESTS):
        return TOO_SLOW, "the history is valid"
    return FAILED, "the history is valid" if validated else "the history was not validated"


def partition_missed(output: str) -> bool:
    """Returns whether the test waits in vain for a member to fall so far behind that it needs a snapshot.

    The test blocks only the connections that other members open to that member. After at most five seconds, the member sends its messages
    over its own connections instead. If it has not fallen behind by then, it never will. The cluster must still be making progress.
    """
    polls = [tuple(map(int, poll)) for poll in LAG_LINE.findall(output)]
    if len(polls) < POLLS_IN_EIGHT_SECONDS or "Traffic restored" in output:
        return False
    cluster, member, needed = polls[-1]
    return member > polls[-POLLS_IN_EIGHT_SECONDS // 4][0] and cluster - member <= needed


def injected_fault(run: Run) -> str:
    found = re.search(r'Triggering failpoint\s+\{"failpoint": "([^"]+)"', run.output)
    return found[1] if found else "no fault"
