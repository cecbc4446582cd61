"""Starts servers with tests/harness, but with production defaults instead of the settings that the harness adds for tests."""
import dataclasses
import functools
import os
import re
import signal
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import harness
from harness.member import CLIENT_THREADS

from . import machine

# The harness limits Go programs to one thread and turns on etcd's self-checks. Both would slow etcd down.
GO_DEFAULTS = {"GOMAXPROCS": None, "ETCD_VERIFY": None}
LARGE_QUOTA = f"--quota-backend-bytes={64 << 30}"
TIMEOUT = 900  # A server may have to read or receive many gigabytes.


@dataclasses.dataclass(frozen=True)
class Program(harness.Kind):
    """A server program at a given path. `name` is "truss" or "etcd"."""

    path: str = ""

    @property
    def program(self) -> str:
        return self.path

    def version(self) -> str:
        """Returns a text such as "Truss 0.4.0 (commit 1234abcd)" or "etcd 3.7.1"."""
        fields = dict(re.findall(r"^(.*?): (.*)", machine.run(self.path, "--version"), re.MULTILINE))
        return f"Truss {fields['Truss Version']} (commit {fields['Truss Commit'][:8]})" if self.is_truss else f"etcd {fields['etcd Version']}"


class Server(harness.Member):
    """A member with production defaults, except for the log level."""

    def __init__(self, lab: "Lab", kind: Program, flags: Sequence[str], **options: Any) -> None:
        super().__init__(lab, kind, ["--log-level=error", *flags], env=GO_DEFAULTS, **options)
        self.metrics_url = f"http://{self.host}:{lab.port()}"

    def command_line(self, *flags: str) -> list[str]:
        test_flags = ("--bcrypt-cost=4", f"--client-threads={CLIENT_THREADS}")
        words = super().command_line(f"--listen-metrics-urls={self.metrics_url}", *flags)
        for flag in test_flags if self.kind.is_truss else test_flags[:1]:
            words.remove(flag)
        return words

    def http(self, path: str, body: Any = None, **options: Any) -> harness.Response:
        """Uses the metrics port where possible, so that monitoring costs the server no TLS handshake."""
        if path in ("/health", "/metrics"):
            return harness.http(self.metrics_url + path, **options)
        return super().http(path, body, **options)

    def serves(self) -> bool:
        """Whether /health reports that the server is healthy. Startup times are measured up to this point."""
        try:
            return '"health":"true"' in self.http("/health", timeout=10).text
        except harness.NoResponse:
            return False

    def wait_serving(self, timeout: float = TIMEOUT) -> "Server":
        return super().wait_serving(timeout)

    def timed_start(self) -> float:
        """Starts the server and returns the seconds until it is healthy. wait_for() polls too rarely for this measurement."""
        start = time.monotonic()
        self.launch()
        while self.running and not self.serves() and time.monotonic() - start < TIMEOUT:
            time.sleep(0.005)
        seconds = time.monotonic() - start
        self.wait_serving(timeout=0)
        return seconds

    def ctl(self, *words: object, **options: Any) -> harness.Result:
        return super().ctl("--command-timeout=300s", *words, env=GO_DEFAULTS, timeout=TIMEOUT, **options)

    def anonymous_mb(self) -> float:
        return self.memory("RssAnon") / 1e6


class KubeadmTls:
    """Mutual TLS on the client and peer ports, with 2048-bit RSA keys as kubeadm creates them. Pass it as tls= to Lab.cluster()."""

    def __init__(self, certificates: harness.Certificates) -> None:
        self.certificates, self.dir, ca = certificates, certificates.dir, certificates["ca"]
        for name in "ca", "member", "client":
            self.issue(name)
        self.client = self.peer = harness.ClientTls(ca, certificates["client"])
        self.flags = [flag for port in ("", "peer-")
                      for flag in (*certificates["member"].flags(port), f"--{port}trusted-ca-file={ca.cert}", f"--{port}client-cert-auth")]

    def issue(self, name: str) -> None:
        ca, own = self.certificates["ca"], self.certificates[name]
        leaf = ["-CA", ca.cert, "-CAkey", ca.key, "-addext", "basicConstraints=CA:FALSE", "-addext", "subjectAltName=IP:127.0.0.1",
                "-addext", "extendedKeyUsage=serverAuth,clientAuth"]
        machine.run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", f"/CN={name}", "-days", 2,
                    "-keyout", own.key, "-out", own.cert, *(leaf if name != "ca" else []))


class Lab(harness.Lab):
    """Keeps all data below $TMPDIR or /var/tmp, and never moves it to /dev/shm. SIGTERM also triggers the cleanup."""

    def __init__(self, sync: bool = True) -> None:
        if sync:
            os.sync()  # The write-back of a build or of the previous run must not delay this run's syncs.
        super().__init__(machine.data_parent())
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))

    def member(self, kind: Program, *flags: str, start: bool = True, **options: Any) -> Server:
        self.processes.append(server := Server(self, kind, flags, **options))
        return server.start() if start else server

    def cluster(self, *kinds: Program, flags: Sequence[str] = (), data_parents: Sequence[Path] = (), **options: Any) -> harness.Cluster:
        """Starts a cluster without the short election timeout and the small snapshot count that tests use."""
        cluster = harness.Cluster(self, (), **options)
        cluster.flags = list(flags)
        for kind in kinds:
            cluster.place(kind)
        for member, parent in zip(cluster, data_parents, strict=False):
            member.data = parent / member.data.name
        return cluster.start()

    @functools.cached_property
    def kubeadm_tls(self) -> KubeadmTls:
        return KubeadmTls(self.certificates)
