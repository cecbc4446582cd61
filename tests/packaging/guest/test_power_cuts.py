"""Cuts the power of a single member under write load. TRUSS_ROUNDS is the number of cuts on all file systems together.

The member has no peer to repair it. After each cut, it must start unaided and have every write that it ever acknowledged.
"""
import collections
import contextlib
import os
import random
import re
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from guest.ledger import Ledger, LostWrites
from guest.machine import TIMEOUT, Guest, package
from guest.volatile_disk import VolatileDisk
from harness import run, wait_for

pytestmark = pytest.mark.long
CUTS = int(os.environ.get("TRUSS_ROUNDS", 100))
SEED = int(os.environ.get("TRUSS_SEED", time.time()))
WRITERS = 4
# A rollover takes the longest to reach, so it gets half as many cuts as the other moments.
MOMENTS = ["writes", "rollover", "compaction", "defragmentation", "start", "writes", "compaction", "defragmentation", "start"]

# The volumes are small, because a WAL segment takes at most an eighth of its volume. Only XFS gets 512-byte sectors, because the
# checksummed superblocks of ext4 and btrfs span several such sectors. On 200 MB, btrfs runs out of space under this load.
Volume = collections.namedtuple("Volume", "megabytes sector options")
VOLUMES = {"ext4": Volume(128, 4096, ["-b", "4096", "-E", "lazy_itable_init=0"]), "xfs": Volume(300, 512, []),
           "btrfs": Volume(600, 4096, ["-m", "single"])}


def begins_segment(data):
    """Recognizes the CRC record at the start of a WAL segment."""
    return data[1:7] == bytes(6) and data[8:11] == b"\x08\x04\x10"


class Machine:
    """A guest that runs the packaged member on a volatile disk."""

    def __init__(self, lab, file_system):
        self.lab, self.file_system, self.volume = lab, file_system, VOLUMES[file_system]
        self.ledger, self.random, self.lost_sectors = Ledger(), random.Random(f"{SEED} {file_system}"), 0
        self.image = lab.write("volume.img", b"")
        os.truncate(self.image, self.volume.megabytes << 20)
        run(f"mkfs.{file_system}", "-q", *self.volume.options, self.image)
        for name in "member", "tools":
            run("dpkg-deb", "-x", package(name), lab.dir)
        self.guest = Guest(lab, (lab.dir / "usr/bin").iterdir(), megabytes=384)
        disk = VolatileDisk(lab, self.image, self.volume.sector)
        self.guest.boot(*disk.device).shell(f"modprobe {file_system}; member --version; socat -V")
        self.guest.suspend()  # The volume has not been mounted, so the saved memory holds none of its data.
        disk.lose_cache(self.random, survival=1)

    @contextlib.contextmanager
    def powered(self, options="defaults", survival=None):
        self.disk = VolatileDisk(self.lab, self.image, self.volume.sector)
        self.guest.resume(*self.disk.device)
        self.guest.shell(f"mount -t {self.file_system} -o {options} /dev/vdc /mnt")
        with self.ledger.connect(self.guest.data_port), ThreadPoolExecutor(WRITERS + 1) as self.clients:
            try:
                yield
            finally:
                self.guest.qemu.kill()
        self.lost_sectors += self.disk.lose_cache(self.random, self.random.choice([0, 0.5, 0.9]) if survival is None else survival)

    def launch(self):
        self.guest.shell("member --data-dir /mnt/data --snapshot-count 50 --max-wals 2 --log-level error >/dev/console 2>&1 & echo $! >/run/pid")

    def start_and_verify(self):
        self.launch()
        self.guest.shell("""until : 2>/dev/null </dev/tcp/127.0.0.1/2379; do kill -0 "$(</run/pid)"; sleep 0.5; done
            socat -b 65536 "$(echo /dev/vport*p2)",ignoreeof TCP:127.0.0.1:2379,nodelay >/dev/console 2>&1 &""")
        self.ledger.verify()
        # Like etcd, the member keeps a copy of each segment whose end was torn. These copies would fill the volume after some cuts.
        print(self.guest.shell("rm -f /mnt/data/member/wal/*.wal.broken; df -m /mnt").splitlines()[-1])

    def cut_during(self, moment):
        with self.powered():
            if moment == "start":
                self.disk.fail_after(self.random.randrange(12))
                self.launch()
                clients = []
            else:
                self.start_and_verify()
                clients = [self.clients.submit(self._write_until_cut) for _ in range(WRITERS)] + [self.clients.submit(self._maintain, moment)]
            # A client ends before the cut only if a request has failed, and result() then raises that error.
            wait_for(lambda: self.disk.failed.is_set() or any(client.done() and client.result() for client in clients), "the power cut", TIMEOUT)
            time.sleep(0.3)  # A member that responds before its sync has finished gets the time to do so.

    def _write_until_cut(self):
        while not self.disk.failed.is_set():
            self.ledger.write()

    def _maintain(self, moment):
        """Schedules the cut, and keeps the database small until then."""
        self._write(self.random.randint(2, 8))
        if moment == "writes":
            self.disk.fail_after(self.random.randrange(30))
        elif moment == "rollover":
            self.disk.fail_after(self.random.randrange(12), starting_with=begins_segment)
            while True:
                self._compact(after_writes=15)
        elif moment == "compaction":
            self._interrupt(self._compact)
        else:
            self._compact()
            self._interrupt(self.ledger.defragment)

    def _interrupt(self, operation):
        """Counts the disk requests of one complete run, so that the cut can hit any part of the next run."""
        before = self.disk.requests
        operation()
        self.disk.fail_after(self.random.randint(0, self.disk.requests - before))
        while True:
            operation()

    def _compact(self, after_writes=1):
        self._write(after_writes)
        self.ledger.compact()

    def _write(self, count):
        for _ in range(count):
            self.ledger.write()


@pytest.mark.parametrize("file_system", VOLUMES)
def test_no_acknowledged_write_is_lost(lab, capsys, file_system):
    cuts = max(len(range(list(VOLUMES).index(file_system), CUTS, len(VOLUMES))), len(set(MOMENTS)))
    machine = Machine(lab, file_system)
    ledger, moments = machine.ledger, (MOMENTS * cuts)[:cuts]
    for number, moment in enumerate(moments[:1] + machine.random.sample(moments[1:], cuts - 1), 1):
        print(f"TRUSS_SEED={SEED}: cut {number} during {moment}, after {len(ledger.acknowledged)} writes")
        machine.cut_during(moment)
    with machine.powered():
        machine.start_and_verify()
        ledger.write()
        machine.guest.shell('kill "$(</run/pid)"; while [ -e "/proc/$(</run/pid)/exe" ]; do sleep 0.5; done')
        machine.guest.shell("walctl fsck /mnt/data; truss-boltctl check /mnt/data")
        rollovers = int(max(re.findall(r"^(\w+)-\w+\.wal$", machine.guest.shell("ls /mnt/data/member/wal"), re.MULTILINE)), 16)
    with capsys.disabled():
        print(f"\n{file_system}: {cuts} cuts lost {machine.lost_sectors} unflushed sectors and none of {len(ledger.acknowledged)} writes; "
              f"{rollovers} WAL rollovers, {ledger.compactions} compactions and {ledger.defragmentations} defragmentations finished")
    assert rollovers and ledger.compactions and ledger.defragmentations


def test_a_file_system_without_barriers_loses_writes(lab):
    """This control shows that the disk loses what is not flushed, and that the ledger notices."""
    machine = Machine(lab, "ext4")
    for options in "barrier=1", "barrier=0":
        with machine.powered(options, survival=0):
            machine.start_and_verify()
            for _ in range(20):
                machine.ledger.write()
    with machine.powered(), pytest.raises(LostWrites, match="20 of 40 writes are lost"):
        machine.start_and_verify()
