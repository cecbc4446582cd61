"""The section environments, which runs the scenarios of scenarios.py. Each run is a process with its own namespaces."""
import concurrent.futures
import json
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import harness
from harness import namespaces

from . import machine
from .deployment import Deployment
from .results import Run
from .scenarios import SCENARIOS
from .servers import Lab, Program

DEFAULT_SCENARIOS = [name for name, scenario in SCENARIOS.items() if not scenario.extra]
UNFINISHED = {"failed": 1, "unfinished_runs": 1}


def measure(name: str, program: Program, client_program: str) -> Run:
    """Runs a scenario in this process. A run that cannot finish counts as one failure."""
    namespaces.enter()
    with Lab(sync=False) as lab:  # A sync would also write to the limited disks of concurrent runs.
        site = Deployment(lab, program, client_program)
        try:
            return SCENARIOS[name].function(site, **SCENARIOS[name].arguments) | site.totals()
        except (AssertionError, harness.Transient) as error:
            machine.say(f"{name} did not finish with {program.name}: {error}\n{lab.log_tails()}")
            return UNFINISHED


def measure_in_child(name: str, server: str, program: Program) -> Run | None:
    """Returns None if this machine cannot provide the environment."""
    start = time.monotonic()
    command = [sys.executable, "-B", "-m", __name__, name, program.name, Path(program.path).absolute(), machine.go_client()]
    child = subprocess.run(command, env=os.environ | {"PYTHONPATH": str(Path(__file__).parents[1])}, stdout=subprocess.PIPE, check=False)
    machine.say(f"{name} took {time.monotonic() - start:.0f} s with {server}")
    figures = json.loads(child.stdout) if child.returncode == 0 else UNFINISHED
    return figures and {"case": name, "server": server} | figures


def environments(programs: dict[str, Program], rounds: int, jobs: int, scenarios: list[str]) -> Iterator[Run]:
    """The runs of one scenario and round are adjacent, so that concurrent runs disturb all servers alike."""
    machine.go_client()
    for alone in False, True:
        runs = [(name, server, program) for _ in range(rounds) for name in scenarios if SCENARIOS[name].alone == alone
                for server, program in programs.items()]
        with concurrent.futures.ThreadPoolExecutor(1 if alone else jobs) as pool:
            yield from filter(None, pool.map(lambda run: measure_in_child(*run), runs))


def main(name: str, kind: str, path: str, client_program: str) -> None:
    try:
        print(json.dumps(measure(name, Program(kind, path=path), client_program)))
    except harness.Unavailable as reason:
        machine.say(f"skipped {name}: {reason}")
        print("null")


if __name__ == "__main__":
    main(*sys.argv[1:])
