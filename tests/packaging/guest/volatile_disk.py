"""A disk with a volatile write cache, served to QEMU over NBD. Killing QEMU alone would lose nothing, because the host keeps its writes."""
import contextlib
import os
import socket
import struct
import threading

from guest.machine import drive

READ, WRITE, DISCONNECT, FLUSH = range(4)
HAS_FLAGS, SEND_FLUSH = 1, 4
OLD_STYLE_MAGIC, REPLY_MAGIC = 0x00420281861253, 0x67446698
REQUEST = struct.Struct(">6xH8sQI")


class VolatileDisk:
    """Serves an image from one power-on to the next power cut. `sector` is the number of bytes that the disk writes atomically."""

    def __init__(self, lab, image, sector):
        self.failed, self.requests = threading.Event(), 0  # Only writes and flushes count as requests.
        self._file, self._sector = os.open(image, os.O_RDWR), sector
        self._unflushed = []  # Each element has a write's offset, the data before it, and its own data.
        self._plan = None
        path = lab.unique_path("nbd")
        self.device = drive("volume", f"file=nbd:unix:{path},cache=writeback", sector)
        self._listener = socket.create_server(str(path), family=socket.AF_UNIX)
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def fail_after(self, requests, starting_with=lambda data: True):
        """Stops responding after this many more writes and flushes, counted from the first one whose data `starting_with` accepts."""
        self._plan = requests, starting_with

    def lose_cache(self, random, survival):
        """Keeps each unflushed sector with the probability `survival`, and returns the number of lost sectors. QEMU must have exited."""
        self._thread.join()
        for offset, old, _ in reversed(self._unflushed):
            os.pwrite(self._file, old, offset)
        lost = 0
        for offset, _, new in self._unflushed:
            for start in range(0, len(new), self._sector):
                if random.random() < survival:
                    os.pwrite(self._file, new[start:start + self._sector], offset + start)
                else:
                    lost += 1
        os.close(self._file)
        return lost

    def _serve(self):
        with self._listener, self._listener.accept()[0] as qemu, qemu.makefile("rb") as requests, contextlib.suppress(ConnectionError):
            qemu.sendall(struct.pack(">8sQQI124x", b"NBDMAGIC", OLD_STYLE_MAGIC, os.fstat(self._file).st_size, HAS_FLAGS | SEND_FLUSH))
            while len(header := requests.read(REQUEST.size)) == REQUEST.size:
                kind, handle, offset, length = REQUEST.unpack(header)
                if kind == DISCONNECT:
                    return
                data = requests.read(length) if kind == WRITE else b""
                if not self.failed.is_set() and (reply := self._execute(kind, offset, length, data)) is not None:
                    qemu.sendall(struct.pack(">II8s", REPLY_MAGIC, 0, handle) + reply)

    def _execute(self, kind, offset, length, data):
        """Returns the reply's data, or None if the power fails during this request."""
        if kind == READ:
            return os.pread(self._file, length, offset)
        self.requests += 1
        if kind == WRITE:
            self._unflushed.append((offset, os.pread(self._file, length, offset), data))
            os.pwrite(self._file, data, offset)
        if self._plan:
            remaining, counts = self._plan
            if counts(data):
                if remaining == 0:
                    self.failed.set()
                    return None
                self.fail_after(remaining - 1)
        if kind == FLUSH:
            self._unflushed.clear()
        return b""
