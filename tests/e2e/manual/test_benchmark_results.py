"""Checks how tests/bench/report merges and judges results. The figures here are made up."""
import pytest

from bench.suite import page
from bench.suite.results import Results


def results(case, figure, truss, etcd, version="Truss 1", jobs=1):
    runs = [{"case": case, "server": server, figure: value} for server, values in (("truss", truss), ("etcd", etcd)) for value in values]
    return Results("", "", 0, {"truss": version, "etcd": "etcd 3"}, {"jobs": jobs}, runs)


@pytest.mark.parametrize(("figure", "truss", "etcd", "worse"), [
    ("put_p50_ms", [4, 5, 6], [1, 2, 3], True), ("put_p50_ms", [3, 5, 6], [1, 2, 3], False), ("put_p50_ms", [1], [], False),
    ("puts_per_s", [4, 5, 6], [1, 2, 3], False), ("puts_per_s", [1, 2, 3], [4, 5, 6], True),
    ("failed", [0, 0, 1], [0, 0, 0], True), ("failed", [0, 0, 1], [2, 2, 2], False), ("unfinished_runs", [1], [], True)])
def test_truss_is_marked_as_worse_beyond_the_spread_and_for_any_additional_failure(figure, truss, etcd, worse):
    assert ("**worse**" in page.environments_table(results("join", figure, truss, etcd))) == worse


def test_a_case_that_is_measured_again_replaces_only_its_own_runs():
    saved = results("join", "join_seconds", [1, 2], [3, 4], jobs=4)
    saved.runs += results("restart", "start_seconds", [5, 6], [7, 8]).runs
    new = results("join", "join_seconds", [9, 10], [11, 12], version="Truss 2")
    new.add_other_cases(saved)
    assert new.cases == ["join", "restart"]
    assert new.values("join", "truss", "join_seconds") == [9, 10]
    assert new.values("restart", "truss", "start_seconds") == [5, 6]
    assert new.values("restart", "truss", "version") == ["Truss 1"] * 2
    assert "--jobs 4" in page.provenance("environments", new) and "earlier commit" in page.provenance("environments", new)


@pytest.mark.parametrize(("figure", "truss", "etcd", "expected"), [
    ("put_p50_ms", 120, 1.2, 100), ("seconds", 0.1, 0.2, 0.5), ("reads_mb", 20, 10, 2), ("reads_mb", 0.008, 0.004, None),
    ("renewals_per_s", 7500, 0.75, None), ("elections", 1, 1, None), ("failed", 0, 100, None), ("put_p50_ms", 1, 0, None)])
def test_counts_and_values_near_zero_have_no_ratio(figure, truss, etcd, expected):
    assert page.meaningful_ratio(results("join", figure, [truss], [etcd]), "join", figure) == expected


@pytest.mark.parametrize(("writes", "expected"), [(10, None), (100, 0.5)])
def test_the_highest_percentile_needs_a_thousand_writes(writes, expected):
    found = results("small", "write_p999_ms", [1], [2])
    found.runs[0]["offered_writes"], found.settings["seconds"] = writes, 10
    assert page.load_ratio(found, "small", "write_p999_ms") == expected


def test_the_readme_table_follows_the_results_and_names_each_measured_release():
    found = {"production": results("medium", "cpu_ms_per_s", [1, 2, 9], [4, 5, 6]), "environments": Results("", "", 0, {}, {}, []),
             "restart": results("Small keys, kill -9, evicted", "seconds", [1], [2], version="Truss 2"),
             "failover": results("SIGSTOP", "gap_seconds", [1.1, 1.2, 1.9], [1, 1.5, 2])}
    found["failover"].settings = {"rounds": 3}
    found["production"].settings, found["restart"].settings = {"rounds": 3, "seconds": 10}, {"rounds": 1, "keys": 1000}
    text = page.summary(found)
    assert "| 2 ms/s | 5 ms/s | 3 |" in text and "1,000 small keys | 1 s | 2 s | 1 |" in text and "latency" not in text
    assert "stops responding | 1.2 s | 1.5 s | 3 |" in text and "leader crashes" not in text
    assert "Measured with Truss 1 and etcd 3" in text and "The restart rows were measured with Truss 2 and etcd 3" in text
