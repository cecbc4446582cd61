"""Decides which differences from the baseline fail a test, according to the list of accepted differences."""
from e2e.releases.baseline import ACCEPTED_FILE, BASELINE, Difference
from e2e.releases.behavior.facts import differences


def failures(old, new, accepted):
    """Returns a line for each difference in the cases of `old` that is not accepted, and for each accepted one that does not occur."""
    found = {Difference(case, change) for case in old
             for change in (differences(old[case], new[case]) if case in new else ["the case no longer runs"])}
    expected = {one for one in accepted if one.case in old}
    return ([f"differs from {BASELINE.name}: {one.case} | {one.change}" for one in sorted(found - expected)]
            + [f"stale entry in {ACCEPTED_FILE.name}: {one.case} | {one.change}" for one in sorted(expected - found)])
