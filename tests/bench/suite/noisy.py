"""The section that measures what noisy clients do to an ordinary one."""
import contextlib
import json
import subprocess
from collections.abc import Iterator
from typing import NamedTuple

from harness import Cluster

from . import machine, production
from .results import Run
from .servers import Lab, Program

NOISES = ["none", "lists", "sorted-reads", "reads-in-writes", "large-puts", "many-puts", "watch-replays", "many-watchers", "reconnects",
          "lease-storm"]


class Setup(NamedTuple):
    identities: list[str]  # One certificate name for each noisy client. The ordinary client's is "client".
    on_follower: bool = False


SETUPS = {"On the leader": Setup(["noisy"]), "On a follower": Setup(["noisy"], on_follower=True), "Same certificate": Setup(["client"]),
          "Five clients": Setup([f"noisy-{number}" for number in range(5)])}
BASIC_SETUP = next(iter(SETUPS))


def leader_changes(cluster: Cluster) -> float:
    return max(member.metrics()["etcd_server_leader_changes_seen_total"] for member in cluster)


def measure(program: Program, noise: str, setup: Setup, seconds: float) -> Run:
    with Lab() as lab, contextlib.ExitStack() as clients:
        for identity in set(setup.identities) - {"client"}:
            lab.kubeadm_tls.issue(identity)
        cluster = production.start_cluster(lab, program)
        leader = cluster.leader()
        target = cluster.followers()[0] if setup.on_follower else leader
        client = [str(machine.go_client()), f"-pki={lab.kubeadm_tls.dir}", f"-duration={seconds}s"]

        def start(*words: str) -> subprocess.Popen[str]:
            return clients.enter_context(subprocess.Popen(words, stdout=subprocess.PIPE, text=True))

        machine.run(*client, f"-endpoints={leader.endpoint}", "store")
        changes = leader_changes(cluster)
        ordinary = start(*client, f"-endpoints={leader.endpoint}", "ordinary")
        ordinary.stdout.readline()
        # A noisy client gets the lowest CPU priority, because in production it has a machine of its own.
        noisy = [start("nice", "-n", "19", *client, f"-endpoints={target.endpoint}", f"-identity={identity}", f"-noise={noise}", "noisy")
                 for identity in setup.identities if noise != "none"]
        rate = sum(json.load(process.stdout)["noisy_per_s"] for process in noisy)
        seen = json.load(ordinary.stdout)
        return {"p99_ms": max(seen[f"{kind}_p99_ms"] for kind in ("put", "get", "event")), "noisy_per_s": rate,
                "failed": int(seen["failed"] + seen["events_missing"] + seen["lease_lost"]),
                "leader_changes": leader_changes(cluster) - changes, "anonymous_mb": sum(member.anonymous_mb() for member in cluster)}


def noisy(programs: dict[str, Program], seconds: float, noises: list[str]) -> Iterator[Run]:
    """Measures the other servers, and the calm cluster, only in the basic setup."""
    for noise in noises:
        for server, program in programs.items():
            for name in SETUPS if server == "truss" and noise != "none" else [BASIC_SETUP]:
                yield {"case": noise, "setup": name, "server": server} | measure(program, noise, SETUPS[name], seconds)
