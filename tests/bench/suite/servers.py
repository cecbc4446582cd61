"""Starts servers with tests/harness, but without the settings that the harness adds for tests.

Truss and etcd both run with their production defaults, except for the log level and a quota that the benchmarks do not reach.
"""
import dataclasses
import os
import signal
import sys
import time

import harness
from harness.member import CLIENT_THREADS

from . import machine

FLAGS = ("--log-level=warn", f"--quota-backend-bytes={8 << 30}")
# The harness limits Go programs to one thread and turns on etcd's self-checks. Both would slow etcd down.
GO_DEFAULTS = {"GOMAXPROCS": None, "ETCD_VERIFY": None}
TIMEOUT = 900  # A server may have to read or receive many gigabytes.


@dataclasses.dataclass(frozen=True)
class Program(harness.Kind):
    """A server program at a given path. `name` is "truss" or "etcd"."""

    path: str = ""

    @property
    def program(self):
        return self.path


class Server(harness.Member):
    """A member with production defaults. A `with` block starts and stops it."""

    def __init__(self, lab, kind, flags, **options):
        super().__init__(lab, kind, [*FLAGS, *flags], env=GO_DEFAULTS, **options)
        machine.servers.append(self)

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        self.stop()

    def command_line(self, *flags):
        words = super().command_line(*flags)
        words.remove("--bcrypt-cost=4")
        if self.kind.is_truss:
            words.remove(f"--client-threads={CLIENT_THREADS}")
        return words

    def serves(self):
        """Whether /health reports that the server is healthy. Startup times are measured up to this point."""
        try:
            return '"health":"true"' in self.http("/health", timeout=10).text
        except harness.NoResponse:
            return False

    def wait_serving(self, timeout=TIMEOUT):
        return super().wait_serving(timeout)

    def timed_start(self):
        """Starts the server and returns the seconds until it is healthy. wait_for() polls too rarely for this measurement."""
        start = time.monotonic()
        self.launch()
        while self.running and not self.serves() and time.monotonic() - start < TIMEOUT:
            time.sleep(0.005)
        seconds = time.monotonic() - start
        self.wait_serving(timeout=0)
        return seconds

    def ctl(self, *words):
        return super().ctl("--command-timeout=300s", *words, env=GO_DEFAULTS, timeout=TIMEOUT)

    def anonymous_mib(self):
        return self.memory("RssAnon") / 2**20


class Lab(harness.Lab):
    """Keeps all data below `parent`, $TMPDIR or /var/tmp, and never moves it to /dev/shm. SIGTERM also triggers the cleanup."""

    def __init__(self, parent=None):
        super().__init__(parent or os.environ.get("TMPDIR", "/var/tmp"))
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))

    def member(self, kind, *flags, start=True, server_class=Server, **options):
        self.processes.append(server := server_class(self, kind, flags, **options))
        return server.start() if start else server

    def cluster(self, *kinds, flags=(), **options):
        """Starts a cluster without the short election timeout and the small snapshot count that tests use."""
        cluster = harness.Cluster(self, (), **options)
        cluster.flags = list(flags)
        for kind in kinds:
            cluster.place(kind)
        return cluster.start()

    def server(self, name, data=None):
        """Returns a server that has not been started: etcd 3.4 if `name` is "etcd", and otherwise Truss at the same compatibility level."""
        kind, flags = (harness.ETCD, ()) if name == "etcd" else (harness.TRUSS, ["--compat=3.4"])
        return self.member(kind, *flags, name="bench", data=data, start=False)
