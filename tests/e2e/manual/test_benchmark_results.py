"""Checks how tests/bench/report merges and judges results. The figures here are made up."""
import json

import pytest

from bench.suite import chart, machine, one_member, page
from bench.suite.results import Results
from bench.suite.servers import Program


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


def readme_results():
    return {"production": results("medium", "cpu_ms_per_s", [1, 2, 9], [4, 5, 6]),
            "failover": results("SIGSTOP", "gap_seconds", [1.1, 1.3], [1, 2])}


def test_the_readme_table_follows_the_results_and_includes_the_worst_load():
    found = readme_results()
    found["production"].runs += results("large", "cpu_ms_per_s", [3], [2]).runs
    text = page.summary(found)
    assert "| 2 ms/s | 5 ms/s | 0.40 to 1.50 |" in text and "latency" not in text
    assert "stops responding | 1.2 s | 1.5 s |" in text and "leader crashes" not in text and "2 or more rounds" in text


def test_the_readme_names_each_build_once():
    found = readme_results()
    text = page.summary(found)
    assert text.count("the release tarball of Truss 1") == 1 and "measured without TLS." in text
    found["failover"].versions["truss"], found["failover"].archive, found["failover"].note = "Truss 2", False, "Another method."
    found["production"].runs[0]["version"] = "Truss 0 (commit abc)"
    text = page.summary(found)
    assert "of Truss 0 and Truss 1 against etcd 3" in text and "without TLS and with a local build of Truss 2.\nAnother method." in text


def test_the_chart_explains_missing_ratios_and_other_rates():
    production, disk = results("idle", "wal_syncs_per_s", [0], [0]), results("large", "device_kb_per_s", [1], [2])
    disk.runs[0]["offered_writes"] = 500
    assert page.chart_cell(production, disk, "idle", "wal_syncs_per_s") == chart.Cell(None, "Truss 0/s, etcd 0/s")
    assert page.chart_cell(production, disk, "idle", "device_kb_per_s") == chart.Cell(None, "not measured")
    assert page.chart_cell(production, disk, "large", "device_kb_per_s") == chart.Cell(0.5, "at 500 writes/s")


@pytest.mark.parametrize(("truss", "on_main_page"), [(1, False), (3, True)])
def test_the_operators_page_shows_every_scenario_in_which_truss_is_worse(truss, on_main_page):
    main, further = page.split_scenarios(results("join", "join_seconds", [truss], [2]))
    assert ("join" in main, "join" in further) == (on_main_page, not on_main_page)


@pytest.mark.parametrize(("rate", "expected"), [(20_000, {"10,000/s": 10_000, "20,000/s": 20_000}), (10_000, {"10,000/s": 10_000})])
def test_nodes_are_also_measured_at_their_real_rate(monkeypatch, rate, expected):
    def run(*command):
        offered, = [int(word.partition("=")[2]) for word in map(str, command) if word.startswith("--rate=")]
        load = {"per_second": offered, "failed": 0, "member_us": [1], "p50_ms": 1, "p99_ms": 1, "anonymous_mb": 1}
        return json.dumps({"store": "truss", "with_churn": load, "lost": 0, "gaps": 0, "nodes_per_core": 1, "fill": {"seconds": 1}})
    monkeypatch.setattr(machine, "run", run)
    runs = one_member.million({"truss": Program("truss")}, rounds=1, seconds=1, nodes=100_000, rate=rate)
    assert [(run["case"], run["per_second"]) for run in runs] == list(expected.items())


@pytest.mark.parametrize(("figure", "value", "listed"), [
    ("p99_ms", 109, False), ("p99_ms", 111, True), ("p99_ms", 50, False), ("puts_per_s", 89, True), ("puts_per_s", 200, False),
    ("cpu_ms_per_s", 111, True), ("cpu_ms_per_s", 50, False)])
def test_a_figure_is_listed_if_it_is_a_tenth_worse_than_in_the_earlier_build(figure, value, listed):
    measured = results("medium", figure, [value], [1])
    assert measured.regressions() == []
    measured.runs.append({"case": "medium", "server": "before", figure: 100})
    assert measured.regressions() == [("medium", figure)] * listed
