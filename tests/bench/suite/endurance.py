"""The section endurance: a long Kubernetes-like load with compactions and restarts, in which no resource may keep growing."""
import contextlib
import itertools
import signal
import time
from collections.abc import Iterator
from pathlib import Path

from harness import Cluster

from . import production
from .results import Run
from .servers import Lab, Program, Server

LOAD = production.Load(100, 100, 8000)
PERIODS = 60  # Each period has new client connections, and one compaction.
RESTART_EVERY = 5
EVENTS_PER_PERIOD = 20
GROWTH_FACTOR = 1.1
# The steps in which each resource changes anyway. The disk's step is one WAL segment.
STEPS = {"anonymous_mb": 4, "descriptors": 2, "threads": 2, "disk_mb": 64}


def disk_mb(directory: Path) -> float:
    blocks = 0
    for path in directory.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            blocks += path.stat().st_blocks
    return blocks * 512 / 1e6


def resources(member: Server) -> Run:
    descriptors, threads = (len(list(Path(f"/proc/{member.pid}", name).iterdir())) for name in ("fd", "task"))
    return {"anonymous_mb": member.anonymous_mb(), "descriptors": descriptors, "threads": threads, "disk_mb": disk_mb(member.data)}


def write_events(member: Server, period: int, seconds: float) -> None:
    """Like Kubernetes events, these keys are never reused, and expire with a lease."""
    lease = member.call("lease/grant", TTL=round(2 * seconds) + 5)["ID"]
    for number in range(EVENTS_PER_PERIOD):
        member.put(f"/registry/events/default/{period}-{number}", "x" * 500, lease=lease)


def run_period(cluster: Cluster, client: list[str], period: int, seconds: float) -> int:
    """Returns the number of failures. Only the last member restarts, because a restart would hide a leak in the others."""
    *lasting, restarting = cluster
    turn, phase = divmod(period, RESTART_EVERY)
    cluster.make_leader(lasting[turn % 2])
    revision = lasting[0].revision()
    endpoints = ",".join(member.endpoint for member in (cluster if phase else lasting))
    with production.steady([*client, f"-endpoints={endpoints}"], seconds) as finish:
        write_events(lasting[0], period, seconds)
        if not phase:
            restarting.stop(signal.SIGKILL if turn % 2 else signal.SIGTERM)
            time.sleep(seconds / 4)
            restarting.start()
        lasting[1].call("kv/compaction", revision=revision)
        return finish()["failed"]


def growing(runs: list[Run]) -> list[str]:
    """Names the resources whose peak in the last quarter clearly exceeds that in the second. The WAL fills during the first."""
    peaks = {(run["member"], run["case"]): run for run in runs}
    return [f"{name} of {member}" for member, name in itertools.product(sorted({run["member"] for run in runs}), STEPS)
            if peaks[member, "4"][name] > GROWTH_FACTOR * peaks[member, "2"][name] + STEPS[name]]


def endurance(programs: dict[str, Program], seconds: float) -> Iterator[Run]:
    """Yields each member's peaks in each quarter of the time."""
    with Lab() as lab:
        cluster = production.start_cluster(lab, programs["truss"])
        client = production.prepare_client(lab, cluster, LOAD)
        for quarter in range(4):
            failed, samples = 0, []
            for period in range(quarter * PERIODS // 4, (quarter + 1) * PERIODS // 4):
                failed += run_period(cluster, client, period, seconds / PERIODS)
                samples.append([resources(member) for member in cluster])
            for index, member in enumerate(cluster):
                peaks = {name: max(sample[index][name] for sample in samples) for name in STEPS}
                yield {"case": str(quarter + 1), "server": "truss", "member": member.name, "failed": 0 if index else failed} | peaks
