"""Today's programs behave as the baseline did, apart from the accepted differences. See behavior/README.md."""
import os
import re
import sys

import pytest

from e2e.releases.baseline import ACCEPTED, BASELINE
from e2e.releases.behavior.record import SCENARIOS, observe
from e2e.releases.behavior.recording import parse, recorded
from e2e.releases.behavior.verdict import failures
from e2e.repair.compare_verdicts import Comparison
from harness import BIN, SOURCE, run


def assert_none(lines):
    if lines:
        pytest.fail("\n".join(lines), pytrace=False)


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_behavior_matches_the_recording(lab, scenario):
    today = observe(lab, scenario)
    accepted = {one for one in ACCEPTED.differences if not one.needs_values}
    assert_none([f"unknown command or flag: {case}" for case in sorted(today.unsupported)] + failures(recorded(scenario), today.cases, accepted))


def test_every_recording_has_a_scenario():
    assert {path.name for path in BASELINE.glob("behavior/*")} == set(SCENARIOS)


def test_every_accepted_difference_is_checked():
    cases = {case for scenario in SCENARIOS for case in recorded(scenario)}
    assert [one for one in ACCEPTED.differences if one.case not in cases] == []


@pytest.mark.long
@pytest.mark.parametrize("scenario", SCENARIOS)
def test_values_and_effects_match_the_previous_release(lab, previous_programs, scenario):
    run(sys.executable, "-B", "-m", "e2e.releases.behavior.record", lab.dir, "--only", scenario, "--reader", previous_programs,
        env={"TRUSS_BIN": previous_programs, "PYTHONPATH": SOURCE / "tests"}, timeout=None)
    assert_none(failures(parse((lab.dir / scenario).read_text()), observe(lab, scenario, previous_programs).cases, ACCEPTED.differences))


def without_changed_advice(value):
    """Removes the advice on copies and on --discard-lost, which is new, and the flags that `snapctl restore` no longer needs.

    It also rewords the claims about other members that fsck had not asked, and ignores the file member/lost-data that a repair writes.
    """
    if isinstance(value, dict):
        return {name: without_changed_advice(field) for name, field in value.items()}
    if isinstance(value, list):
        return [without_changed_advice(item) for item in value
                if not str(item).startswith("a repair is possible with a loss: ") and "member/lost-data" not in str(item)]
    if not isinstance(value, str):
        return value
    text = value.removesuffix("; a copy of a running member needs --force-new-cluster once")
    text = re.sub("no (reachable )?member has (an|offered a) ", "this member has no ", text)
    return re.sub(r"(snapctl restore [^`]*) --bump-revision 1000000000 --mark-compacted", r"\1", text)


@pytest.mark.long
def test_repairs_match_the_previous_release_and_etcd_starts_on_them(lab, previous_programs):
    comparison = Comparison(lab, previous_programs, BIN, without_rewording=without_changed_advice)
    for seed in range(50 * int(os.environ.get("TRUSS_SOAK_PERCENT", "100"))):
        comparison.compare(seed)
    print(comparison.summary())
    assert_none(comparison.failures)
