#!/usr/bin/env python3
"""Usage: etcd_starts.py [--not-3.7] DIRECTORY...

Checks that etcd 3.4 starts on a copy of each data directory, and so do 3.6 and 3.7 if they have already been built.
Exits with 1 if one does not start, and with 77 if etcd is not unpacked. The unit tests of walctl run this program.
"""
import re
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from e2e.repair.directories import DataDir  # noqa: E402
from harness import ETCD, SOURCE, Lab, Unavailable, etcd, wait_for  # noqa: E402

# A member has started if it serves, learns that it was removed, or keeps looking for the other members of its cluster.
SETTLED = re.compile("serving client traffic|ready to serve client requests|permanently removed from the cluster")
SEARCHING = re.compile("starting a new election|prober detected unhealthy status")


def wait_for_start(member):
    """Returns whether a launched etcd has started, and kills it."""
    wait_for(lambda: not member.running or SETTLED.search(member.log) or len(SEARCHING.findall(member.log)) > 1, f"{member} to start or exit")
    started = member.running or SETTLED.search(member.log)
    member.kill()
    return bool(started)


def start_failure(lab, kind, directory):
    """Starts etcd on a copy of a directory. Returns None if it starts, and its log if it exits."""
    copy = DataDir(directory).copy(lab.unique_path("copy"))
    member = lab.member(kind, data=copy.path, env={"ETCD_VERIFY": None}, start=False).launch()
    return None if wait_for_start(member) else member.log


def main(arguments):
    newer = ["3.6"] if "--not-3.7" in arguments else ["3.6", "3.7"]
    kinds = [ETCD, *(etcd(release) for release in newer if any(SOURCE.glob(f"build/oracle/tools/etcd-v{release}.*/etcd")))]
    with Lab() as lab:
        for directory in (Path(word) for word in arguments if word != "--not-3.7"):
            for kind in kinds:
                if (log := start_failure(lab, kind, directory)) is not None:
                    sys.exit(f"{kind} does not start on {directory}:\n{log[-3000:]}")


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except Unavailable:
        sys.exit(77)
