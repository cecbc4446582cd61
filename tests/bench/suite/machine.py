"""Describes the machine, and builds and runs programs on it."""
import functools
import os
import re
import resource
import subprocess
import sys
from pathlib import Path

import harness


def description() -> str:
    model = re.search(r"^model name\s*: (.*)", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    memory = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") >> 30
    system = os.uname()
    file_system = run("stat", "--file-system", "--format=%T", data_parent()).strip().replace("ext2/ext3", "ext4")
    return (f"{len(os.sched_getaffinity(0))} cores ({model[1] if model else system.machine}), {memory} GiB of RAM, "
            f"Linux {system.release.partition('-')[0]}, data on {file_system}")


def data_parent() -> str:
    return os.environ.get("TMPDIR", "/var/tmp")


def other_cpu_seconds() -> float:
    """Returns the CPU time that the machine has spent on anything but this process and its children that have exited."""
    user, nice, system, _, _, irq, soft_irq = map(int, Path("/proc/stat").read_text().split()[1:8])
    own = sum(sum(resource.getrusage(who)[:2]) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    return (user + nice + system + irq + soft_irq) / os.sysconf("SC_CLK_TCK") - own


def say(line: str) -> None:
    print(line, file=sys.stderr, flush=True)


def run(*command: object) -> str:
    """Returns the standard output of a command, which must succeed."""
    words = list(map(str, command))
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"{' '.join(words)}: exit code {done.returncode}: {done.stdout[-2000:]}{done.stderr[-800:]}")
    return done.stdout


def build(targets: str) -> None:
    """Fetches etcdctl and HAProxy, and builds the given targets of the release preset. Does nothing if TRUSS_BIN selects other programs."""
    if "TRUSS_BIN" not in os.environ:
        script = (f"source {harness.SOURCE}/scripts/lib/common.sh; install_missing build test run; oracle || exit 1; "
                  f"unpack_load_balancers || true; build release {targets}")
        subprocess.run(["bash", "-c", script], check=True)


def archive_member(build: bool) -> Path:
    """Returns the `member` of the release archive, which has profile-guided optimization."""
    if build:
        subprocess.run([harness.SOURCE / "scripts/archive"], check=True, stdout=sys.stderr)
    return harness.SOURCE / f"build/static-{'arm64' if os.uname().machine == 'aarch64' else 'amd64'}/bin/member"


@functools.cache
def go_client() -> Path:
    """Builds the program in tests/bench/client, and returns its path."""
    return harness.go_program(harness.SOURCE / "tests/bench/client", "bench-client")
