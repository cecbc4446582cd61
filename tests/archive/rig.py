"""Members, archivers and snapctl as processes on this machine, for the tests and the benchmark of archives."""
import base64
import datetime
import http.client
import json
import os
import random
import signal
import socket
import subprocess
import time

SOURCE = os.environ.get("TRUSS_SOURCE", os.path.abspath(f"{__file__}/../../.."))
BIN = os.environ.get("TRUSS_BIN", f"{SOURCE}/build/release/bin")
ORACLE = os.environ.get("TRUSS_ORACLE", f"{SOURCE}/build/oracle/root/usr/bin")
ETCD = os.environ.get("TRUSS_ETCD", f"{ORACLE}/etcd")
OURS = f"{BIN}/member"

# Nothing of the user's settings for AWS, etcd or proxies reaches a child. Without credentials no request is sent,
# and whoever adds them adds an end point of the test's own.
ENV = {name: value for name, value in os.environ.items() if name in ("PATH", "LD_LIBRARY_PATH") or name.endswith("SAN_OPTIONS")}
ENV.update(AWS_EC2_METADATA_DISABLED="true", HOME="/nonexistent", GOMAXPROCS="1")


class Refused(Exception):
    """A member answered with an error, or not at all."""


def soon(condition, what, seconds=120):
    end = time.monotonic() + seconds
    while True:
        try:
            if result := condition():
                return result
        except Refused:
            pass
        assert time.monotonic() < end, f"never: {what}"
        time.sleep(0.05)


_ports = random.SystemRandom().sample(range(21000, 32000), 2000)


def free_port():
    """Below those that the kernel hands out, so that a killed server gets it back."""
    while True:
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", _ports.pop()))
                return probe.getsockname()[1]
            except OSError:
                pass


def coded(text):
    return base64.b64encode(text.encode() if isinstance(text, str) else text).decode()


def seconds_of(text):
    return datetime.datetime.strptime(text, "%Y-%m-%dT%H:%M:%S.%f%z").timestamp()


class Process:
    """The kernel kills it when the test ends."""

    def __init__(self, command, log, env=None):
        self.command, self.log, self.env, self.child = command, log, {**ENV, **(env or {})}, None

    def start(self):
        with open(self.log, "ab") as log:
            self.child = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *self.command], stdout=log, stderr=log, env=self.env)
        return self

    def stop(self, how=signal.SIGKILL):
        if not self.child:
            return None
        self.child.send_signal(how)
        return self.child.wait(300)

    def said(self):
        with open(self.log, encoding="utf-8", errors="replace") as log:
            return log.read()


class Member(Process):
    """Asked through its JSON gateway."""

    def __init__(self, program, folder, name="default", flags=()):
        self.name, self.port, self.token = name, free_port(), None
        self.address, self.peer_url, self.data = f"127.0.0.1:{self.port}", f"http://127.0.0.1:{free_port()}", f"{folder}/{name}.etcd"
        url = f"http://{self.address}"
        super().__init__([program, "--name", name, "--data-dir", self.data, "--listen-client-urls", url, "--advertise-client-urls", url,
                          "--listen-peer-urls", self.peer_url, "--initial-advertise-peer-urls", self.peer_url, "--bcrypt-cost", "4",
                          "--logger", "zap", "--log-outputs", "stderr", "--heartbeat-interval", "40", "--election-timeout", "400", *flags],
                         f"{folder}/{name}.log")

    def call(self, path, timeout=60, **request):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=timeout)
        try:
            connection.request("POST", f"/v3/{path}", json.dumps(request), {"Authorization": self.token} if self.token else {})
            answer = connection.getresponse()
            text = answer.read()
        except (OSError, http.client.HTTPException) as error:
            raise Refused(str(error)) from error
        finally:
            connection.close()
        if answer.status != 200:
            raise Refused(text.decode())
        return json.loads(text)

    def serving(self):
        soon(lambda: self.child.poll() is not None or self.revision(), f"{self.name} serves")
        assert self.child.poll() is None, self.said()[-2000:]
        return self

    def revision(self):
        return int(self.call("kv/range", key="AA==")["header"]["revision"])

    def put(self, key, value, lease=0):
        return int(self.call("kv/put", key=coded(key), value=coded(value), lease=lease)["header"]["revision"])

    def transact(self, puts, deleted_prefix=None, lease=0):
        steps = [{"request_put": {"key": coded(key), "value": coded(value), "lease": lease}} for key, value in puts.items()]
        if deleted_prefix:
            steps.insert(1, {"request_delete_range": {"key": coded(deleted_prefix), "range_end": coded(deleted_prefix + "~")}})
        return int(self.call("kv/txn", success=steps)["header"]["revision"])

    def compact(self, revision):
        self.call("kv/compaction", revision=revision, physical=True)

    def keys(self, revision=0):
        """All that a client can know of each key."""
        found = self.call("kv/range", key="AA==", range_end="AA==", revision=revision).get("kvs", [])
        return {kv["key"]: (kv.get("value", ""), *(int(kv.get(name, 0)) for name in ("create_revision", "mod_revision", "version", "lease")))
                for kv in found}

    def leases(self):
        ids = [int(lease["ID"]) for lease in self.call("lease/leases").get("leases", [])]
        return {lease: int(self.call("lease/timetolive", ID=lease)["grantedTTL"]) for lease in ids}

    def restore_flags(self):
        return ["--name", self.name, "--data-dir", self.data, "--initial-cluster", f"{self.name}={self.peer_url}",
                "--initial-advertise-peer-urls", self.peer_url]


def cluster_of(members):
    """Tells them of each other. Returns their --initial-cluster."""
    text = ",".join(f"{member.name}={member.peer_url}" for member in members)
    for member in members:
        member.command += ["--initial-cluster", text]
    return text


class Archive:
    """`env`: how its bucket is reached."""

    def __init__(self, address, folder, env=None):
        assert not address.startswith("s3://") or env["AWS_ENDPOINT_URL"].startswith("http://127.0.0.1:")
        self.address, self.folder, self.env = address, folder, {"TMPDIR": folder, **(env or {})}

    def snapctl(self, *words, code=0):
        """Any exit code will do if `code` is None."""
        done = subprocess.run([f"{BIN}/snapctl", *map(str, words)], capture_output=True, text=True, env={**ENV, **self.env}, check=False, timeout=1800)
        assert code in (None, done.returncode), f"snapctl {words}: exit code {done.returncode}: {done.stdout[-2000:]}{done.stderr}"
        return done

    def lines(self, *words, code=0):
        return [json.loads(line) for line in self.snapctl(*words, "-o", "json", code=code).stdout.split("\n") if line]

    def archiver(self, members, *flags):
        command = [f"{BIN}/snapctl", "archive", "--to", self.address, "--endpoints", ",".join(member.address for member in members), *flags]
        return Process(command, f"{self.folder}/archiver.log", self.env)

    def status(self):
        return (self.lines("status", self.address, code=None) or [{"spans": []}])[0]

    def caught_up(self, seconds=120):
        """Waits until all that has happened so far can be restored."""
        now = time.time()

        def complete():
            status = self.status()
            return status if status["spans"] and seconds_of(status["time"]) > now else time.sleep(0.1)
        return soon(complete, "the archive catches up", seconds)

    def keys(self, *flags):
        """As Member.keys()."""
        return {kv["key"]: tuple(kv[name] for name in ("value", "createRevision", "modRevision", "version", "lease"))
                for kv in self.lines("extract", self.address, *flags)}
