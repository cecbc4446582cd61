"""`peerbench doctor` identifies a deliberate bottleneck. These tests need an idle machine, and most of them need root."""
import contextlib
import os
import shutil
import sys
from pathlib import Path

import pytest

from harness import BIN, run
from harness.namespaces import configure

pytestmark = pytest.mark.long


def bottleneck(lab, *flags, wrapper=()):
    report = run(*wrapper, BIN / "peerbench", "doctor", "--data-dir", lab.dir, *(flags or ["--duration=2s"]), "-o", "json", code=None).json
    print(*(f"{check['name']}: {check['verdict']}: {check['value']}" for check in report["checks"]), sep="\n")
    return report["bottleneck"]


@pytest.fixture(scope="module", autouse=True)
def idle_result(module_lab):
    if (result := bottleneck(module_lab)) == "processor":
        pytest.skip("cannot prepare a bottleneck: the CPU is already busy")
    return result


def throttle_with_cgroup(lab):
    """Returns a wrapper command that allows 15 writes per second to the device of the lab's directory, or None."""
    root, number = Path("/sys/fs/cgroup"), lab.dir.stat().st_dev
    block = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}")
    parent, file, limit = (root / "blkio", "blkio.throttle.write_iops_device", "15") if (root / "blkio").is_dir() else (root, "io.max", "wiops=15")
    with contextlib.suppress(OSError):
        device = (block / ("../dev" if (block / "partition").exists() else "dev")).read_text().strip()
        (group := parent / f"peerbench-{os.getpid()}").mkdir()
        lab.defer(group.rmdir)
        with open(group / file, "r+") as setting:
            setting.write(f"{device} {limit}")
        return ["sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', group]


def throttle_with_strace():
    """Returns a wrapper command that delays each fdatasync by 60 ms, or None."""
    wrapper = "strace -f --seccomp-bpf -o /dev/null -e trace=fdatasync -e inject=fdatasync:delay_exit=60000".split()
    return wrapper if shutil.which("strace") and run(*wrapper, "true", code=None).code == 0 else None


def test_an_idle_machine(idle_result):
    assert idle_result == "none"


def test_a_throttled_disk(lab):
    wrapper = throttle_with_cgroup(lab) or throttle_with_strace() or pytest.skip("cannot prepare a bottleneck: no I/O cgroup and no strace")
    assert bottleneck(lab, wrapper=wrapper) == "disk"


def test_busy_cpus(lab):
    for _ in range(3 * len(os.sched_getaffinity(0))):
        lab.spawn(sys.executable, "-c", "while True: pass")
    assert bottleneck(lab) == "processor"


@pytest.mark.isolated
def test_a_lossy_link(lab):
    member = lab.member()
    if not shutil.which("tc"):
        pytest.skip("cannot prepare a bottleneck: no tc")
    try:
        configure("tc qdisc add dev lo root netem loss 10%")
    except AssertionError:
        configure("tc qdisc add dev lo root tbf rate 60kbit burst 1600 limit 2400", "cannot prepare a bottleneck")
    assert bottleneck(lab, "--peers", member.peer_url, "--duration=3s").startswith("network ")
