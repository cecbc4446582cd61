"""Members on loopback ports that end with their test, and what they cost."""
import base64
import glob
import http.client
import itertools
import json
import os
import re
import socket
import subprocess
import tempfile
import time
import unittest

WORK, PROGRAM = os.environ["WORK"], os.environ["TRUSS_BIN"] + "/member"
PATIENCE = 60  # seconds; only what is broken takes so long
MIB = 1 << 20
PORTS = itertools.cycle(range(int(os.environ["FIRST_PORT"]), int(os.environ["FIRST_PORT"]) + 100))


def free_port():
    for port in PORTS:
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) != 0:
                return port


def soon(holds, what):
    end = time.monotonic() + PATIENCE
    while not holds():
        assert time.monotonic() < end, f"waited in vain for {what}"
        time.sleep(0.02)


def coded(text):
    return base64.b64encode(text.encode()).decode()


def read(path):
    with open(path, "rb") as file:
        return file.read()


def connect(port):
    return socket.create_connection(("127.0.0.1", port), PATIENCE)


def offer(link, content):
    """Sends as much as the other end takes before it hangs up."""
    try:
        link.sendall(content)
    except ConnectionError:
        pass


def hear(link, until):
    """All that comes before these bytes have, or the end."""
    heard = b""
    try:
        while until not in heard and (more := link.recv(65536)):
            heard += more
    except ConnectionError:
        pass
    return heard


def ask(port, path, body=None, headers=None):
    """The answer of a GET, or of a POST if there is a body, with its `body` read."""
    link = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE)
    link.request("GET" if body is None else "POST", path, body, headers or {})
    answer = link.getresponse()
    answer.body = answer.read()
    link.close()
    return answer


class Process:
    def __init__(self, test, words, env=None, program=PROGRAM):
        with tempfile.NamedTemporaryFile(dir=WORK, delete=False) as log:
            self.log_path = log.name
            self.process = subprocess.Popen([program, *words], stdout=log, stderr=log, env=os.environ | (env or {}), umask=0o022)
        self.proc = f"/proc/{self.process.pid}"
        test.addCleanup(self.process.wait)
        test.addCleanup(self.process.kill)

    def log(self):
        return read(self.log_path).decode(errors="replace")

    def await_health(self, port):
        def healthy():
            assert self.process.poll() is None, self.log()
            try:
                return ask(port, "/health").status == 200
            except ConnectionError:
                return False
        soon(healthy, "the start")

    def memory(self):
        """The most that it has ever held, in bytes."""
        return int(re.search(rb"VmHWM:\s*(\d+)", read(self.proc + "/status"))[1]) << 10

    def cost(self, work):
        """Seconds of its processor time that `work` takes. To be compared with another such cost."""
        clock = ~self.process.pid << 3 | 2  # what clock_getcpuclockid() gives on Linux
        before = time.clock_gettime(clock)
        work()
        return time.clock_gettime(clock) - before


class Member(Process):
    def __init__(self, test, *flags, env=None, data=None, wait=True, program=PROGRAM):
        self.port, self.peer_port, self.metrics_port = free_port(), free_port(), free_port()
        self.data = data or tempfile.mkdtemp(dir=WORK)
        client, peer, metrics = (f"http://127.0.0.1:{port}" for port in (self.port, self.peer_port, self.metrics_port))
        super().__init__(test, [
            "--name=s1", f"--data-dir={self.data}", f"--listen-client-urls={client}", f"--advertise-client-urls={client}",
            f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}", f"--listen-metrics-urls={metrics}", *flags], env, program)
        if wait:
            self.await_health(self.port)

    def call(self, path, **request):
        answer = ask(self.port, "/v3/" + path, json.dumps(request))
        assert answer.status == 200, answer.body
        return json.loads(answer.body)

    def put(self, key, value):
        self.call("kv/put", key=coded(key), value=coded(value))

    def get(self, key):
        found = self.call("kv/range", key=coded(key)).get("kvs")
        return found and base64.b64decode(found[0]["value"]).decode()

    def enable_auth(self, password):
        self.call("auth/user/add", name="root", password=password)
        self.call("auth/user/grant", user="root", role="root")
        self.call("auth/enable")

    def peer_headers(self):
        cluster = ask(self.peer_port, "/members").headers["X-Etcd-Cluster-Id"]
        return {"X-Etcd-Cluster-Id": cluster, "X-Server-Version": "3.6.0", "X-Min-Cluster-Version": "3.0.0", "X-Server-From": "7"}

    def files(self, pattern):
        return glob.glob(f"{self.data}/member/{pattern}")


class Case(unittest.TestCase):
    def assert_grows_less(self, member, most, work):
        before = member.memory()
        work()
        self.assertEqual(ask(member.port, "/health").status, 200)
        self.assertLess(member.memory() - before, most)
