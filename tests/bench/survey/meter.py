"""Starts programs in the survey's working directory, and measures their CPU time, wall time and anonymous memory."""
import atexit
import contextlib
import dataclasses
import os
import re
import subprocess
import threading
import time
from pathlib import Path

MOST_RUNS = 3
ENOUGH_CPU_SECONDS = 0.5


@dataclasses.dataclass(order=True)
class Cost:
    cpu: float  # User and system time, in seconds.
    wall: float
    mb: float
    result: object = None  # What both sides must agree on, or None.


def start(command, **options):
    """Starts a program. A string is split at spaces, so it names all files relative to the working directory."""
    with open("stderr", "a") as errors:
        process = subprocess.Popen(command.split() if isinstance(command, str) else command,
                                   **{"stdout": subprocess.DEVNULL, "stderr": errors, **options})
    atexit.register(process.kill)
    return process


def stop(process):
    process.terminate()
    process.wait()


def shell(command):
    with open("stderr", "a") as errors:
        return subprocess.run(command, shell=True, check=True, text=True, stdout=subprocess.PIPE, stderr=errors).stdout


def wait_for(condition, pause=0.01, seconds=600):
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        with contextlib.suppress(OSError, KeyError):
            if result := condition():
                return result
        time.sleep(pause)
    raise TimeoutError("a server did not become ready")


def cpu_seconds(processes):
    return sum(time.clock_gettime(~process.pid << 3 | 2) for process in processes)  # The clock of clock_getcpuclockid().


def settle(processes):
    """Waits up to five seconds for the end of background work, such as Go's garbage collection."""
    for _ in range(100 if processes else 0):
        before = cpu_seconds(processes)
        time.sleep(0.05)
        if cpu_seconds(processes) - before < 0.002:
            break


class Meter:
    """Measures some processes from now until stop(). A process that is passed as `new` counts from its start."""

    def __init__(self, *processes, new=None):
        self.earlier_cpu = cpu_seconds(processes)
        self.processes, self.peak, self.done = [*processes, *filter(None, [new])], 0, threading.Event()
        self.began = time.monotonic()
        threading.Thread(target=self.sample, daemon=True).start()

    def sample(self):
        with contextlib.suppress(OSError):
            while not self.done.wait(0.005 if self.peak else 0.001):
                status = "".join(Path(f"/proc/{process.pid}/status").read_text() for process in self.processes)
                self.peak = max(self.peak, sum(map(int, re.findall(r"Rss(?:Anon|Shmem):\s*(\d+)", status))) / 1024)

    def stop(self, result=None):
        self.done.set()
        return Cost(cpu_seconds(self.processes) - self.earlier_cpu, time.monotonic() - self.began, self.peak, result)


def time_once(command):
    """Runs a tool with its output in the file `out`, and with a new directory `new`. An input below `new` is copied there first."""
    shell("rm -rf new; mkdir new")
    for source in set(re.findall(r"new/(stopped|killed|archive)", command)):
        shell(f"cp -a {source} new/; sync -f .")
    with open("out", "w") as output:
        process = start(command, stdout=output)
    meter = Meter(new=process)
    os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
    cost = meter.stop()
    if process.wait() not in ((0, 1) if " diff " in command else (0,)):
        raise RuntimeError(f"{command}: exit code {process.returncode}")
    return cost


def time_tool(command, result=None, runs=MOST_RUNS):
    """Returns the cheapest of a few runs. The shell command `result` extracts the result from `out`, or from the files in `new`."""
    costs = []
    while len(costs) < runs and sum(cost.cpu for cost in costs) < ENOUGH_CPU_SECONDS:
        costs.append(time_once(command))
    return dataclasses.replace(min(costs), result=result and shell(result).strip())
