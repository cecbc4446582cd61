"""Called by run: alternates both tools and compares their medians."""
import os
import shutil
import statistics
import subprocess
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from suite import servers  # noqa: E402

from harness import snapctl  # noqa: E402
from harness.programs import BIN, ORACLE  # noqa: E402

KEYS, VALUE_BYTES = sys.argv[1:3]
ROUNDS, PARTS = int(os.environ["ROUNDS"]), os.environ["PARTS"].split()
LAB = servers.Lab()
WORK = LAB.dir


def measured(command, clean=(), codes=(0,)):
    """Seconds, CPU seconds and peak MB of a command."""
    for path in clean:
        shutil.rmtree(path, ignore_errors=True)
    timed = ["/usr/bin/time", "-f", "%e %U %S %M", "-o", f"{WORK}/time"]
    done = subprocess.run(timed + command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, check=False)
    if done.returncode not in codes:
        sys.exit(f"{command}: exit code {done.returncode}: {done.stderr.decode()[-400:]}")
    with open(f"{WORK}/time", encoding="utf-8") as file:
        wall, user, system, kilobytes = map(float, file.read().splitlines()[-1].split())
    return wall, user + system, kilobytes / 1024


def compare(name, ours, theirs, clean=()):
    runs = {"snapctl": [], "etcdctl": []}
    for _ in range(ROUNDS):
        runs["etcdctl"].append(measured(theirs, clean))
        runs["snapctl"].append(measured(ours, clean))
    median = {who: [statistics.median(column) for column in zip(*rows)] for who, rows in runs.items()}
    for who in runs:
        wall, cpu, peak = median[who]
        print(f"{name:8} {who}: {wall:6.2f} s  {cpu:6.2f} s CPU  {peak:7.1f} MB peak", flush=True)
    ratios = [a / b if b else 0 for a, b in zip(median["snapctl"], median["etcdctl"])]
    print(f"{name:8} ratio: time {ratios[0]:.3f}  CPU {ratios[1]:.3f}  memory {ratios[2]:.3f}", flush=True)


def save_each(snapshot):
    """Each tool from each server."""
    size = os.path.getsize(snapshot) / 1e6
    for kind in ("etcd", "member"):
        member = LAB.server(kind)
        snapctl("restore", snapshot, *member.identity_flags, timeout=None)
        with member:
            for who in ("etcdctl", "snapctl"):
                if who == "etcdctl":
                    command = [f"{ORACLE}/etcdctl", "--endpoints", member.endpoint, "--command-timeout", "300s", "snapshot", "save"]
                else:
                    command = [f"{BIN}/snapctl", "save", "--endpoints", member.endpoint]
                rows, before = [], member.cpu_seconds()
                for _ in range(ROUNDS):
                    rows.append(measured(command + [f"{WORK}/saved.db"]))
                server = (member.cpu_seconds() - before) / ROUNDS
                wall, cpu, peak = [statistics.median(column) for column in zip(*rows)]
                print(f"save     {who} from {kind}: {size / wall:5.0f} MB/s  {wall:5.2f} s  {cpu:5.2f} s CPU  {peak:6.1f} MB "
                      f"peak  server {server:5.2f} s CPU", flush=True)
        member.wipe()


def main():
    a, b = f"{WORK}/a.db", f"{WORK}/b.db"
    for path, changes in ((a, "0"), (b, "1000")):
        subprocess.run([f"{BIN}/truss_make_db", f"{WORK}/db", KEYS, VALUE_BYTES, changes], check=True)
        subprocess.run([f"{BIN}/snapctl", "cut", f"{WORK}/db", path], check=True, stdout=subprocess.DEVNULL)
        os.remove(f"{WORK}/db")
    print(f"{KEYS} keys of {VALUE_BYTES} bytes: {os.path.getsize(a) / 1e6:.0f} MB", flush=True)
    out = f"{WORK}/restored"
    if "status" in PARTS:
        compare("status", [f"{BIN}/snapctl", "status", a], [f"{ORACLE}/etcdctl", "snapshot", "status", a])
    if "restore" in PARTS:
        compare("restore", [f"{BIN}/snapctl", "restore", a, "--data-dir", out],
                [f"{ORACLE}/etcdctl", "snapshot", "restore", a, "--data-dir", out], [out])
    shutil.rmtree(out, ignore_errors=True)
    for name in ("verify", "hashkv", "diff"):
        if "diff" not in PARTS:
            continue
        command = [f"{BIN}/snapctl", name, a] + ([b] if name == "diff" else [])
        rows = [measured(command, codes=(0, 1)) for _ in range(ROUNDS)]
        wall, cpu, peak = [statistics.median(column) for column in zip(*rows)]
        print(f"{name:8} snapctl: {wall:6.2f} s  {cpu:6.2f} s CPU  {peak:7.1f} MB peak", flush=True)
    if "save" in PARTS:
        save_each(a)


with LAB:
    main()
