"""The stores that the benchmark measures, and the program that sends their load."""
import collections
import contextlib
import json
import subprocess
import time
from pathlib import Path

from suite import servers

from harness import BIN


def start(lab, implementation, command, count):
    """Starts a store and returns its healthy members, with the leader first. `command` is the program and its additional flags."""
    kind, flags = servers.Program(implementation, path=command[0]), command[1:]
    cluster = lab.cluster(*[kind] * count, flags=[servers.LARGE_QUOTA, *flags])
    return [cluster.leader(), *cluster.followers()]


def cpu_seconds_by_thread(member):
    """Returns the CPU time of a member's threads, added up by thread name."""
    seconds = collections.Counter()
    for task in Path(f"/proc/{member.pid}/task").glob("*"):
        with contextlib.suppress(OSError):
            seconds[(task / "comm").read_text().strip()] += int((task / "schedstat").read_text().split()[0]) / 1e9
    return seconds


class Load(subprocess.Popen):
    """Controls the program truss_million. main.cc describes its commands."""

    def __init__(self, nodes, members):
        super().__init__([f"{BIN}/truss_million", str(nodes), *(member.endpoint for member in members)],
                         stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.members = members

    def execute(self, command):
        print(command, file=self.stdin, flush=True)
        return json.loads(self.stdout.readline())

    def timed(self, command):
        """Executes a command, and returns the elapsed time and the first member's CPU time."""
        start, cpu = time.monotonic(), self.members[0].cpu_seconds()
        self.execute(command)
        return {"seconds": round(time.monotonic() - start, 1), "processor_seconds": round(self.members[0].cpu_seconds() - cpu, 1)}

    def during(self, work, rate, churn=False):
        """Renews `rate` leases per second while the function `work` runs, and returns the statistics of that period.

        member_us is each member's CPU time per renewal, in microseconds. thread_us splits the first member's value by thread.
        """
        self.execute(f"rate {rate} {int(churn)}")
        start, before = time.monotonic(), cpu_seconds_by_thread(self.members[0])
        total_before = [member.cpu_seconds() for member in self.members]  # This also counts the threads that exit.
        work()
        out = self.execute("rate 0 0")
        seconds, used = time.monotonic() - start, cpu_seconds_by_thread(self.members[0]) - before
        scale = 1e6 / max(out["renewals"], 1)
        return {**out, "seconds": round(seconds, 1), "per_second": round(out["renewals"] / seconds),
                "member_us": [round((member.cpu_seconds() - earlier) * scale, 1) for member, earlier in zip(self.members, total_before)],
                "thread_us": {name: round(s * scale, 1) for name, s in used.most_common() if s * scale >= 0.1},
                "anonymous_mb": round(self.members[0].anonymous_mb())}
