"""The section stalls: a long run of the medium load. All servers run at once, so that a slow period of the disk affects them all."""
import contextlib
import re
from collections.abc import Iterator

from harness import Cluster

from . import production
from .results import Run
from .servers import Lab, Program

SYNC_BUCKET = re.compile(r'etcd_disk_wal_fsync_duration_seconds_bucket\{le="(.*)"\}')
SLOW_SYNC_SECONDS = 0.016


def sync_histogram(cluster: Cluster) -> dict[float, float]:
    """Maps each upper bound, in seconds, to the number of the members' WAL syncs that have not exceeded it."""
    counts: dict[float, float] = {}
    for member in cluster:
        for name, count in member.metrics().items():
            if match := SYNC_BUCKET.fullmatch(name):
                counts[float(match[1])] = counts.get(float(match[1]), 0) + count
    return counts


def sync_figures(before: dict[float, float], after: dict[float, float]) -> Run:
    counts = {bound: count - before[bound] for bound, count in after.items()}
    total = max(counts.values())
    return {"wal_syncs": total, "slow_wal_syncs": total - counts[SLOW_SYNC_SECONDS],
            "slowest_wal_sync_bound_ms": 1000 * min(bound for bound, count in counts.items() if count == total)}


def measure(programs: dict[str, Program], seconds: float) -> Iterator[Run]:
    with Lab() as lab, contextlib.ExitStack() as loads:
        clusters = {server: production.start_cluster(lab, program) for server, program in programs.items()}
        clients = {server: production.prepare_client(lab, cluster, production.LOADS["medium"]) for server, cluster in clusters.items()}
        before = {server: sync_histogram(cluster) for server, cluster in clusters.items()}
        finishes = {server: loads.enter_context(production.steady(client, seconds)) for server, client in clients.items()}
        for server, finish in finishes.items():
            yield {"case": "medium", "server": server} | finish() | sync_figures(before[server], sync_histogram(clusters[server]))


def stalls(programs: dict[str, Program], rounds: int, seconds: float) -> Iterator[Run]:
    for _ in range(rounds):
        yield from measure(programs, seconds)
