"""The section production: steady loads on three members with mutual TLS."""
import contextlib
import functools
import itertools
import json
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from harness import Cluster

from . import machine
from .results import Run
from .servers import Lab, Program


class Load(NamedTuple):
    writes: int  # per second
    reads: int  # per second
    value_bytes: int
    read_kind: str = "direct"  # "direct", "cache" or "renewal"; see client/readers.go


LOADS = {"idle": Load(0, 0, 1000), "small": Load(10, 10, 1000), "medium": Load(200, 200, 1000), "large": Load(2000, 1000, 1000),
         "pods": Load(200, 200, 15000), "k8s-1.38": Load(200, 200, 1000, "cache"), "renewals": Load(10, 200, 1000, "renewal")}
SETTLE_SECONDS = 3
OVERLOADED_MS = 100  # With a higher median write latency, requests are queuing up.
METRICS = {"wal_syncs": "etcd_disk_wal_fsync_duration_seconds_count", "db_commits": "etcd_disk_backend_commit_duration_seconds_count"}


def start_cluster(lab: Lab, program: Program, data_parents: Sequence[Path] = ()) -> Cluster:
    """`data_parents` has one directory for each member's data directory. The default is the lab's directory."""
    return lab.cluster(*[program] * 3, flags=["--snapshot-count=10000"], tls=lab.kubeadm_tls, data_parents=data_parents)


def cpu_ms(cluster: Cluster) -> float:
    return 1000 * sum(member.cpu_seconds() for member in cluster)


def sync_counts(cluster: Cluster) -> dict[str, float]:
    samples = [member.metrics() for member in cluster]
    return {name: sum(sample[metric] for sample in samples) for name, metric in METRICS.items()}


def prepare_client(lab: Lab, cluster: Cluster, load: Load) -> list[str]:
    """Creates the objects, and returns the client's command line without its task."""
    client = [str(machine.go_client()), f"-pki={lab.kubeadm_tls.dir}", f"-endpoints={','.join(member.endpoint for member in cluster)}",
              f"-min-bytes={load.value_bytes}", f"-max-bytes={load.value_bytes}", f"-writes={load.writes}", f"-reads={load.reads}",
              f"-read-kind={load.read_kind}"]
    machine.run(*client, "fill")
    machine.run(*client, "flush")
    time.sleep(SETTLE_SECONDS)
    return client


@contextlib.contextmanager
def steady(client: list[str], seconds: float) -> Iterator[Callable[[], Run]]:
    """Enters when the load begins, with a function that waits for the client's results."""
    with subprocess.Popen([*client, f"-duration={seconds}s", "steady"], stdout=subprocess.PIPE, text=True) as process:
        def finish() -> Run:
            run = json.loads(process.stdout.readline())
            run["failed"] += run.pop("events_missing")
            return run
        process.stdout.readline()
        yield finish


def measure(program: Program, load: Load, seconds: float) -> Run:
    with Lab() as lab:
        cluster = start_cluster(lab, program)
        client = prepare_client(lab, cluster, load)
        before = sync_counts(cluster)
        with steady(client, seconds) as finish:
            before["cpu_ms"] = cpu_ms(cluster)
            run = finish()
            after = {"cpu_ms": cpu_ms(cluster)} | sync_counts(cluster)
        run["anonymous_mb"] = sum(member.anonymous_mb() for member in cluster)
    return run | {f"{name}_per_s": (after[name] - before[name]) / seconds for name in before}


def compare(case: str, load: Load, programs: dict[str, Program], rounds: int, measure_one: Callable[[Program, Load], Run]) -> list[Run]:
    """Returns the runs of all rounds. It halves the rates and starts again whenever a server other than Truss does not keep up."""
    runs = []
    for _, (server, program) in itertools.product(range(rounds), reversed(programs.items())):
        run = measure_one(program, load)
        if run["write_p50_ms"] > OVERLOADED_MS and server != "truss" and load.writes > 1:
            machine.say(f"{server} did not sustain {load.writes} writes/s; halving the rates")
            return compare(case, load._replace(writes=load.writes // 2, reads=load.reads // 2), programs, rounds, measure_one)
        runs.append({"case": case, "server": server, "offered_writes": load.writes, "offered_reads": load.reads} | run)
    return runs


def production(programs: dict[str, Program], rounds: int, seconds: float, loads: list[str]) -> Iterator[Run]:
    for name in loads:
        yield from compare(name, LOADS[name], programs, rounds, functools.partial(measure, seconds=seconds))
