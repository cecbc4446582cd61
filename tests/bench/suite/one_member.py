"""The sections that run one member without TLS: saturation, million and large-objects."""
import itertools
import json
import os
import time
from collections.abc import Iterator

from harness import BIN, SOURCE

from . import machine
from .results import Run
from .servers import LARGE_QUOTA, Lab, Program

OPERATIONS = {"put": "put", "get": "get-lin", "watch": "watch"}  # The values are the names that truss_bench uses.
CLIENTS = 64
RENEWAL_SECONDS = 10  # A Kubernetes node renews its Lease at this interval.


def saturate(program: Program, operation: str, seconds: float) -> Run:
    with Lab() as lab:
        machine.run(BIN / "truss_bench", "run", "--member" if program.is_truss else "--etcd", program.path, "--ops", operation,
                    "--clients", CLIENTS, "--pairs", 1, "--seconds", seconds, "--most-foreign", os.cpu_count(),
                    "--folder", lab.dir, "--out", lab.dir / "report.json")
        sample, = json.loads((lab.dir / "report.json").read_text())["report"]["samples"]
    return {"failed": sample["errors"]} | {name: sample[name] for name in ("ops_per_second", "server_cpu_us", "p50_ms", "p99_ms")}


def saturation(programs: dict[str, Program], rounds: int, seconds: float) -> Iterator[Run]:
    for case, operation in OPERATIONS.items():
        for _ in range(rounds):
            for server, program in programs.items():
                yield {"case": case, "server": server} | saturate(program, operation, seconds)


def million(programs: dict[str, Program], rounds: int, seconds: float, nodes: int, rate: int) -> Iterator[Run]:
    """Measures the rate at which that many nodes really renew their Leases, and then `rate`."""
    options = {"truss": "--member", "before": "--before", "etcd": "--etcd"}
    command = [SOURCE / "tests/bench/million/run", "--no-build", f"--nodes={nodes}", f"--seconds={seconds}",
               *(f"{options[server]}={program.path}" for server, program in programs.items())]
    rates = dict.fromkeys([max(1, nodes // RENEWAL_SECONDS), rate])
    for _, offered in itertools.product(range(rounds), rates):
        for result in map(json.loads, machine.run(*command, f"--rate={offered}").splitlines()):
            load = result["with_churn"]
            yield {"case": f"{offered:,}/s", "server": result["store"], "failed": load["failed"] + result["lost"] + result["gaps"],
                   "cpu_us": load["member_us"][0], "nodes_per_core": result["nodes_per_core"], "fill_seconds": result["fill"]["seconds"],
                   **{name: load[name] for name in ("per_second", "p50_ms", "p99_ms", "anonymous_mb")}}


def measure_large_objects(program: Program, seconds: float, gigabytes: float, compaction_seconds: float) -> Run:
    smallest, largest = 10_000, 20_000
    with Lab() as lab:
        member = lab.member(program, LARGE_QUOTA, "--snapshot-count=10000")
        client = [machine.go_client(), f"-endpoints={member.endpoint}", f"-keys={round(gigabytes * 2e9 / (smallest + largest))}",
                  f"-min-bytes={smallest}", f"-max-bytes={largest}", f"-clients={CLIENTS}"]
        start = time.monotonic()
        machine.run(*client, "fill")
        run = {"fill_mb_per_s": gigabytes * 1000 / (time.monotonic() - start), "db_gb": member.db.stat().st_size / 1e9}
        os.sync()
        result = json.loads(machine.run(*client, f"-duration={seconds}s", f"-compaction-limit={compaction_seconds}s", "compaction"))
        run["anonymous_mb"] = member.anonymous_mb()
    normal, compacting = result["normal"], result["compacting"]
    run |= {f"{phase}_{name}": result[phase][name] for phase in ("normal", "compacting") for name in ("puts_per_s", "p99_ms", "seconds")}
    return run | {"compaction_finished": int(result["finished"]), "failed": normal["failed"] + compacting["failed"],
                  "throughput_change_percent": 100 * (compacting["puts_per_s"] / normal["puts_per_s"] - 1)}


def large_objects(programs: dict[str, Program], rounds: int, seconds: float, gigabytes: float, compaction_seconds: float) -> Iterator[Run]:
    for _ in range(rounds):
        for server, program in programs.items():
            yield {"case": "large-objects", "server": server} | measure_large_objects(program, seconds, gigabytes, compaction_seconds)
