#!/usr/bin/env python3
"""Compares walctl of two builds on the same damaged directories, and exits with 1 if any result differs.

It runs fsck and repair, and compares their exit codes, every JSON field of the reference build, and the bytes of the repaired files.
A repaired directory must be CLEAN, and etcd must start on it. The servers that write the directories come from TRUSS_BIN and TRUSS_ORACLE.
"""
import argparse
import collections
import hashlib
import re
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from e2e.repair.damaged import WAL_BYTES, Originals  # noqa: E402
from e2e.repair.directories import QUICK  # noqa: E402
from e2e.repair.etcd_starts import wait_for_start  # noqa: E402
from harness import ETCD, etcd, run  # noqa: E402
from harness.lab import Lab  # noqa: E402

LATER_COMMIT = re.compile(r"shows that entry \d+ was committed")
LACKS_WRITE = "does not contain the value that the entry wrote"
PURGED = re.compile(r"a snapshot has replaced the entries up to (\d+)")


def flatten(name, value):
    if not isinstance(value, dict):
        return {name: value}
    return {path: leaf for key, inner in value.items() for path, leaf in flatten(f"{name}.{key}", inner).items()}


def digest(data):
    """Identifies the contents of the files that a start reads."""
    whole = hashlib.sha256()
    for path in sorted([*data.glob("member/wal/*.wal"), *data.glob("member/snap/*.snap"), *data.glob("member/snap/db")]):
        with open(path, "rb") as file:
            whole.update(path.name.encode() + file.read(4 * WAL_BYTES).rstrip(b"\0"))
    return whole.hexdigest()


def results(programs, data, steps):
    fields = {}
    for step in steps:
        result = run(programs / "walctl", step, "-o", "json", data, code=None)
        fields |= flatten(step, {"exit": result.code} | (result.json if result.out else {}))
    # The names of quarantined files contain the time.
    names = sorted(str(path.relative_to(data)) for path in data.rglob("*") if path.parent.name != "quarantine")
    return fields | {"files.names": names, "files.contents": digest(data)}


class Comparison:
    """Compares two builds seed by seed. `counts` sums up the results, and `failures` describes each seed that differs."""

    def __init__(self, lab, reference, changed, steps=("fsck", "repair"), ignored=()):
        self.lab, self.reference, self.changed, self.steps, self.ignored = lab, reference, changed, steps, ignored
        self.originals, self.started = Originals(lab), set()
        self.counts, self.failures = collections.Counter(), []

    def compare(self, seed):
        original = self.originals.for_seed(seed)
        member = original.member
        what, states = original.damage(seed)
        old = results(self.reference, member.data, self.steps)
        original.damage(seed)
        new = results(self.changed, member.data, self.steps)
        self.counts.update(["directories", f"verdict {old.get('fsck.verdict', 'error')}", f"repair {old.get('fsck.repair.kind', 'error')}"])
        if " db: " in what and ".wal: " in what and LACKS_WRITE in str(new) and LACKS_WRITE not in str(old):
            self.counts["compares a damaged database with the entries after the WAL's corruption"] += 1
            old.clear()
        else:
            self._remove_corrections(old, new, states[-1].index)
        changed = [name for name in old if old[name] != new.get(name)]
        self.counts.update(f"changed {name}" for name in changed)
        repaired = new["repair.exit"] == 0 and new["fsck.repair.kind"] != "none"
        problems = self._check_repaired(member, new["files.contents"]) if repaired else []
        if repaired and changed and all(name.startswith("files.") for name in changed) and self._reference_fails(original, seed):
            self.counts["completes a repair that the reference leaves unfinished"] += 1
            changed = []
        problems += [f"{name}: {old[name]!r} -> {new.get(name)!r}" for name in changed if name.partition(".")[2] not in self.ignored]
        if problems:
            self.failures.append("\n  ".join([what, *problems]))
        return not problems

    def _remove_corrections(self, old, new, last_write):
        """Removes the corrections since release 0.8.0 from the results. `last_write` is the raft index of the cluster's last write."""
        if new["repair.exit"] == 5 and LATER_COMMIT.search(new.get("fsck.member.detail", "")):
            self.counts["refuses a WAL that ends before a proven commit"] += 1
            old.clear()
            return
        # Each of the two leadership transfers while the cluster stops can append an entry.
        is_corrected = old.get("fsck.needed", 0) < new.get("fsck.needed", 0) <= last_write + 2
        if is_corrected and "the database is corrupt" in str(old.get("fsck.why")):
            self.counts["lists the entries that a corrupt database has applied as lost"] += 1
            for name in "needed", "lost", "lostRanges", "why":
                old.pop(f"fsck.{name}", None)
            return
        if new.get("fsck.lostRanges") and (old.get("fsck.member.outcome"), new.get("fsck.member.outcome")) == ("repairs", "starts-incomplete"):
            self.counts["forecasts no lossless repair beside lost entries"] += 1
            del old["fsck.member.outcome"]
            old.pop("fsck.member.detail", None)
        if (old.get("fsck.repair.kind"), new.get("fsck.repair.kind"), old.get("fsck.member.outcome")) == ("refused", "go-back", "starts"):
            self.counts["rolls back as the member does, and then repairs the WAL"] += 1
            old.clear()
        elif purged := PURGED.search("\n".join(new.get("fsck.why", []))):
            self.counts["does not call purged entries lost"] += 1
            kept = int(purged[1]) + 1
            old["fsck.lostRanges"] = [[max(first, kept), last] for first, last in old.get("fsck.lostRanges", []) if last >= kept]
            new.setdefault("fsck.lostRanges", [])
            old.pop("fsck.lost", None)
            for fields in old, new:
                fields["fsck.why"] = [line for line in fields["fsck.why"] if not line.endswith(": lost") and not PURGED.match(line)]

    def _reference_fails(self, original, seed):
        original.damage(seed)
        run(self.reference / "walctl", "repair", original.member.data)
        return run(self.reference / "walctl", "fsck", original.member.data, code=None).code != 0

    def _check_repaired(self, member, contents):
        """Many kinds of damage lead to the same repaired files, on which etcd starts only once."""
        self.counts["repaired"] += 1
        if contents in self.started:
            return []
        if (fsck := run(self.changed / "walctl", "fsck", member.data, code=None)).code != 0:
            return [f"the repaired directory is not CLEAN:\n{fsck.output}"]
        kind = etcd("3.6") if member.kind.is_truss else ETCD
        server = self.lab.member(kind, *QUICK, data=member.data, env={"ETCD_VERIFY": None}, start=False).launch()
        if not wait_for_start(server):
            return [f"{kind} does not start:\n{server.log[-2000:]}"]
        self.started.add(contents)
        self.counts["distinct repaired directories on which etcd started"] += 1
        return []

    def summary(self):
        return "".join(f"{name}: {count}\n" for name, count in sorted(self.counts.items())) + f"failures: {len(self.failures)}"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("reference", type=Path, help="directory of the reference programs")
    parser.add_argument("changed", type=Path, help="directory of the programs to compare with them")
    parser.add_argument("--first", type=int, default=0, help="first seed")
    parser.add_argument("--count", type=int, default=1000, help="number of directories")
    parser.add_argument("--also", default="", help="commands to compare besides fsck and repair, such as info,verify")
    parser.add_argument("--ignore", default="", help="fields whose differences are only counted, such as next,why")
    options = parser.parse_args()
    with Lab() as lab:
        steps = ["fsck", *filter(None, options.also.split(",")), "repair"]
        comparison = Comparison(lab, options.reference, options.changed, steps, options.ignore.split(","))
        try:
            for seed in range(options.first, options.first + options.count):
                if not comparison.compare(seed):
                    print(comparison.failures[-1], flush=True)
        finally:
            print(comparison.summary())
    return 1 if comparison.failures else 0


if __name__ == "__main__":
    sys.exit(main())
