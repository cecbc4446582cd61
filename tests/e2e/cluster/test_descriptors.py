"""Idle connections take every file descriptor that they can get, and the member still saves snapshots and responds to peers."""
import contextlib
import re
import socket
from http.client import HTTPConnection
from pathlib import Path

from harness import ETCD, truss, wait_for
from harness.plugin import Scenario


class TestEtcd(Scenario):
    kind, variants = ETCD, [220]

    def test_the_member_starts_with_the_limit(self):
        limit = ["prlimit", f"--nofile={self.variant - 20}:{self.variant}"]
        self.member = self.lab.cluster(self.kind, flags=["--snapshot-count=5"], wrapper=limit)[0]

    def test_snapshots_and_peer_requests_succeed_despite_300_idle_connections(self):
        def snapshots():
            return set(self.member.data.glob("member/snap/*.snap"))

        def put():
            client.request("POST", "/v3/kv/put", '{"key":"aw=="}')
            response = client.getresponse()
            assert (body := response.read()) and response.status == 200, body
            return True

        with contextlib.ExitStack() as connections:
            client = connections.enter_context(contextlib.closing(HTTPConnection(self.member.endpoint, timeout=60)))
            put()
            for _ in range(300):
                connections.enter_context(socket.create_connection((self.member.host, self.member.client_port)))
            before = snapshots()
            wait_for(lambda: all(put() for _ in range(6)) and len(snapshots() - before) >= 3, "three more snapshots")
            assert self.member.peer_http("/members").status == 200

    def test_the_member_accepts_clients_again(self):
        self.member.wait_serving()


class TestTruss(TestEtcd):
    kind, variants = truss("3.4"), [220, 120]  # etcd does not start with 120 descriptors.

    def test_the_member_has_raised_its_soft_limit(self):
        assert re.search(rf"open files +{self.variant} +{self.variant}", Path(f"/proc/{self.member.pid}/limits").read_text())

    def test_the_member_logs_why_it_rejected_connections(self):
        self.member.wait_for_log("rejected connection.*too many open files")
