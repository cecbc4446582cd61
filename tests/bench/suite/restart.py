"""The section restart: the time until one member serves a linearizable read, with the same keys and values in every server."""
import itertools
import os
import signal
import time
from collections.abc import Iterator
from pathlib import Path

from . import machine
from .results import Run
from .servers import LARGE_QUOTA, TIMEOUT, Lab, Program, Server

OBJECT_BYTES, SMALL_VALUE_BYTES = 15_000, 100
SNAPSHOT_COUNT = 10_000
RECENT_WRITES = 1000  # These precede each stop but the first.
SETTLE_SECONDS = 2
SIGNALS = {"kill -9": signal.SIGKILL, "SIGTERM": signal.SIGTERM}
AFTER_LOAD = "kill -9 after the load, evicted"


def set_page_cache(directory: Path, cached: bool) -> None:
    """Reads all files into the page cache, or evicts them from it."""
    for path in filter(Path.is_file, directory.rglob("*")):
        with open(path, "rb", buffering=0) as file:
            os.fsync(file.fileno())  # The kernel evicts only clean pages.
            if cached:
                while file.read(1 << 20):
                    pass
            else:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def megabytes_read(pid: int) -> float:
    """Returns what the process has caused to be read from disk, including page faults and readahead."""
    return int(Path(f"/proc/{pid}/io").read_text().partition("\nread_bytes:")[2].split()[0]) / 1e6


def stop_and_start(member: Server, stop: str, cached: bool, keys: int) -> Run:
    member.send(SIGNALS[stop])
    member.wait(TIMEOUT)
    set_page_cache(member.data, cached)
    run = {"seconds": member.timed_start(), "read_mb": megabytes_read(member.pid)}
    return run | {"db_mb": member.db.stat().st_size / 1e6, "failed": int(member.count() != keys)}


def measure(program: Program, keys: int, value_bytes: int) -> Iterator[Run]:
    """Runs one round. The first stop follows the load without a pause, in which a checkpoint could catch up."""
    with Lab() as lab:
        member = lab.member(program, LARGE_QUOTA, f"--snapshot-count={SNAPSHOT_COUNT}")
        client = [machine.go_client(), f"-endpoints={member.endpoint}", f"-min-bytes={value_bytes}", f"-max-bytes={value_bytes}", "-clients=64"]
        if (batch := min(OBJECT_BYTES // value_bytes, 100)) > 1:
            machine.run(*client, f"-keys={keys}", f"-batch={batch}", "fill")
            machine.run(*client, f"-keys={min(keys, SNAPSHOT_COUNT)}", "fill")  # No start then replays the large transactions.
        else:
            machine.run(*client, f"-keys={keys}", "fill")
        yield {"case": AFTER_LOAD} | stop_and_start(member, "kill -9", False, keys)
        for stop, cache in itertools.product(SIGNALS, ("evicted", "cached")):
            time.sleep(SETTLE_SECONDS)
            machine.run(*client, f"-keys={min(keys, RECENT_WRITES)}", "fill")
            yield {"case": f"{stop}, {cache}"} | stop_and_start(member, stop, cache == "cached", keys)


def restart(programs: dict[str, Program], rounds: int, gigabytes: float, keys: int) -> Iterator[Run]:
    contents = {"Objects": (max(1, round(gigabytes * 1e9 / OBJECT_BYTES)), OBJECT_BYTES), "Small keys": (keys, SMALL_VALUE_BYTES)}
    for name, (count, value_bytes) in contents.items():
        for _, (server, program) in itertools.product(range(rounds), programs.items()):
            for run in measure(program, count, value_bytes):
                yield run | {"case": f"{name}, {run['case']}", "server": server}
