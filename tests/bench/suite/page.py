"""Writes docs/reference/performance.md and its charts from the saved results and the text in template.md."""
import os
import statistics
import string

from . import comparison, parts, plots
from .table import MEASUREMENTS

SERVER_NAMES = {"ours": "Truss", "theirs": "etcd"}
# part: (heading, introduction)
SECTIONS = {
    "puts": ("Puts", "Clients write 256-byte values to 10,000 keys."),
    "reads": ("Reads", "`get-lin` is a linearizable get, `get-ser` is a serializable get, and `range100` reads 100 keys."),
    "txns": ("Transactions and leases",
              "`txn4` is a transaction of four puts, `mixed` sends nine linearizable gets for each put, and `lease` grants leases."),
    "watch": ("Watches",
              "Four clients write one key that has 1,000 watchers. One operation is one delivered event. Latency runs from the put to the event."),
    "rate": ("Puts at a fixed rate",
              "Both servers receive the same number of puts per second. Latency is measured from the time at which each put was scheduled."),
    "calls": ("System calls", "64 clients send puts while the benchmark counts the server's system calls."),
    "start": ("Startup", "Each server starts on its own copy of the same database."),
    "fill": ("Bulk load", "Clients fill an empty database as fast as the server allows."),
    "snapshot": ("Snapshot streaming", "One client downloads a snapshot and discards the data."),
    "compaction": ("Compaction", "The benchmark deletes half of the keys, compacts the history, and waits until the server is idle."),
    "wal": ("WAL library", "This benchmark compares the Truss WAL library with etcd's `wal` package, without a server."),
    "bolt": ("Bolt library", "This benchmark compares the Truss bolt library with bbolt and LMDB, without a server."),
}


def figure(value):
    if not isinstance(value, (int, float)):
        return SERVER_NAMES.get(value, value)
    return f"{value:,.0f}" if abs(value) >= 1000 else f"{value:.3g}"


def table(columns, rows):
    out = ["| " + " | ".join(figure(c) for c in columns) + " |", "|" + "---|" * len(columns)]
    return out + ["| " + " | ".join(figure(v) for v in row) + " |" for row in rows]


def summary_row(measurement, part):
    pairs = part.gates.get(measurement.key) if part else None
    ratios = pairs.ratios() if pairs else []
    ratio = f"{statistics.median(ratios):.2f} ({min(ratios):.2f}–{max(ratios):.2f})" if ratios else "not measured"
    link = SECTIONS[measurement.part][0].lower().replace(" ", "-")
    return [f"[{measurement.what}](#{link})", measurement.baseline, ratio, "higher" if measurement.higher_is_better else "lower"]


def medians(rows):
    """Reduces several runs of each server to one row of medians. Other tables are returned unchanged."""
    by_server = {kind: [row[1:] for row in rows if row[0] == kind] for kind in ("ours", "etcd")}
    if any(row[0] not in by_server for row in rows) or len(rows) <= 2:
        return rows
    return [[kind, *(statistics.median(column) for column in zip(*runs))] for kind, runs in by_server.items()]


def tables(part):
    """Returns the Markdown lines of a part's tables. Ratios and the load generator's own cost stay in the JSON file."""
    out = []
    for each in part.tables:
        kept = [i for i, name in enumerate(each.columns) if not name.startswith(("generator", "ratio")) and any(row[i] != "" for row in each.rows)]
        rows = [[row[i] for i in kept] for row in medians(each.rows) if "ratio" not in row]
        out += [f"{each.title}:", ""] + (table([each.columns[i] for i in kept], rows) + [""] if each.columns else [])
    return out


def section(name, part):
    heading, introduction = SECTIONS[name]
    out = [f"### {heading}", "", introduction, ""]
    if part is None or part.skipped:
        return out + [f"This benchmark was skipped: {part.skipped}." if part else "This benchmark has not been run.", ""]
    source = f"Measured with `tests/bench/report {name}` at commit {part.commit}, on {part.machine.rsplit(', Linux', 1)[0]} of RAM."
    if part.quick:
        source += " This was a `--quick` run with one short pair."
    if max(part.foreign, default=0) > 0.35:
        source += f" Other processes used up to {max(part.foreign):.2f} cores."
    return out + tables(part) + [source, ""]


def draw(found, folder):
    """Writes the charts into `folder` and returns the Markdown lines that show them."""
    charts = {}
    cpu = [row for part in found.values() if part for row in part.plots.get("cpu", []) if not row[0].startswith("watch")]
    if cpu:
        charts["cpu"] = "CPU time per operation", plots.bars("CPU time per operation: one member, no TLS, closed loop", cpu, "µs")
    if found.get("rate") and "p99" in found["rate"].plots:
        charts["latency"] = "p99 put latency by request rate", plots.latency(found["rate"].plots["p99"])
    for name, (_, chart) in charts.items():
        with open(f"{folder}/{name}.svg", "w", encoding="utf-8") as out:
            out.write(chart)
    return [f"![{title}](../bench/report/{name}.svg)" for name, (title, _) in charts.items()]


def write(docs):
    """Writes the page and all charts below the directory `docs`."""
    folder = f"{docs}/bench/report"
    found = {name: parts.load(name, folder) for name in SECTIONS}
    production = comparison.read(f"{docs}/bench/production.json")
    comparison.draw(production, f"{docs}/comparison.svg")
    blocks = {"production": table(*comparison.table(production)),
              "summary": table(["Measurement", "Baseline", "Truss ÷ baseline (range)", "Better if"],
                               [summary_row(m, found[m.part]) for m in MEASUREMENTS]),
              "charts": draw(found, folder),
              "details": [line for name, part in found.items() for line in section(name, part)]}
    with open(os.path.join(os.path.dirname(__file__), "template.md"), encoding="utf-8") as file:
        template = string.Template(file.read())
    with open(f"{docs}/reference/performance.md", "w", encoding="utf-8") as file:
        file.write(template.substitute({name: "\n".join(lines).rstrip() for name, lines in blocks.items()}))
