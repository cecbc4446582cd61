"""Generates the performance pages, their chart and the README's table from the saved results and the templates."""
import re
import statistics
import string
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

from harness import SOURCE

from . import chart
from .production import LOADS, OVERLOADED_MS
from .results import Results, higher_is_better
from .scenarios import SCENARIOS

COMMIT = re.compile(r" \(commit [^)]*\)")
README_FIGURES = re.compile(r"(<!-- tests/bench/report: begin -->).*?(<!-- end -->)", re.DOTALL)

# These dictionaries map the name of a figure to its title.
PRODUCTION_RATIOS = {"cpu_ms_per_s": "CPU time", "wal_syncs_per_s": "WAL syncs", "write_p50_ms": "Write p50",
                     "write_p99_ms": "Write p99", "write_p999_ms": "Write p99.9", "read_p50_ms": "Read p50", "read_p99_ms": "Read p99",
                     "anonymous_mb": "Anonymous memory"}
DISK = {"device_kb_per_s": "KB/s", "flushes_per_s": "Flushes/s"}
ENDURANCE = {"anonymous_mb": "Anonymous memory (MB)", "descriptors": "File descriptors", "threads": "Threads", "disk_mb": "Disk use (MB)"}
RESTART = {"seconds": "Seconds", "read_mb": "MB read"}
SATURATION = {"ops_per_second": "operations per second", "server_cpu_us": "CPU time per operation (µs)", "p99_ms": "p99 latency (ms)"}
MILLION = {"per_second": "Renewals per second", "cpu_us": "CPU time per renewal (µs)", "p99_ms": "p99 latency (ms)",
           "anonymous_mb": "Anonymous memory (MB)"}
LARGE_OBJECTS = {"fill_mb_per_s": "Initial load (MB/s)", "db_gb": "Database size after the initial load (GB)",
                 "normal_puts_per_s": "Puts per second without a compaction", "compacting_puts_per_s": "Puts per second during the compaction",
                 "throughput_change_percent": "Change in throughput (%)", "normal_p99_ms": "p99 latency without a compaction (ms)",
                 "compacting_p99_ms": "p99 latency during the compaction (ms)", "compacting_seconds": "Measured period of the compaction (s)",
                 "anonymous_mb": "Anonymous memory (MB)"}
UNITS = {"_ms": " (ms)", "_seconds": " (s)", "_per_s": "/s", "_mb": " (MB)", "_iops": " IOPS"}
INCIDENTS = {"failed": "failures", "elections": "elections", "unfinished_runs": "unfinished runs"}
SERVERS = {"truss": "Truss", "etcd": "etcd"}
# Counts of rare events, percentages and the duration of a measurement have no meaningful ratio.
WITHOUT_RATIO = {*INCIDENTS, "throughput_change_percent", "compacting_seconds"}
WORSE = " **worse**"
LARGEST_RATIO = 1000
# The operator's page shows these scenarios, and any other in which Truss is worse than etcd.
MAIN_SCENARIOS = {"steady-80ms", "bulk-small-disk", "leader-leases-80ms", "stalls-2s"}
P999_SAMPLES = 1000  # With fewer requests, the p99.9 latency is merely the maximum.
# The README's rows by section: the title, the case, the figure and its unit. Each production row also shows the range of all loads.
SUMMARY_LOAD = "medium"
SUMMARY = {
    "production": [("Write latency, p99", SUMMARY_LOAD, "write_p99_ms", " ms"),
                   ("CPU time, all members", SUMMARY_LOAD, "cpu_ms_per_s", " ms/s"),
                   ("Anonymous memory, all members", SUMMARY_LOAD, "anonymous_mb", " MB"),
                   ("WAL syncs at the heaviest load, all members", "large", "wal_syncs_per_s", "/s")],
    "failover": [("Failover after the leader crashes", "kill -9", "gap_seconds", " s"),
                 ("Failover after the leader stops responding", "SIGSTOP", "gap_seconds", " s")]}


def number(value: float | None) -> str:
    return "–" if value is None else f"{value:,.0f}" if abs(value) >= 100 else f"{value:.3g}"


def ratio(value: float | None) -> str:
    return "–" if value is None else "<0.01" if 0 < value < 0.005 else f"{value:.2f}"


def meaningful_ratio(results: Results, case: str, figure: str, baseline: str = "etcd") -> float | None:
    """Returns Truss ÷ baseline, or None if the figure has no ratio or the baseline's value is close to zero."""
    value = results.ratio(case, figure, baseline=baseline)
    if value is None or figure in WITHOUT_RATIO or value > LARGEST_RATIO:
        return None
    return None if figure.endswith("_mb") and (results.median(case, baseline, figure) or 0) < 1 else value


def option_value(value: Any) -> str:
    return " ".join(value) if isinstance(value, list) else f"{value:.10g}"


def table(titles: list[str], rows: Iterable[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(row)} |" for row in [titles, ["---"] * len(titles), *rows])


def servers_of(results: Results) -> list[str]:
    return [server for server in SERVERS if server in results.versions]


def releases(results: Results) -> str:
    return " and ".join(COMMIT.sub("", results.versions[server]) for server in servers_of(results))


def caveats(results: Results) -> list[str]:
    """Returns the sentences that say how the saved runs differ from the documented method."""
    return ["These runs used the release tarball."] * results.archive + [results.note] * bool(results.note)


def provenance(section: str, results: Results) -> str:
    """Returns the paragraph that says how a section was measured."""
    if not results.runs:
        return f"`tests/bench/report {section}` has no saved results."
    options = "".join(f" --{name.replace('_', '-')} {option_value(value)}" for name, value in results.settings.items()
                      if name not in ("noises", "scenarios"))
    lines = [f"Measured with `tests/bench/report {section}{options}`, on {releases(results)}."]
    lines += caveats(results)
    if any("version" in run for run in results.runs):
        lines.append("Some cases used an earlier commit.")
    for server in servers_of(results):
        if section != "environments" and (failures := results.failures(server)):  # That section's table lists the failures.
            lines.append(f"{SERVERS[server]} had {failures:,} failed requests or missing watch events.")
    return "\n".join(lines)


def machines(found: dict[str, Results]) -> str:
    """Returns one sentence for each machine that was used. It names the sections only if there are several machines."""
    used = dict.fromkeys(results.machine for results in found.values() if results.runs)
    sections = {machine: ", ".join(name for name in found if found[name].machine == machine) for machine in used}
    return "\n".join(f"Machine{f' for the benchmarks {names}' * (len(used) > 1)}: {machine}." for machine, names in sections.items())


def is_overloaded(results: Results, case: str, server: str) -> bool:
    return (results.median(case, server, "write_p50_ms") or 0) > OVERLOADED_MS


def load_ratio(results: Results, case: str, figure: str) -> float | None:
    """Only CPU time and memory have a meaningful ratio when the cluster is idle, and nothing has if etcd is overloaded."""
    if is_overloaded(results, case, "etcd"):
        return None
    if figure == "write_p999_ms" and (results.median(case, "truss", "offered_writes") or 0) * results.settings["seconds"] < P999_SAMPLES:
        return None
    return meaningful_ratio(results, case, figure) if case != "idle" or figure in ("cpu_ms_per_s", "anonymous_mb") else None


def load_text(results: Results, case: str) -> str:
    load = LOADS[case]
    writes, reads = (results.median(case, "truss", f"offered_{name}") or getattr(load, name) for name in ("writes", "reads"))
    unit = "renewals" if load.read_kind == "renewal" else "reads"
    return f"{writes:,.0f} writes/s, {reads:,.0f} {unit}/s, {load.value_bytes // 1000} KB" if load.writes else "no requests"


def production_ratios(results: Results) -> str:
    return table(["Load", *PRODUCTION_RATIOS.values()],
                 ([f"{case} ({load_text(results, case)})", *(ratio(load_ratio(results, case, figure)) for figure in PRODUCTION_RATIOS)]
                  for case in results.cases if not is_overloaded(results, case, "etcd")))


def comparison(results: Results, figures: dict[str, str], name_cases: bool = False) -> str:
    """Returns a table with one row for each case and figure, and with columns for the servers and for Truss's ratios to them."""
    servers = servers_of(results)

    def row(case: str, figure: str) -> list[str]:
        ratios = (meaningful_ratio(results, case, figure, server) for server in servers[1:])
        return [f"{case}: {figures[figure]}" if name_cases else figures[figure],
                *(number(results.median(case, server, figure)) for server in servers), *map(ratio, ratios)]
    titles = ["Measurement", *(SERVERS[server] for server in servers), *(f"Truss ÷ {SERVERS[server]}" for server in servers[1:])]
    return table(titles, (row(case, figure) for case in results.cases for figure in figures)) if results.runs else ""


def side_by_side(results: Results, figures: dict[str, str], label: Callable[[str], str] = str) -> str:
    """Returns a table with one row for each case, and with the values of both servers and their ratio for each figure."""
    def cells(case: str, figure: str) -> list[str]:
        return [*(number(results.median(case, server, figure)) for server in SERVERS), ratio(meaningful_ratio(results, case, figure))]
    titles = [title for name in figures.values() for title in (f"{name}: Truss", "etcd", "Ratio")]
    rows = [[label(case), *(cell for figure in figures for cell in cells(case, figure))] for case in results.cases]
    return table(["Case", *titles], rows) if rows else ""


def resource_peaks(results: Results) -> str:
    rows = [[case, *(number(max(results.values(case, "truss", figure))) for figure in ENDURANCE)] for case in results.cases]
    return table(["Quarter", *ENDURANCE.values()], rows) if rows else ""


def noisy_clients(results: Results) -> str:
    def cell(case: str, server: str) -> str:
        rate, elected = results.median(case, server, "noisy_per_s"), any(results.values(case, server, "leader_changes"))
        return number(results.median(case, server, "p99_ms")) + f" ({number(rate)}/s)" * bool(rate) + ", new leader" * elected
    return table(["Noisy client", *SERVERS.values()], ([case, *(cell(case, server) for server in SERVERS)] for case in results.cases))


def is_worse(figure: str, truss: list[float], etcd: list[float]) -> bool:
    """Whether Truss is worse than etcd beyond the spread of the rounds. Incidents are rare, so each one counts."""
    if figure in INCIDENTS:
        return sum(truss) > sum(etcd)
    return bool(truss and etcd) and (max(truss) < min(etcd) if higher_is_better(figure) else min(truss) > max(etcd))


def spread(values: list[float]) -> str:
    return f"{number(statistics.median(values))} ({number(min(values))}–{number(max(values))})" if values else "–"


def failover_gaps(results: Results) -> str:
    """The table includes the range of the rounds, because election timeouts are random."""
    rows = [[case, *(spread(results.values(case, server, "gap_seconds")) for server in SERVERS),
             ratio(meaningful_ratio(results, case, "gap_seconds"))] for case in results.cases]
    return table(["Signal to the leader", *SERVERS.values(), "Truss ÷ etcd"], rows) if rows else ""


def scenario_rows(results: Results, case: str) -> Iterator[list[str]]:
    figures = dict.fromkeys(figure for run in results.runs if run["case"] == case for figure in run)
    titles = {figure: figure.removesuffix(suffix).replace("_", " ") + unit
              for figure in figures for suffix, unit in UNITS.items() if figure.endswith(suffix)}
    label = case
    for figure, title in (titles | INCIDENTS).items():
        truss, etcd = (results.values(case, server, figure) for server in SERVERS)
        if figure not in INCIDENTS or any(truss + etcd):
            mark = WORSE * is_worse(figure, truss, etcd)
            yield [label, title, spread(truss), spread(etcd), ratio(meaningful_ratio(results, case, figure)) + mark]
            label = ""


def environments_table(results: Results, cases: Iterable[str] = SCENARIOS) -> str:
    rows = [row for case in cases for row in scenario_rows(results, case)]
    return table(["Scenario", "Figure", *SERVERS.values(), "Truss ÷ etcd"], rows) if rows else ""


def split_scenarios(results: Results) -> tuple[list[str], list[str]]:
    """Returns the scenarios of the operator's page, and the others."""
    names = [name for name, scenario in SCENARIOS.items() if not scenario.extra or name in results.cases]
    main = [name for name in names if name in MAIN_SCENARIOS or any(row[-1].endswith(WORSE) for row in scenario_rows(results, name))]
    return main, [name for name in names if name not in main]


def scenario_blocks(results: Results, cases: list[str]) -> dict[str, str]:
    scenarios = ([name + " *" * SCENARIOS[name].alone, SCENARIOS[name].description] for name in cases)
    machine = f"\nMachine: {results.machine.partition(', data on')[0]}." * bool(results.runs)
    return {"scenarios": table(["Scenario", "Description"], scenarios), "results": environments_table(results, cases),
            "source": provenance("environments", results) + machine}


def fill_template(name: str, blocks: dict[str, str]) -> str:
    return re.sub(r"\n{3,}", "\n\n", string.Template(Path(__file__).with_name(name).read_text()).substitute(blocks))


def overloads(results: Results) -> str:
    """Returns a sentence for each load at which a server's requests queued up."""
    return "".join(f' {SERVERS[server]} could not keep up with the load "{case}" on the test machine.'
                   for case in results.cases for server in ("truss", "etcd") if is_overloaded(results, case, server))


def ratio_range(results: Results, figure: str) -> str:
    ratios = [value for case in results.cases if (value := load_ratio(results, case, figure)) is not None]
    return f"{ratio(min(ratios))} to {ratio(max(ratios))}" if ratios else "–"


def summary_rows(section: str, results: Results) -> Iterator[list[str]]:
    """Omits the rows that were not measured."""
    for title, case, figure, unit in SUMMARY[section]:
        values = [results.median(case, server, figure) for server in SERVERS]
        if None not in values:
            yield [title, *(number(value) + unit for value in values), ratio_range(results, figure) if section == "production" else "–"]


def origin(results: Results) -> list[str]:
    """Returns phrases for Truss's build, etcd's release and the machine. They include the releases of runs that were kept from earlier."""
    def measured(server: str) -> str:
        versions = {COMMIT.sub("", run.get("version", results.versions[server])) for run in results.runs if run["server"] == server}
        return " and ".join(sorted(versions))
    return [f"with {'the release tarball' if results.archive else 'a local build'} of {measured('truss')}", f"against {measured('etcd')}",
            f"on {results.machine.partition(', data on')[0]}"]


def summary(found: dict[str, Results]) -> str:
    """Returns the README's table and its note. The note names the origin of the failover figures only where it differs."""
    production, failover = found["production"], found["failover"]
    rows = [row for section in SUMMARY for row in summary_rows(section, found[section])]
    rounds = min(len(values) for section in SUMMARY for _, case, figure, _ in SUMMARY[section]
                 if (values := found[section].values(case, "truss", figure)))
    note = [f"Three members with mutual TLS serve {load_text(production, SUMMARY_LOAD)} each, and **share one machine with the load generator**.",
            f"The figures are medians of {rounds} or more rounds, measured {' '.join(origin(production))}.", production.note]
    if failover.runs:
        differences = "".join(f" {phrase}" for phrase in origin(failover) if phrase not in origin(production))
        note += [f"Failover is the longest gap between writes, measured without TLS{' and' * bool(differences)}{differences}.", failover.note]
    return "\n\n".join(["", table(["Figure", *SERVERS.values(), "Truss ÷ etcd across loads"], rows), "\n".join(filter(None, note)), ""])


def chart_cell(production: Results, disk: Results, case: str, figure: str) -> chart.Cell:
    results = disk if figure in DISK else production
    values = [results.median(case, server, figure) for server in SERVERS]
    if None in values:
        return chart.Cell(None, "not measured")
    if (value := load_ratio(results, case, figure)) is None:
        return chart.Cell(None, f"Truss {number(values[0])}/s, etcd {number(values[1])}/s")
    load = load_text(results, case)
    return chart.Cell(value, "" if load == load_text(production, case) else f"at {load.partition(', ')[0]}")


def generate() -> dict[Path, str]:
    """Returns the text of each generated file."""
    found = {name: Results.load(name)
             for name in ("production", "disk", "saturation", "noisy", "million", "large-objects", "restart", "endurance", "failover")}
    production, disk = found["production"], found["disk"]
    blocks = {"production": f"{production_ratios(production)}\n\n{overloads(production).strip()}".rstrip(),
              "saturation": comparison(found["saturation"], SATURATION, name_cases=True),
              "million": comparison(found["million"], MILLION, name_cases=True),
              "large_objects": comparison(found["large-objects"], LARGE_OBJECTS),
              "failover": failover_gaps(found["failover"]),
              "noisy": noisy_clients(found["noisy"]),
              "disk": side_by_side(disk, DISK, lambda case: f"{case} ({load_text(disk, case).partition(', ')[0]})"),
              "restart": side_by_side(found["restart"], RESTART),
              "endurance": resource_peaks(found["endurance"]), "machines": machines(found)}
    for name, results in found.items():
        prefix = name.replace("-", "_")
        blocks[f"{prefix}_source"] = provenance(name, results)
        blocks |= {f"{prefix}_{option}": number(value) for option, value in results.settings.items() if not isinstance(value, list)}
    rows = [chart.Row(case, load_text(production, case), [chart_cell(production, disk, case, figure) for figure in chart.PANELS])
            for case in production.cases if not is_overloaded(production, case, "etcd")]
    readme, environments = (SOURCE / "README.md").read_text(), Results.load("environments")
    main, further = split_scenarios(environments)
    blocks |= {f"further_{name}": text for name, text in scenario_blocks(environments, further).items()}
    figures = summary(found)
    return {SOURCE / "docs/reference/performance.md": fill_template("template.md", blocks),
            SOURCE / "docs/internals/benchmarks.md": fill_template("benchmarks.md", blocks),
            SOURCE / "docs/reference/environments.md": fill_template("environments.md", scenario_blocks(environments, main)),
            SOURCE / "docs/comparison.svg": chart.draw(COMMIT.sub("", production.versions["truss"]), production.versions["etcd"], rows),
            SOURCE / "README.md": README_FIGURES.sub(lambda match: match[1] + figures + match[2], readme)}


def write() -> None:
    for path, text in generate().items():
        path.write_text(text)
