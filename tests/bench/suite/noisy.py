"""The section that measures what noisy clients do to an ordinary one."""
import contextlib
import itertools
import json
import subprocess
from collections.abc import Iterator

from harness import Cluster

from . import machine, production
from .results import Run
from .servers import Lab, Program

NOISES = ["none", "lists", "sorted-reads", "reads-in-writes", "large-puts", "many-puts", "watch-replays", "many-watchers", "reconnects",
          "lease-storm"]


def leader_changes(cluster: Cluster) -> float:
    return max(member.metrics()["etcd_server_leader_changes_seen_total"] for member in cluster)


def measure(program: Program, noise: str, seconds: float) -> Run:
    with Lab() as lab, contextlib.ExitStack() as clients:
        lab.kubeadm_tls.issue("noisy")
        cluster = production.start_cluster(lab, program)
        leader = cluster.leader()
        client = [str(machine.go_client()), f"-pki={lab.kubeadm_tls.dir}", f"-duration={seconds}s"]

        def start(*words: str) -> subprocess.Popen[str]:
            return clients.enter_context(subprocess.Popen(words, stdout=subprocess.PIPE, text=True))

        machine.run(*client, f"-endpoints={leader.endpoint}", "store")
        changes = leader_changes(cluster)
        ordinary = start(*client, f"-endpoints={leader.endpoint}", "ordinary")
        ordinary.stdout.readline()
        # A noisy client gets the lowest CPU priority, because in production it has a machine of its own.
        noisy = ["nice", "-n", "19", *client, f"-endpoints={leader.endpoint}", "-identity=noisy", f"-noise={noise}", "noisy"]
        rate = 0 if noise == "none" else json.load(start(*noisy).stdout)["noisy_per_s"]
        seen = json.load(ordinary.stdout)
        return {"p99_ms": max(seen[f"{kind}_p99_ms"] for kind in ("put", "get", "event")), "noisy_per_s": rate,
                "failed": int(seen["failed"] + seen["events_missing"] + seen["lease_lost"]),
                "leader_changes": leader_changes(cluster) - changes, "anonymous_mb": sum(member.anonymous_mb() for member in cluster)}


def noisy(programs: dict[str, Program], rounds: int, seconds: float, noises: list[str]) -> Iterator[Run]:
    for noise, _, (server, program) in itertools.product(noises, range(rounds), programs.items()):
        yield {"case": noise, "server": server} | measure(program, noise, seconds)
