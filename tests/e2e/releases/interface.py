"""Lists the names and the examples that users depend on. As a program, it records them: see tests/data/releases/README.md."""
import re
import sys
from pathlib import Path

from e2e.releases.baseline import RELEASES
from e2e.tools.help_pages import examples
from harness import BIN, SOURCE, Lab, run, truss, wait_for

JSON_COMMANDS = [
    *(f"walctl {command} m0" for command in ("info", "verify", "dump", "log --prefix k", "top", "fsck", "survey")),
    *(f"snapctl {command} snapshot.db" for command in ("status", "verify", "hashkv", "get")), "snapctl diff snapshot.db m0",
    *(f"boltctl {command} snapshot.db" for command in ("info", "check", "stats", "buckets", "pages", "top")), "boltctl keys snapshot.db key"]


def words(_):
    """Yields `walctl dump --raw` and so on for every command and flag. Other tests check that the completions match the programs."""
    pattern = r"^complete -c (\w+) (?:-n __fish_use_subcommand |-n '__fish_seen_subcommand_from ([^']*)' )?(?:-a ([a-z0-9-]+) |-l ([a-z0-9-]+))"
    for file in SOURCE.glob("docs/completion/*.fish"):
        for program, parent, command, flag in re.findall(pattern, file.read_text(), re.MULTILINE):
            yield " ".join(filter(None, [program, parent, command or f"--{flag}"]))


def metrics(lab):
    """Yields `3.6 etcd_server_has_leader gauge` and so on for every metric family at every compatibility level."""
    for level in "3.4", "3.5", "3.6", "3.7":
        member = lab.member(truss(level))
        member.http("/health")  # This request creates the metrics of health checks.
        wait_for(lambda member=member: "\netcd_cluster_version" in member.http("/metrics").text, "the metric of the cluster version")
        yield from (f"{level} {family}" for family in re.findall(r"^# TYPE (.*)", member.http("/metrics").text, re.MULTILINE))


def fields(lab):
    """Yields `snapctl status revision` and so on for every JSON field of the commands that read stored data."""
    for archive in "single-3.6-stopped", "snapshot":
        run("tar", "-xf", RELEASES / f"0.1.0/{archive}.tar.xz", cwd=lab.dir)
    for program, command, *arguments in map(str.split, JSON_COMMANDS):
        output = run(BIN / program, command, *arguments, "-o", "json", cwd=lab.dir, code=None).out
        yield from (f"{program} {command} {name}" for name in re.findall(r'"([A-Za-z_]+)":', output))


LISTS = {"words": words, "metrics": metrics, "fields": fields, "examples": lambda _: examples()}

if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: PYTHONPATH=tests python3 -m e2e.releases.interface DIRECTORY")
    with Lab() as opened:
        for name, lister in LISTS.items():
            Path(sys.argv[1], name).write_text("".join(f"{line}\n" for line in sorted(set(lister(opened)))))
