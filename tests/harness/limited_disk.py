"""A block device with the limits of a cloud volume. It needs root, for a loop device."""
import contextlib
import ctypes
import errno
import heapq
import math
import multiprocessing
import os
import select
import struct
import time
from pathlib import Path

from . import fuse_disk
from .commands import run
from .namespaces import configure, require
from .programs import Unavailable

VOLUME_BYTES, OPERATION_BYTES, QUEUE_DEPTH = 16 << 30, 256 << 10, 32
BURST_SECONDS = 0.1  # An idle disk saves up this much of its budgets.
READ_AHEAD_SECTORS = 256  # 128 KiB is the smallest usual value.

BIG_WRITES, ASYNC_DIO, MAX_PAGES, OPEN_DIRECT = 1 << 5, 1 << 15, 1 << 22, 1
ATTRIBUTES = struct.pack("<Q8x6Q10I", 3600, 1, VOLUME_BYTES, 0, 0, 0, 0, 0, 0, 0, 0o100600, 1, 0, 0, 0, fuse_disk.PAGE, 0)
FIXED_REPLIES = {"getattr": ATTRIBUTES, "setattr": ATTRIBUTES, "open": struct.pack("<QI4x", 0, OPEN_DIRECT), "release": b"",
                 "init": struct.pack("<4I2H2IH34x", 7, 31, 0, BIG_WRITES | ASYNC_DIO | MAX_PAGES, QUEUE_DEPTH, QUEUE_DEPTH, OPERATION_BYTES, 1,
                                     OPERATION_BYTES // fuse_disk.PAGE)}


@contextlib.contextmanager
def loop_device(image, *options):
    """Yields the path of a new loop device. If the block mounts it, the device lasts until it is unmounted."""
    attached = run("losetup", "--find", "--show", *options, image, code=None)
    if attached.code != 0:
        raise Unavailable(f"no loop devices here: {attached.err.strip()}")
    try:
        yield Path(attached.lines[0])
    finally:
        run("losetup", "--detach", attached.lines[0])


class LimitedDisk:
    """A journalled ext4, mounted at `path`, on a device that has no limits until limit() is called. Its data is in memory.

    Reads and writes share one budget of operations and one of bytes. An operation has at most 256 KiB, and flushes are free.
    """

    def __init__(self, lab, path):
        require()
        self.path, self._state = Path(path), multiprocessing.RawValue(_State, math.inf, math.inf)
        self.path.mkdir(parents=True, exist_ok=True)
        with loop_device(self._serve_image(lab), "--direct-io=on", "--sector-size=4096") as device:
            run("mkfs.ext4", "-q", "-N", 4096, "-E", "nodiscard,lazy_itable_init=1,lazy_journal_init=1", device)
            configure(["mount", "-o", "noinit_itable", device, path], "can't mount in a namespace")
        lab.defer(configure, ["umount", path])
        lab.defer(run, "blockdev", "--setra", run("blockdev", "--getra", device).lines[0], device)  # The setting outlives the device.
        run("blockdev", "--setra", READ_AHEAD_SECTORS, device)
        lab.defer(self._set_limits, math.inf, math.inf, 0)

    @property
    def operations(self):
        return self._state.operations

    @property
    def bytes_read(self):
        return self._state.bytes_read

    def limit(self, iops, megabytes_per_second, latency_ms):
        """Writes back what is in the page cache, and then sets the limits."""
        run("sync", "--file-system", self.path)
        self._set_limits(iops, megabytes_per_second * 1e6, latency_ms / 1000)

    def stall(self, seconds):
        """Completes no new operation for this long. Returns immediately."""
        self._state.stalled_until = time.monotonic() + seconds

    def _set_limits(self, *limits):
        self._state.iops, self._state.bytes_per_second, self._state.latency = limits

    def _serve_image(self, lab):
        image = lab.unique_path("volume", ".image")
        image.touch()
        try:
            device = fuse_disk.mount(image, 0o100600)
        except OSError as error:
            raise Unavailable(f"no FUSE here: {error}") from error
        lab.fork(lambda: _Volume(device, self._state).serve())
        os.close(device)
        lab.defer(configure, ["umount", "--lazy", image])
        return image


class _State(ctypes.Structure):
    """The memory that LimitedDisk shares with the process of its _Volume."""

    _fields_ = [(name, ctypes.c_double) for name in ("iops", "bytes_per_second", "latency", "stalled_until", "operations", "bytes_read")]


class _Volume:
    """The FUSE server of the single file behind the loop device."""

    def __init__(self, device, state):
        self.device, self.state, self.data = device, state, ctypes.CDLL(None).memfd_create(b"volume", 0)
        self.delayed, self.operations_done, self.bytes_done = [], 0, 0
        os.ftruncate(self.data, VOLUME_BYTES)

    def serve(self):
        request = memoryview(bytearray(2 * OPERATION_BYTES))
        while True:
            while self.delayed and self.delayed[0][0] <= time.monotonic():
                fuse_disk.reply(self.device, *heapq.heappop(self.delayed)[1:])
            if not self.delayed or select.select([self.device], [], [], max(0, self.delayed[0][0] - time.monotonic()))[0]:
                try:
                    os.readv(self.device, [request])
                except OSError:  # The file was unmounted.
                    return
                self.handle(request)

    def handle(self, request):
        number, request_id, offset, size = struct.unpack_from("<4xIQ32xQI", request)
        operation = fuse_disk.OPERATIONS.get(number)
        if operation == "read":
            self.state.bytes_read += size
            self.reply_later(request_id, size, os.pread(self.data, size, offset))
        elif operation == "write":
            self.reply_later(request_id, size, struct.pack("<I4x", os.pwrite(self.data, request[80:80 + size], offset)))
        elif operation in FIXED_REPLIES:
            fuse_disk.reply(self.device, request_id, FIXED_REPLIES[operation])
        elif operation != "forget":
            fuse_disk.reply(self.device, request_id, error=errno.ENOSYS)

    def reply_later(self, request_id, size, body):
        now, state = time.monotonic(), self.state
        state.operations += 1
        self.operations_done = max(self.operations_done, now - BURST_SECONDS) + 1 / state.iops
        self.bytes_done = max(self.bytes_done, now - BURST_SECONDS) + size / state.bytes_per_second
        heapq.heappush(self.delayed, (max(now, self.operations_done, self.bytes_done, state.stalled_until) + state.latency, request_id, body))
