"""The stores that are measured, and the load on them."""
import collections
import contextlib
import glob
import json
import socket
import subprocess
import time

from gates import machine, servers


class Store(servers.Server):
    """A member of ours or of etcd; `cluster` lists them all."""
    keeps_history = True
    start_seconds = 900  # it may have to read gigabytes, or be sent them

    def __init__(self, program, data, cluster):
        super().__init__("etcd", data)
        self.program, self.cluster = program, cluster

    def command(self):
        everybody = ",".join(f"m{m.peer}=http://127.0.0.1:{m.peer}" for m in self.cluster)
        return self.program + super().command()[1:] + [
            f"--name=m{self.peer}", f"--initial-cluster={everybody}", f"--quota-backend-bytes={64 << 30}"]

    def status(self):
        return json.loads(self.request("POST", "/v3/maintenance/status", "{}"))

    def leads(self):
        status = self.status()
        return status.get("leader") == status["header"]["member_id"]

    def seconds_by_thread(self):
        out = collections.Counter()
        for task in glob.glob(f"/proc/{self.process.pid}/task/*"):
            with contextlib.suppress(OSError), open(f"{task}/comm", encoding="utf-8") as name, open(f"{task}/schedstat", encoding="utf-8") as times:
                out[name.read().strip()] += int(times.read().split()[0]) / 1e9
        return out


class MemEtcd(Store):
    """Alone, and with its default of no syncs."""
    keeps_history = False

    def command(self):
        return self.program + [f"--port={self.port}", f"--metrics-port={self.peer}", f"--wal-dir={self.data}"]

    def healthy(self):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def leads(self):
        return True


@contextlib.contextmanager
def started(kind, program, folder, count):
    """Healthy members, the leader first."""
    members = []
    members.extend(kind(program, f"{folder}/{i}", members) for i in range(count))
    try:
        for member in members:
            member.launch()
        for member in members:
            member.wait_healthy()
        yield sorted(members, key=lambda m: not m.leads())
    finally:
        for member in members:
            member.stop()


class Load(subprocess.Popen):
    """truss_million, whose commands stand in main.cc."""

    def __init__(self, nodes, members):
        super().__init__([f"{machine.BIN}/truss_million", str(nodes)] + [m.address for m in members],
                         stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.members = members

    def ask(self, command):
        print(command, file=self.stdin, flush=True)
        return json.loads(self.stdout.readline())

    def timed(self, command):
        start, cpu = time.monotonic(), self.members[0].cpu()
        self.ask(command)
        return {"seconds": round(time.monotonic() - start, 1), "processor_seconds": round(self.members[0].cpu() - cpu, 1)}

    def during(self, work, rate, churn=False):
        """Renews while `work` runs. Microseconds are processor time per renewal: of each member, and of the first one's threads."""
        self.ask(f"rate {rate} {int(churn)}")
        start, before = time.monotonic(), [m.seconds_by_thread() for m in self.members]
        work()
        out = self.ask("rate 0 0")
        seconds, used = time.monotonic() - start, [m.seconds_by_thread() - was for m, was in zip(self.members, before)]
        scale = 1e6 / max(out["renewals"], 1)
        return {**out, "seconds": round(seconds, 1), "per_second": round(out["renewals"] / seconds),
                "member_us": [round(sum(threads.values()) * scale, 1) for threads in used],
                "thread_us": {name: round(s * scale, 1) for name, s in used[0].most_common() if s * scale >= 0.1},
                "anonymous_mib": round(self.members[0].anonymous_mib())}
