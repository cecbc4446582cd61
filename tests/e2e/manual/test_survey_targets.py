"""Checks how tests/bench/survey judges and publishes its rows. The figures here are made up."""
from bench.survey import summary, targets


def row(ours, data="keys-120MB", **sides):
    return {"operation": "a job", "data": data, "truss": ours, "hash": [300, 300, 0], "hashes": 2, **sides}


def test_a_slow_peer_sets_the_limits():
    assert targets.misses(row([500, 900, 5], peer=[1000, 900, 5])) == []
    assert targets.misses(row([550, 990, 5], peer=[1000, 900, 5])) == ["CPU time is 1.10 times the limit", "wall time is 1.10 times the peer's"]


def test_hashing_sets_the_limit_if_the_peer_is_quick():
    assert targets.misses(row([600, 600, 5], peer=[90, 90, 5])) == []
    assert targets.misses(row([900, 900, 5], peer=[90, 90, 5])) == ["CPU time is 1.50 times the limit"]


def test_a_tool_may_use_as_much_memory_as_the_member():
    assert targets.misses(row([1, 1, 80], member_mb=20)) == ["memory is 80 MB"]
    assert targets.misses(row([1, 1, 80], member_mb=80)) == []


def test_a_large_row_is_compared_with_the_small_one_and_with_the_earlier_build():
    small, large = row([20, 20, 5], "keys-12MB"), row([400, 400, 5], before=[200, 200, 5])
    assert list(targets.large_tool_rows([small, large], 120)) == [
        (large, ["ten times the data costs 20 times as much", "CPU time is 2.00 times the earlier build's"])]


def test_the_page_matches_the_saved_results():
    assert summary.PAGE.read_text() == summary.page(), "run tests/bench/survey/run draw"
