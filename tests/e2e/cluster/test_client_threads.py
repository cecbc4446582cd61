"""Many clients use a cluster concurrently, with TLS and authentication, while each member runs several client threads.

This test also runs under TSan, where `member` is the only program that is built.
"""
import contextlib
import copy
import json
import re
import signal
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPSConnection
from pathlib import Path

import pytest

from e2e.cluster.workloads import assert_rejected, error_of
from harness import TRUSS, ClientTls, Response, b64, etcd_program, unb64, wait_for
from harness.plugin import Scenario

pytestmark = pytest.mark.tsan

THREADS, GATEWAY_CLIENTS, GRPC_CLIENTS, WATCHERS, ROUNDS = 4, 18, 6, 9, 15


def wakeups(member):
    """Returns how often each thread of the client port has been woken, by the name of its event loop."""
    tasks = {}
    for task in Path(f"/proc/{member.pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # A worker of the pool can exit at any time.
            tasks[task] = (task / "comm").read_text().strip()
    return {(name, task.name): int(re.search(r"\nvoluntary_ctxt_switches:\s*(\d+)", (task / "status").read_text())[1])
            for task, name in tasks.items() if re.fullmatch(r"net-\d+", name)}


def connect(member):
    """Returns a handle of the member that has its own token and keeps one connection open."""
    def http(path, body, headers, timeout):
        connection.request("POST", path, json.dumps(body, default=b64), headers)
        response = connection.getresponse()
        return Response(response.status, response.headers, response.read())

    connection, client = HTTPSConnection(member.endpoint, timeout=60, context=member.client_tls.context), copy.copy(member)
    client.http = http
    return client


def gateway_client(member, name):
    """Returns how often this client incremented the shared counter."""
    client, increments = connect(member), 0
    client.log_in("app", "secret")
    for number in range(ROUNDS):
        client.put(f"app/{name}", str(number))
        assert client.get(f"app/{name}") == str(number)
        seen = int(client.get("app/counter"))
        increments += client.call("kv/txn", compare=[{"key": b"app/counter", "target": "VALUE", "value": b"%d" % seen}],
                                  success=[{"request_put": {"key": b"app/counter", "value": b"%d" % (seen + 1)}}]).get("succeeded", False)
        lease = client.call("lease/grant", TTL=600)["ID"]
        client.put(f"app/{name}/leased", "x", lease=lease)
        assert client.call("lease/keepalive", ID=lease)["result"]["TTL"] == "600"
        client.call("lease/revoke", ID=lease)
        assert client.get(f"app/{name}/leased") is None
        assert "permission denied" in error_of(client.put, "private", "x")
    return increments


def grpc_client(member, name):
    user = ["--user=app:secret", "--command-timeout=60s"]
    for number in range(2):
        lease = member.ctl(*user, "lease", "grant", 600).out.split()[1]
        member.ctl(*user, "put", f"app/{name}/leased", "x", f"--lease={lease}")
        assert "keepalived" in member.ctl(*user, "lease", "keep-alive", "--once", lease).out
        assert member.ctl(*user, "txn", stdin=f'value("app/{name}/leased") = "x"\n\nput app/{name} {number}\n\n\n').lines[0] == "SUCCESS"
        member.ctl(*user, "lease", "revoke", lease)
        assert member.ctl(*user, "get", "--prefix", f"app/{name}").lines == [f"app/{name}", str(number)]
        assert_rejected(member, "permission denied", *user, "get", "private")
    return 0


def events_of(watcher):
    responses = [json.loads(line) for line in watcher.log.split("\n")[:-1] if line.startswith('{"Header"')]
    return [event for response in responses for event in response["Events"]]


class TestClientThreads(Scenario):
    def prepare(self):
        tls = copy.copy(self.lab.mutual_tls)
        tls.client = ClientTls(tls.client.ca)  # The gateway rejects client certificates that name a user, so clients present none.
        tls.flags = [flag for flag in tls.flags if not flag.startswith(("--client-cert-auth", "--trusted-ca-file"))]
        # No request is retried, so the election timeout must outlast the stalls that a sanitizer causes.
        self.cluster = self.lab.cluster(TRUSS, TRUSS, TRUSS, tls=tls, flags=[f"--client-threads={THREADS}", "--election-timeout=5000"])
        self.admin = self.cluster[0]
        self.admin.call("auth/role/add", name="app")
        self.admin.call("auth/role/grant", name="app", perm={"permType": "READWRITE", "key": b"app/", "range_end": b"app0"})
        self.admin.call("auth/user/add", name="app", password="secret")
        self.admin.call("auth/user/grant", user="app", role="app")
        self.admin.enable_auth()
        self.first_revision = self.admin.put("app/counter", "0")

    def test_each_member_has_its_client_threads(self):
        self.wakeups = {member: wakeups(member) for member in self.cluster}
        for threads in self.wakeups.values():
            assert {name for name, _ in threads} == {f"net-{number}" for number in range(THREADS)}

    def test_concurrent_clients_get_correct_responses(self):
        members = list(self.cluster) * GATEWAY_CLIENTS
        self.watchers = [self.lab.spawn(etcd_program("etcdctl"), f"--endpoints={member.client_url}", *member.client_tls.flags, "--user=app:secret",
                                        "--dial-timeout=60s", "watch", "--prefix", "app/", f"--rev={self.first_revision}", "-w", "json")
                         for member in members[:WATCHERS]]
        clients = [gateway_client] * GATEWAY_CLIENTS + [grpc_client] * GRPC_CLIENTS
        with ThreadPoolExecutor(len(clients)) as pool:
            self.increments = sum(pool.map(lambda number: clients[number](members[number], f"client{number:02}"), range(len(clients))))

    def test_the_counter_equals_the_number_of_successful_transactions(self):
        assert int(self.admin.get("app/counter")) == self.increments > 0

    def test_every_watcher_received_every_revision_in_order(self):
        last = self.admin.put("app/end")
        for watcher in self.watchers:
            wait_for(lambda watcher=watcher: any(unb64(event["kv"]["key"]) == "app/end" for event in events_of(watcher)), "the last event")
            assert [event["kv"]["mod_revision"] for event in events_of(watcher)] == list(range(self.first_revision, last + 1))
            assert events_of(watcher) == events_of(self.watchers[0])

    def test_all_members_have_the_same_data_and_no_leases(self):
        revision = self.admin.put("last")
        assert len(wait_for(lambda: {member.hash_kv(revision) for member in self.cluster}, "the hashes")) == 1
        assert "leases" not in self.admin.call("lease/leases")

    def test_every_client_thread_did_work(self):
        for member, before in self.wakeups.items():
            assert len({name for (name, task), count in wakeups(member).items() if count > before.get((name, task), 0) + 5}) == THREADS

    def test_members_stop_cleanly_with_open_watches(self):
        for member in self.cluster:
            assert member.stop() in (0, -signal.SIGTERM), member.log[-2000:]
