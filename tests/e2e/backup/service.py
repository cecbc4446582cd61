"""Supervises an archiver as systemd does with the shipped unit."""
import re
import socket
import time

from harness import SOURCE

UNIT = SOURCE / "packaging/truss-archive.service"


def unit_seconds(setting):
    return int(re.search(rf"^{setting}=(\d+)s$", UNIT.read_text(), re.MULTILINE)[1])


class Watchdog:
    """Receives the notifications of a program that is started with `env`. The unit's watchdog period is divided by `speedup`."""

    def __init__(self, lab, speedup):
        self.socket, path = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM), lab.unique_path("notify")
        lab.defer(self.socket.close)
        self.socket.bind(str(path))
        self.socket.settimeout(120)
        self.env = {"NOTIFY_SOCKET": path, "WATCHDOG_USEC": unit_seconds("WatchdogSec") * 1_000_000 // speedup}

    def receive(self):
        return self.socket.recv(4096).decode()

    def is_fed_after(self, seconds):
        """Returns whether keep-alive messages still arrive after that time. The socket's short queue holds earlier ones."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.receive()
        self.socket.setblocking(False)
        try:
            while self.receive():
                pass
        except BlockingIOError:
            self.socket.settimeout(120)
        return "WATCHDOG=1" in [self.receive() for _ in range(3)]
