"""Hands out loopback ports that no other test uses, even while the server that owns them is stopped."""
import fcntl
import os
import random
import socket
from pathlib import Path

# Ports 10000 to 20999 are below the kernel's ephemeral range, and below those of tool::free_port().
BLOCKS, BLOCK_SIZE = range(100, 210), 100
UID = os.getuid()  # Read before a test enters a user namespace, where every user is root.


def is_listening(port, host="127.0.0.1"):
    with socket.socket() as probe:
        return probe.connect_ex((host, port)) == 0


class Ports:
    """Reserves blocks of ports with file locks, until close()."""

    def __init__(self):
        self._locks, self._unused = [], []

    def take(self):
        while True:
            if not self._unused:
                self._reserve_block()
            if not is_listening(port := self._unused.pop()):
                return port

    def close(self):
        while self._locks:
            self._locks.pop().close()

    def _reserve_block(self):
        directory = Path(f"/tmp/truss-ports-{UID}")
        directory.mkdir(exist_ok=True)
        for block in random.SystemRandom().sample(BLOCKS, len(BLOCKS)):
            lock = open(directory / str(block), "w")
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                lock.close()
                continue
            self._locks.append(lock)
            self._unused = list(range(block * BLOCK_SIZE, (block + 1) * BLOCK_SIZE))
            return
        raise RuntimeError("other tests have reserved all ports from 10000 to 20999")
