"""One Truss or etcd server process."""
import os
import shutil
from pathlib import Path

from .clients import GatewayError, http, unb64
from .commands import GO_ENV, etcdctl
from .polling import TIMEOUT, Transient, wait_for
from .process import Process

# Production machines have enough cores for several client threads, but on a small test machine the default would be one.
CLIENT_THREADS = int(os.environ.get("TRUSS_CLIENT_THREADS", 3))


class Member(Process):
    """A server with its own ports and data directory. Create it with Lab.member() or Lab.cluster().

    Between launches a test may change any attribute. For example, setting `kind` starts etcd on the directory that Truss wrote.
    """

    def __init__(self, lab, kind, flags=(), name="s1", data=None, env=None, tls=None, host="127.0.0.1", wrapper=()):
        super().__init__([], lab.unique_path(name, ".log"), env)
        self.kind, self.name, self.host = kind, name, host
        self.data = Path(data or lab.unique_path(name, ".data"))
        self.wrapper = list(wrapper)  # A command that the server runs under, such as nsenter or prlimit.
        self.flags = [*(tls.flags if tls else ()), *flags]  # A later flag overrides an earlier one.
        self.client_port, self.peer_port = lab.port(), lab.port()
        self.client_tls, self.peer_tls = (tls.client, tls.peer) if tls else (None, None)  # With a ClientTls, that URL is https.
        self.initial_cluster = None  # None stands for this member alone.
        self.initial_state = "new"
        self.token = None  # call() sends this auth token.

    def __repr__(self):
        return f"<{self.name}: {self.kind} at {self.endpoint}>"

    @property
    def endpoint(self):
        return f"{self.host}:{self.client_port}"

    @property
    def client_url(self):
        return f"http{'s' * bool(self.client_tls)}://{self.endpoint}"

    @property
    def peer_url(self):
        return f"http{'s' * bool(self.peer_tls)}://{self.host}:{self.peer_port}"

    @property
    def db(self):
        return self.data / "member/snap/db"

    @property
    def wal_files(self):
        return sorted(self.data.glob("member/wal/*.wal"))

    @property
    def identity_flags(self):
        """The flags that a server and a snapshot restore have in common."""
        return [f"--name={self.name}", f"--data-dir={self.data}", f"--initial-advertise-peer-urls={self.peer_url}",
                f"--initial-cluster={self.initial_cluster or f'{self.name}={self.peer_url}'}"]

    def command_line(self, *flags):
        words = [*self.wrapper, self.kind.program, *self.identity_flags, f"--initial-cluster-state={self.initial_state}",
                 f"--listen-client-urls={self.client_url}", f"--advertise-client-urls={self.client_url}",
                 f"--listen-peer-urls={self.peer_url}", "--logger=zap", "--log-outputs=stderr", "--bcrypt-cost=4"]
        if self.kind.is_truss:
            words.append(f"--client-threads={CLIENT_THREADS}")
            # Truss is told its compatibility level only for a new cluster. Otherwise it must find the level itself.
            if self.kind.name == "truss" and self.kind.release and self.initial_state == "new" and not (self.data / "member").exists():
                words.append(f"--compat={self.kind.release}")
        return [*words, *self.flags, *flags]

    def launch(self, *flags, **options):
        """Starts the process and returns immediately. `flags` apply to this launch only."""
        self.command, env = self.command_line(*flags), self.env
        self.env = env if self.kind.is_truss else GO_ENV | {"ETCD_VERIFY": "all"} | env
        try:
            return super().launch(**options)
        finally:
            self.env = env

    def start(self, *flags):
        return self.launch(*flags).wait_serving()

    def restart(self, *flags):
        self.stop()
        return self.start(*flags)

    def wipe(self):
        self.kill()
        shutil.rmtree(self.data)

    def serves(self):
        """Whether the cluster version is decided and a linearizable read succeeds, or is rejected only for lack of a user."""
        if not self.http("/version", timeout=5).json["etcdcluster"].startswith("3"):
            return False
        if self.client_tls:  # The gateway of etcd does not accept every client certificate.
            probe = self.ctl("get", "probe", "--command-timeout=3s", "--dial-timeout=3s", code=None)
            return probe.code == 0 or "user name is empty" in probe.err or "permission denied" in probe.err
        probe = self.http("/v3/kv/range", {"key": b"probe"}, timeout=5)
        return probe.status == 200 or "user name is empty" in probe.text

    def wait_serving(self, timeout=TIMEOUT):
        assert self.try_serving(timeout), f"{self} exited with {self.child.returncode}:\n{self.log[-2000:]}"
        return self

    def try_serving(self, timeout=TIMEOUT):
        """Waits until the member serves or has exited, and returns whether it serves."""
        wait_for(lambda: not self.running or self.serves(), f"{self} to serve", timeout)
        return self.running

    def ctl(self, *words, **options):
        """Runs etcdctl against this member. The options are those of run(), and `release`."""
        return etcdctl(f"--endpoints={self.client_url}", *(self.client_tls.flags if self.client_tls else ()), *words, **options)

    def http(self, path, body=None, **options):
        return http(self.client_url + path, body, tls=self.client_tls and self.client_tls.context, **options)

    def peer_http(self, path, body=None, **options):
        return http(self.peer_url + path, body, tls=self.peer_tls and self.peer_tls.context, **options)

    def call(self, path, request=None, /, timeout=60, **fields):
        """Calls the JSON gateway, as in call("kv/range", key=b"k"), and returns the response. Raises GatewayError or NoResponse."""
        headers = {"Authorization": self.token} if self.token else {}
        response = self.http(f"/v3/{path}", (request or {}) | fields, headers=headers, timeout=timeout)
        if response.status != 200:
            raise GatewayError(response)
        return response.json

    def put(self, key, value="", **fields):
        """Writes a key and returns the new revision."""
        return int(self.call("kv/put", key=_bytes(key), value=_bytes(value), **fields)["header"]["revision"])

    def get(self, key, **fields):
        """Returns the value of a key, or None if the key does not exist."""
        found = self.call("kv/range", key=_bytes(key), **fields).get("kvs")
        return unb64(found[0].get("value", "")) if found else None

    def items(self, **fields):
        """Returns all keys and their values."""
        found = self.call("kv/range", key=b"\0", range_end=b"\0", **fields).get("kvs", [])
        return {unb64(kv["key"]): unb64(kv.get("value", "")) for kv in found}

    def count(self):
        return int(self.call("kv/range", key=b"\0", range_end=b"\0", count_only=True).get("count", 0))

    def revision(self):
        """Returns the current revision. The read is linearizable, so the member has then applied every acknowledged write."""
        if self.client_tls:
            return self._ctl_json("get", "probe")["header"]["revision"]
        return int(self.call("kv/range", key=b"probe")["header"]["revision"])

    def status(self):
        """Returns the member's ID, its leader's ID (0 if it knows none) and the raft term."""
        if self.client_tls:
            status = self._ctl_json("endpoint", "status")[0]["Status"]
        else:
            status = self.call("maintenance/status", timeout=5)
        return int(status["header"]["member_id"]), int(status.get("leader", 0)), int(status.get("raftTerm", 0))

    @property
    def id(self):
        return self.status()[0]

    def is_leader(self):
        own, leader, _ = self.status()
        return own == leader

    def hash_kv(self, revision=0):
        """Returns the HashKV value at a revision, as peers request it. Revision 0 is the current one."""
        response = self.peer_http("/members/hashkv", {"revision": revision}, method="GET")
        if response.status != 200:
            raise GatewayError(response)
        return response.json["hash"]

    def metrics(self):
        """Returns the samples of /metrics by name, including their labels."""
        samples = (line.rpartition(" ") for line in self.http("/metrics").text.splitlines() if not line.startswith("#"))
        return {name: float(value) for name, _, value in samples}

    def enable_auth(self, password="secret"):
        """Creates the user root, enables authentication, and logs this object in."""
        self.call("auth/user/add", name="root", password=password)
        self.call("auth/user/grant", user="root", role="root")
        self.call("auth/enable")
        self.log_in("root", password)

    def log_in(self, user, password):
        self.token = None
        self.token = self.call("auth/authenticate", name=user, password=password)["token"]

    def _ctl_json(self, *words):
        result = self.ctl(*words, "-w", "json", "--dial-timeout=3s", code=None)
        if result.code != 0:
            raise Transient(result.err)
        return result.json


def _bytes(text):
    return text.encode(errors="surrogateescape") if isinstance(text, str) else text
