"""The leader is killed while every CPU is busy. Its TRUSS_CLIENTS clients log in at the other members, which keep their new leader."""
import os
import subprocess
import sys

from harness import BIN, truss
from harness.plugin import Scenario

CLIENTS, USERS = int(os.environ.get("TRUSS_CLIENTS", 1000)), 10


class TestLoginStorm(Scenario):
    def prepare(self):
        # Hashing passwords at the default cost is what makes the logins a storm.
        self.cluster = self.lab.cluster(*[truss("3.4")] * 3, flags=["--bcrypt-cost=10"])
        self.leader, *self.survivors = self.cluster
        self.cluster.make_leader(self.leader)
        self.leader.put("k", "v")
        self.leader.call("auth/role/add", name="readers")
        self.leader.call("auth/role/grant", name="readers", perm={"key": b"k"})
        for user in (f"user{number}" for number in range(USERS)):
            self.leader.call("auth/user/add", name=user, password=user)
            self.leader.call("auth/user/grant", user=user, role="readers")
        self.leader.enable_auth()

    def leader_changes(self):
        return self.survivors[0].metrics()["etcd_server_leader_changes_seen_total"]

    def test_the_other_members_serve_all_clients(self):
        storm = self.lab.spawn(BIN / "truss_login_storm", "--clients", CLIENTS, "--users", USERS, "--first", self.leader.endpoint,
                               "--then", ",".join(member.endpoint for member in self.survivors), stdin=subprocess.PIPE)
        storm.wait_for_log("^ready$", timeout=600)
        self.changes_before = self.leader_changes()
        for _ in os.sched_getaffinity(0):
            self.lab.spawn(sys.executable, "-c", "while True: pass")
        self.leader.kill()
        storm.child.communicate(b"\n", timeout=600)
        assert storm.wait() == 0, storm.log
        print(storm.last_line, "late heartbeats:", sum(each.metrics()["etcd_server_heartbeat_send_failures_total"] for each in self.survivors))

    def test_the_new_leader_stays(self):
        assert self.leader_changes() - self.changes_before <= 2  # Losing the old leader and electing the new one can count separately.
