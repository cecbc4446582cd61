"""The section failover: the longest gap between acknowledged writes when the leader of three members fails."""
import itertools
import json
import random
import signal
import subprocess
import sys
import time
from collections.abc import Iterator

from . import machine
from .results import Run
from .servers import Lab, Program

# A suspended process keeps its connections open, so the other members notice only its silence, as after the loss of a host.
SIGNALS = {"kill -9": signal.SIGKILL, "SIGSTOP": signal.SIGSTOP}
CLIENT_FLAGS = ("-rate=200", "-timeout=5s", "-duration=30s")
SETTLE_SECONDS = 1
HEARTBEAT_SECONDS = 0.1


def measure(program: Program, fault: signal.Signals) -> Run:
    client = [machine.go_client(), *CLIENT_FLAGS]
    with Lab() as lab:
        cluster = lab.cluster(*[program] * 3)
        client += [f"-endpoints={','.join(member.endpoint for member in cluster)}", "failover"]
        with subprocess.Popen(client, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as writer:
            if not writer.stdout.readline():
                sys.exit(f"{program.path} did not acknowledge the first write")
            time.sleep(SETTLE_SECONDS + random.uniform(0, HEARTBEAT_SECONDS))  # The fault must not be in step with raft's ticks.
            cluster.leader().send(fault)
            writer.stdin.close()
            return json.loads(writer.stdout.readline())


def failover(programs: dict[str, Program], rounds: int) -> Iterator[Run]:
    for _, (case, fault), (server, program) in itertools.product(range(rounds), SIGNALS.items(), programs.items()):
        yield {"case": case, "server": server} | measure(program, fault)
