"""Checks the decisions of the runners in tests/kubernetes and tests/consistency. The runners themselves are parts of `scripts/soak`."""
import itertools
import random

import pytest

from consistency import schedule
from kubernetes import verdict

PASSED = "--- PASS: TestA (1s)\n    --- PASS: TestA/one (1s)\n"


@pytest.mark.parametrize("code, output, failure", [
    (0, PASSED + "PASS\n", None),
    (1, PASSED + "PASS\nfound unexpected goroutines\n", "the test program exited with 1"),
    (1, "--- FAIL: TestA (1s)\n    --- PASS: TestA/one (1s)\n    --- FAIL: TestA/two (1s)\n", "failed: TestA TestA/two"),
    (0, PASSED + "    --- SKIP: TestA/two (0s)\nPASS\n", "unexpectedly skipped: TestA/two"),
    (0, "testing: warning: no tests to run\nPASS\n", "no test ran"),
])
def test_the_verdict_of_kubernetes_tests(code, output, failure):
    assert verdict.failure(code, output) == failure


@pytest.mark.parametrize("selected", [list(schedule.FAULTS), ["kill-leader", "compact"], ["delay"]])
def test_each_selected_fault_runs_alone_before_any_is_repeated(selected):
    episodes = list(itertools.islice(schedule.episodes(random.Random(1), selected), 2 * len(selected)))
    assert sorted(episodes[::2]) == sorted([name] for name in selected)
    assert {name for names in episodes for name in names} == set(selected)


def test_overlapping_faults_begin_in_the_order_of_their_groups():
    group_of = {name: number for number, group in enumerate(schedule.GROUPS) for name in group}
    combinations = itertools.islice(schedule.episodes(random.Random(1), list(schedule.FAULTS)), 1, 200, 2)
    assert {tuple(map(group_of.get, names)) for names in combinations} == set(itertools.combinations(range(len(schedule.GROUPS)), 3))
