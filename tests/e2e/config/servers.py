"""Starts Truss or etcd with a command line, variables and a config file that the test controls completely."""
import dataclasses
import re

import pytest

from harness import TIMEOUT, etcd, http, truss, wait_for
from harness.commands import GO_ENV

CONFIG = """name: s1
data-dir: {dir}/data
listen-client-urls: {client}
advertise-client-urls: {client}
listen-peer-urls: {peer}
initial-advertise-peer-urls: {peer}
initial-cluster: s1={peer}
"""
FAST_ELECTION = ("--heartbeat-interval=20", "--election-timeout=200")


def on_truss_and_etcd(*releases, level="3.6"):
    """Runs a test with Truss as its `kind`. The long run also uses these releases of etcd, to confirm that the expectation is etcd's."""
    return pytest.mark.parametrize("kind", [truss(level), *(pytest.param(etcd(each), marks=pytest.mark.long) for each in releases)], ids=str)


ON_NEWER_RELEASES = on_truss_and_etcd("3.6", "3.7")


@dataclasses.dataclass
class Case:
    """One configuration. In its texts, {client} and {peer} stand for URLs, {client_port} and {peer_port} for ports, and {dir} for a directory."""

    name: str = ""
    flags: list = ()
    variables: dict = dataclasses.field(default_factory=dict)
    config: str | None = None  # This text of a config file replaces the flags that set the name, the ports and the directory.


class Server:
    def __init__(self, lab, kind, case):
        self.dir, self.port, peer_port = lab.unique_path(kind.name), lab.port(), lab.port()
        self.dir.mkdir(0o700)
        self.url = f"http://127.0.0.1:{self.port}"
        values = {"client": self.url, "peer": f"http://127.0.0.1:{peer_port}", "dir": self.dir, "client_port": self.port, "peer_port": peer_port}

        def fill(text):
            return re.sub(r"\{(\w+)\}", lambda match: str(values.get(match[1], match[0])), text)
        env = GO_ENV | {name: fill(value) for name, value in case.variables.items()}
        if case.config is None:
            words = [f"--compat={kind.release}"] * kind.is_truss + ["--" + line.replace(": ", "=") for line in CONFIG.splitlines()]
        else:
            words = ["--config-file", str(lab.write(self.dir / "etcd.yml", fill(case.config)))]
            env |= {"ETCD_COMPAT": ""} if kind.is_truss else {}
        self.process = lab.spawn(kind.program, *map(fill, [*words, *case.flags]), env=env, cwd=self.dir)

    def serves(self, timeout=TIMEOUT):
        """Waits until the server is healthy or has exited, and returns whether it is healthy."""
        wait_for(lambda: not self.process.running or '"true"' in http(self.url + "/health", timeout=2).text, "the server to start", timeout)
        return self.process.running
