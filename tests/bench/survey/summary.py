"""Saves the survey of the tools in docs/bench, and generates the tables of its page from that file."""
import collections
import json
import re
import statistics

from harness import SOURCE

from . import targets
from .targets import CPU, MB

SAVED = SOURCE / "docs/bench/tools.json"
PAGE = SOURCE / "docs/reference/tool-performance.md"
GENERATED = re.compile(r"(?<=<!-- tests/bench/survey/run: begin -->\n).*?(?=<!-- end -->)", re.DOTALL)
COMMON_JOBS = ["snapctl save", "snapctl restore", "snapctl status", "snapctl get", "boltctl compact", "boltctl salvage", "walctl dump, stopped",
               "walctl fsck, killed"]
WORST_COMMANDS = 6


def save(facts, rows):
    fields = "".join(f" {json.dumps(name)}: {json.dumps(value)},\n" for name, value in facts.items())
    lines = ",\n".join(f"  {json.dumps(row)}" for row in rows)
    SAVED.write_text(f'{{\n{fields} "rows": [\n{lines}\n ]\n}}\n')


def markdown(header, rows):
    return "".join("| " + " | ".join(map(str, cells)) + " |\n" for cells in [header, ["---"] * len(header), *rows])


def cells(row):
    name, reference = ("peer", row["peer"]) if targets.is_judged_by_peer(row) else ("`sha256sum`", row["hash"])
    return [row["operation"], row["data"].rpartition("-")[0], f"{row['truss'][CPU]:,.0f}", row["truss"][MB], f"{reference[CPU]:,.0f}, {name}",
            f"{row['truss'][CPU] / reference[CPU]:.2f}"]


def tables(saved):
    judged = list(targets.large_tool_rows(saved["rows"], saved["megabytes"]))
    shapes = collections.defaultdict(list)
    for row, missed in judged:
        shapes[row["data"].rpartition("-")[0]].append((row, missed))
    overview = [[shape, len(rows), sum(not missed for _, missed in rows),
                 f"{statistics.median(row['truss'][CPU] / row['peer'][CPU] for row, _ in rows if targets.is_judged_by_peer(row)):.2f}",
                 max(row["truss"][MB] for row, _ in rows)] for shape, rows in shapes.items()]
    header = ["Command", "Data", "CPU (ms)", "Memory (MB)", "Reference (ms)", "Ratio"]
    common = [cells(row) for row, _ in judged if row["operation"] in COMMON_JOBS and row["data"].startswith("keys-")]
    worst_of_command = {row["operation"]: row for row in sorted((row for row, _ in judged), key=targets.cpu_share)}
    worst = sorted(worst_of_command.values(), key=targets.cpu_share, reverse=True)[:WORST_COMMANDS]
    versions = "{truss}, {etcd} and {bbolt}".format_map(saved["versions"])
    return (f"\nMeasured with `{saved['command']}`, on {versions}.\nMachine: {saved['machine']}.\n\n"
            + markdown(["Data", "Commands", "Commands that meet all targets", "Median CPU time ÷ peer's", "Most memory (MB)"], overview)
            + "\n## Common commands\n\n" + markdown(header, common) + "\n## The slowest commands on their worst data\n\n"
            + markdown([*header, "Ratio ÷ target"], [[*cells(row), f"{targets.cpu_share(row):.2f}"] for row in worst]) + "\n")


def page():
    """Returns the page with the tables of the saved results."""
    return GENERATED.sub(lambda _: tables(json.loads(SAVED.read_text())), PAGE.read_text())
