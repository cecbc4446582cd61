#!/usr/bin/env python3
"""Compares walctl of two builds on the same damaged directories, and exits with 1 if any result differs.

It runs fsck and repair, and compares their exit codes, every JSON field of the reference build, and the bytes of the repaired files.
A repaired directory must be CLEAN, and etcd must start on it. The servers that write the directories come from TRUSS_BIN and TRUSS_ORACLE.
"""
import argparse
import collections
import hashlib
import os
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from e2e.repair.damaged import WAL_BYTES, Originals  # noqa: E402
from e2e.repair.directories import QUICK  # noqa: E402
from e2e.repair.etcd_starts import wait_for_start  # noqa: E402
from harness import ETCD, etcd, run  # noqa: E402
from harness.lab import Lab  # noqa: E402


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
    """A repair that refuses to hide a possible loss is repeated with --discard-lost, so that its files can be compared."""
    fields = {}
    env = {"PATH": f"{programs}{os.pathsep}{os.environ['PATH']}"}  # Otherwise the advice names the other tools by their paths.
    for step in steps:
        result = run(programs / "walctl", step, "-o", "json", data, env=env, code=None)
        if step == "repair" and result.code == 5 and "the repair would give up" in result.err:
            fields["repair.neededFlag"] = True
            result = run(programs / "walctl", step, "--discard-lost", "-o", "json", data, env=env, code=None)
        fields |= flatten(step, {"exit": result.code} | (result.json if result.out else {}))
    # The names of quarantined files contain the time.
    names = sorted(str(path.relative_to(data)) for path in data.rglob("*") if path.parent.name != "quarantine")
    return fields | {"files.names": names, "files.contents": digest(data)}


class Comparison:
    """Compares two builds seed by seed. `counts` sums up the results, and `failures` describes each seed that differs."""

    def __init__(self, lab, reference, changed, steps=("fsck", "repair"), ignored=(), without_rewording=lambda fields: fields,
                 corrections=()):
        self.lab, self.reference, self.changed, self.steps, self.ignored = lab, reference, changed, steps, ignored
        self.without_rewording = without_rewording  # It removes the advice that is meant to differ from both builds' results.
        self.corrections = corrections  # Each takes both builds' results, and returns the fields that are meant to differ.
        self.originals, self.started = Originals(lab), set()
        self.counts, self.failures = collections.Counter(), []

    def compare(self, seed):
        original = self.originals.for_seed(seed)
        member = original.member
        what, _ = original.damage(seed)
        old = self.without_rewording(results(self.reference, member.data, self.steps))
        original.damage(seed)
        new = self.without_rewording(results(self.changed, member.data, self.steps))
        self.counts.update(["directories", f"verdict {old.get('fsck.verdict', 'error')}", f"repair {old.get('fsck.repair.kind', 'error')}"])
        changed = [name for name in old if old[name] != new.get(name)]
        if "repair.neededFlag" in new:
            self.counts["repairs that need --discard-lost"] += 1
        if "repair.neededFlag" in new.keys() - old.keys():
            changed.append("repair.neededFlag")
        for correction in self.corrections if changed else ():
            if explained := set(changed) & set(correction(old, new)):
                self.counts[f"correction {correction.__name__}"] += 1
                changed = [name for name in changed if name not in explained]
        self.counts.update(f"changed {name}" for name in changed)
        repaired = new["repair.exit"] == 0 and new["fsck.repair.kind"] != "none"
        problems = self._check_repaired(member, new["files.contents"]) if repaired else []
        problems += [f"{name}: {old.get(name)!r} -> {new.get(name)!r}" for name in changed if name.partition(".")[2] not in self.ignored]
        if problems:
            self.failures.append("\n  ".join([what, *problems]))
        return not problems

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
