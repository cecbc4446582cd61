"""The section disk, which counts what block devices receive. /proc/PID/io overcounts rewritten pages and omits the journal."""
import time
from collections.abc import Iterator
from pathlib import Path

from harness import namespaces
from harness.limited_disk import loop_device

from . import machine, production
from .production import LOADS, Load
from .results import Run
from .servers import Lab, Program

IMAGE_BYTES = 16 << 30  # The image is sparse.


class LoopDisk:
    """A loop device with a journalled ext4, which is mounted at `path`."""

    def __init__(self, lab: Lab, path: Path, sector_bytes: int) -> None:
        self.path, image = path, lab.unique_path("disk", ".image")
        path.mkdir(parents=True)
        machine.run("truncate", f"--size={IMAGE_BYTES}", image)
        # Lazy initialization would write to the device during the measurement.
        machine.run("mkfs.ext4", "-q", "-b", 4096, "-O", "has_journal", "-E", "lazy_itable_init=0,lazy_journal_init=0", image)
        with loop_device(image, f"--sector-size={sector_bytes}") as device:
            namespaces.configure(["mount", device, path], "cannot mount a loop device")
        lab.defer(namespaces.configure, ["umount", "--lazy", path])
        self.statistics = Path("/sys/class/block", device.name, "stat")

    def counters(self) -> dict[str, float]:
        """Syncs the file system, so that postponed writes count too."""
        machine.run("sync", "--file-system", self.path)
        fields = [int(field) for field in self.statistics.read_text().split()]
        return {"device_kb": fields[6] * 512 / 1000, "flushes": fields[15]}


def measure(program: Program, load: Load, seconds: float, sector_bytes: int) -> Run:
    with Lab() as lab:
        disks = [LoopDisk(lab, lab.unique_path("mount"), sector_bytes) for _ in range(3)]
        cluster = production.start_cluster(lab, program, data_parents=[disk.path for disk in disks])
        client = production.prepare_client(lab, cluster, load)
        before = [disk.counters() for disk in disks]
        with production.steady(client, seconds) as finish:
            run = finish()
        machine.run(*client, "flush")  # The bytes of a commit that the server has postponed also count.
        time.sleep(0.2)
        after = [disk.counters() for disk in disks]
    totals = {f"{name}_per_s": sum(end[name] - start[name] for start, end in zip(before, after, strict=True)) / seconds for name in before[0]}
    return {name: run[name] for name in ("failed", "write_p50_ms")} | totals


def disk(programs: dict[str, Program], rounds: int, seconds: float, loads: list[str], sector_bytes: int) -> Iterator[Run]:
    machine.go_client()  # Its build may need the network, which the namespaces lack.
    namespaces.enter()
    for name in loads:
        yield from production.compare(name, LOADS[name], programs, rounds, lambda program, load: measure(program, load, seconds, sector_bytes))
