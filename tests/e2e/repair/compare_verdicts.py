#!/usr/bin/env python3
"""Compares walctl of two builds on the same damaged directories, and exits with 1 if any result differs.

It runs fsck, info, verify, repair and a second fsck, and compares the exit codes and every JSON field of the reference build.
The servers that write the directories come from TRUSS_BIN and TRUSS_ORACLE.
"""
import argparse
import collections
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from e2e.repair.damaged import Originals  # noqa: E402
from harness import run  # noqa: E402
from harness.lab import Lab  # noqa: E402


def flatten(name, value):
    if not isinstance(value, dict):
        return {name: value}
    return {path: leaf for key, inner in value.items() for path, leaf in flatten(f"{name}.{key}", inner).items()}


def results(programs, data):
    fields = {}
    for step in "fsck", "info", "verify", "repair", "fsck-again":
        result = run(programs / "walctl", step.partition("-")[0], "-o", "json", data, code=None)
        fields |= flatten(step, {"exit": result.code} | (result.json if result.out else {}))
    return fields


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("reference", type=Path, help="directory of the reference programs")
    parser.add_argument("changed", type=Path, help="directory of the programs to compare with them")
    parser.add_argument("--first", type=int, default=0, help="first seed")
    parser.add_argument("--count", type=int, default=1000, help="number of directories")
    parser.add_argument("--ignore", default="", help="fields whose differences are only counted, such as next,why")
    options = parser.parse_args()
    verdicts, differences, failed = collections.Counter(), collections.Counter(), 0
    with Lab() as lab:
        originals = Originals(lab)
        for seed in range(options.first, options.first + options.count):
            original = originals.for_seed(seed)
            what, _ = original.damage(seed)
            old = results(options.reference, original.member.data)
            original.damage(seed)
            new = results(options.changed, original.member.data)
            verdicts[old.get("fsck.verdict", "error")] += 1
            changed = [name for name in old if old[name] != new.get(name)]
            differences.update(changed)
            if shown := [name for name in changed if name.partition(".")[2] not in options.ignore.split(",")]:
                failed += 1
                print(what, *(f"  {name}: {old[name]!r} -> {new.get(name)!r}" for name in shown), sep="\n", flush=True)
    print(f"verdicts: {dict(verdicts)}\nchanged fields: {dict(differences)}\n{failed} of {options.count} directories differ")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
