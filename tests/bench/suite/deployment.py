"""A cluster and its clients on hosts with distance between them, with cloud disks and with container limits."""
from collections.abc import Sequence
from typing import Any, NamedTuple

import harness
from harness.containers import container
from harness.distant_network import DistantNetwork
from harness.faults import SmallDisk
from harness.limited_disk import LimitedDisk

from . import machine
from .servers import GO_DEFAULTS, Lab, Program, Server

# The hosts. Member number N runs on host N, and this process runs on NEAR.
VOTERS, FAR, NEAR = (0, 1, 2), 3, 4
TIMEOUT = 90


class DiskLimits(NamedTuple):
    iops: int
    megabytes_per_second: int
    latency_ms: float


class Client:
    """A running program of tests/bench/client."""

    def __init__(self, process: harness.Process) -> None:
        self.process = process

    def wait(self) -> dict[str, float]:
        """Waits for the client to end, and returns its figures."""
        assert self.process.wait(TIMEOUT) == 0, f"the client failed: {self.process.last_line}"
        return next(iter(self.process.records), {})


class Deployment:
    """Set the links of `network` first, and then call start(). This process must have entered its own namespaces."""

    def __init__(self, lab: Lab, program: Program, client_program: str) -> None:
        self.lab, self.program, self.client_program = lab, program, client_program
        self.network = DistantNetwork(lab, NEAR)
        self.cluster = harness.Cluster(lab, ())
        self.cluster.flags = ["--snapshot-count=10000"]
        self.disks: dict[int, LimitedDisk] = {}
        self._memory = SmallDisk(lab, lab.unique_path("memory"), 8000).path
        self._clients: list[Client] = []
        self._first_term = 0

    def start(self, size: int = 3, disks: Sequence[int] = (), **container_limits: int) -> None:
        """Starts the members, with member 0 as the leader. The hosts in `disks` get a LimitedDisk, and the others a RAM disk."""
        self.disks = {host: LimitedDisk(self.lab, self.lab.unique_path("disk")) for host in disks}
        for host in range(size):
            self.cluster.options = self._host_options(host)
            member = self._configure(self.cluster.place(self.program), host)
            if container_limits:
                member.wrapper += container(self.lab, member.name, **container_limits)
        for member in self.cluster.launch():
            member.wait_serving(TIMEOUT)
        self.cluster.make_leader(self.cluster[0])
        self._first_term = self._term()

    def add_learner(self) -> Server:
        """Returns a new member on the next host, ready for launch()."""
        host = len(self.cluster)
        self.cluster.options = self._host_options(host)
        return self._configure(self.cluster.add(self.program, learner=True), host)

    def limit_disks(self, limits: DiskLimits) -> None:
        for disk in self.disks.values():
            disk.limit(*limits)

    def client(self, task: str, to: Sequence[int] = (0,), on: int | None = None, size: int = 1000, **flags: Any) -> Client:
        """Starts a client of the members `to`. It runs on the host `on`, or else beside its only member, or else near all members."""
        host = on if on is not None else to[0] if len(to) == 1 else NEAR
        defaults = {"endpoints": ",".join(self.cluster[number].endpoint for number in to), "prefix": "/data/", "keys": 1000, "clients": 1,
                    "min_bytes": size, "max_bytes": size}
        words = [f"-{name.replace('_', '-')}={value}" for name, value in (defaults | flags).items()]
        process = self.lab.spawn(*self._wrapper(host), self.client_program, *words, task, env=GO_DEFAULTS)
        self._clients.append(Client(process))
        return self._clients[-1]

    def send(self, operation: str, **options: Any) -> Client:
        """Starts a client that repeats an operation of client/requests.go."""
        return self.client("requests", operation=operation, **options)

    def fill(self, keys: int, size: int, **options: Any) -> None:
        self.client("fill", keys=keys, size=size, **{"batch": min(50, 1_000_000 // size), "clients": 2} | options).wait()

    def compact(self) -> None:
        self.cluster[0].call("kv/compaction", revision=self.cluster[0].revision(), physical=True)

    def totals(self) -> dict[str, int]:
        """Waits for all clients. Returns their failed requests and lost leases, and the elections since the start."""
        failing = [client for client in self._clients if client.wait().get("failed")]
        for client in failing:
            machine.say(f"a client of {self.program.name} had failures: {client.process.log.splitlines()[0]}")
        elections = self._term() - self._first_term if len(self.cluster) > 1 else 0  # A single member elects itself at every start.
        return {"failed": sum(int(client.wait()["failed"]) for client in failing), "elections": elections}

    def _wrapper(self, host: int) -> list[str]:
        """The processes that simulate the network and the disks get the CPU first."""
        return [*self.network.wrapper(host), "nice", "-n", "3"]

    def _host_options(self, host: int) -> dict[str, Any]:
        return {"host": self.network.address(host), "wrapper": self._wrapper(host)}

    def _configure(self, member: Server, host: int) -> Server:
        """As with kubeadm, the member also listens on 127.0.0.1, but does not advertise that address."""
        member.data = (self.disks[host].path if host in self.disks else self._memory) / member.name
        member.flags.append(f"--listen-client-urls={member.client_url},http://127.0.0.1:{member.client_port}")
        return member

    def _term(self) -> int:
        return max(harness.wait_for(member.status, f"the status of {member}", TIMEOUT)[2] for member in self.cluster.running)
