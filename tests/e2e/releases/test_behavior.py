"""Today's programs behave as the baseline did, apart from the accepted differences. See behavior/README.md."""
import os
import sys

import pytest

from e2e.releases.baseline import ACCEPTED, BASELINE
from e2e.releases.behavior.record import SCENARIOS, observe
from e2e.releases.behavior.recording import parse, recorded
from e2e.releases.behavior.verdict import failures
from e2e.releases.repair_corrections import CORRECTIONS, without_changed_advice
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


@pytest.mark.long
def test_repairs_match_the_previous_release_and_etcd_starts_on_them(lab, previous_programs):
    comparison = Comparison(lab, previous_programs, BIN, without_rewording=without_changed_advice, corrections=CORRECTIONS)
    for seed in range(50 * int(os.environ.get("TRUSS_SOAK_PERCENT", "100"))):
        comparison.compare(seed)
    print(comparison.summary())
    assert_none(comparison.failures)
