"""The survey's data sets, and the servers that hold them."""
import dataclasses
import json
import shutil
import signal
import socket
import subprocess
import urllib.request

from .meter import Meter, settle, shell, start, wait_for

_taken_ports = set()


@dataclasses.dataclass(frozen=True)
class Data:
    shape: str
    megabytes: int  # The approximate size of the database.
    seed: int
    keys: int
    value_bytes: int = 100
    versions: int = 1
    padding: int = 0  # The bytes by which each key is longer than 32.

    @property
    def name(self):
        return f"{self.shape}-{self.megabytes}MB"

    @property
    def one_key(self):
        return f"/registry/pods/ns-01/{'x' * self.padding}pod-0000001"


SHAPES = {
    "keys": lambda mb: {"keys": mb * 5000},
    "objects": lambda mb: {"keys": mb * 55, "value_bytes": 5000, "versions": 3},
    "long-keys": lambda mb: {"keys": mb * 1300, "padding": 500},
    "versions": lambda mb: {"keys": 1000, "versions": mb * 5},
    "large-values": lambda mb: {"keys": mb * 10, "value_bytes": 100_000},
}


def data_set(shape, megabytes, seed):
    return Data(shape, megabytes, seed, **SHAPES[shape](megabytes))


def load(operation, data, url, processes=(), flags=""):
    """Runs one operation of ./load, and returns the cost of one call to `processes`, with the client's median latency."""
    command = (f"load -endpoint {url} -keys {data.keys} -size {data.value_bytes} -versions {data.versions} -padding {data.padding} "
               f"-seed {data.seed} {flags}")
    process = start([*command.split(), operation], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    process.stdout.readline()
    settle(processes)
    meter = Meter(*processes)
    process.stdin.write("\n")
    process.stdin.close()
    timing = process.stdout.readline().split()
    cost = meter.stop(process.stdout.read())
    if process.wait():
        raise RuntimeError(f"{operation}: the client failed")
    return dataclasses.replace(cost, cpu=cost.cpu / int(timing[0]), wall=float(timing[1]))


def address():
    while True:
        with socket.create_server(("127.0.0.1", 0)) as probe:
            port = probe.getsockname()[1]
        if port not in _taken_ports:
            _taken_ports.add(port)
            return f"127.0.0.1:{port}"


def call(url, path, **body):
    with urllib.request.urlopen(f"{url}/v3/{path}", json.dumps(body).encode(), timeout=60) as response:
        return json.load(response)


class Server:
    """One member. `side` is "peer" for etcd, or "truss" or "before", whose programs are in the directory of that name."""

    def __init__(self, side, name, flags=""):
        self.side, self.name, self.flags = side, name, flags
        self.url, self.peer, self.secure = "http://" + address(), "http://" + address(), "https://" + address()
        self.cluster = f"{name}={self.peer}"
        shutil.rmtree(name, ignore_errors=True)

    @property
    def program(self):
        return "etcd" if self.side == "peer" else f"{self.side}/member"

    def identity(self):
        return f"--name {self.name} --data-dir {self.name} --initial-cluster {self.cluster} --initial-advertise-peer-urls {self.peer}"

    def restore(self):
        tool = "etcdutl snapshot restore" if self.side == "peer" else f"{self.side}/snapctl restore --keep-revisions"
        shell(f"{tool} old.snap {self.identity()}")

    def launch(self):
        urls = f"{self.url},{self.secure}" if "--cert-file" in self.flags else self.url
        self.process = start(f"{self.program} {'' if self.side == 'peer' else '--compat 3.7'} {self.identity()} {self.flags} "
                             f"--listen-peer-urls {self.peer} --listen-client-urls {urls} --advertise-client-urls {self.url} "
                             f"--quota-backend-bytes {8 << 30}", stderr=subprocess.DEVNULL)
        return self

    def revision(self, **options):
        return int(wait_for(lambda: call(self.url, "kv/range", key="AA==", **options))["header"]["revision"])

    def time_start(self):
        meter = Meter(new=self.launch().process)
        return meter.stop(self.revision())

    def stop(self, how=signal.SIGKILL):
        self.process.send_signal(how)
        self.process.wait()
