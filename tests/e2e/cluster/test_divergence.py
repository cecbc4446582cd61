"""A member that etcdctl has restored from another backup than its peers stops serving until it is replaced."""
import pytest

from e2e.cluster.test_serving_state import post, wait_until_not_serving
from harness import TRUSS, b64, etcdctl, snapctl, truss, wait_for
from harness.plugin import Scenario

CAUSE = "data that differs from the majority"


class TestDivergentMember(Scenario):
    def prepare(self):
        backups = {value: self.lab.dir / f"{value}.db" for value in ("right", "wrong")}
        for value, backup in backups.items():
            source = self.lab.member(truss("3.4"))
            source.put("owner", value)
            snapctl("save", backup, "--endpoints", source.endpoint)
            source.kill()
        self.cluster = self.lab.cluster(TRUSS, TRUSS, TRUSS, start=False)
        self.wrong, *self.majority = self.cluster
        self.socket = f"unix://{self.lab.dir}/admin:0"
        self.wrong.flags.append(f"--listen-client-urls={self.wrong.client_url},{self.socket}")
        for member in self.cluster:
            member.initial_cluster = self.cluster.initial_cluster
            etcdctl("snapshot", "restore", backups["wrong" if member is self.wrong else "right"], *member.identity_flags)
        self.cluster.launch()
        wait_until_not_serving(self.wrong)

    def assert_serves_no_data(self):
        for path, body in ("kv/range", f'{{"key": "{b64("owner")}", "serializable": true}}'), ("maintenance/snapshot", "{}"):
            with pytest.raises(ConnectionError):
                post(self.wrong, f"/v3/{path}", body)
        ready = self.wrong.http("/readyz")
        assert ready.status == 503 and CAUSE in ready.text
        assert self.wrong.http("/health").status == 503

    def test_it_serves_no_keys_and_no_snapshot(self):
        self.assert_serves_no_data()
        read = etcdctl(f"--endpoints={self.socket}", "get", "owner", "--consistency=s", "--command-timeout=300ms", code=None)
        assert read.code != 0 and "wrong" not in read.out

    def test_an_operator_learns_the_cause(self):
        assert any(f"{CAUSE} (replace this member" in error for error in self.wrong.call("maintenance/status")["errors"])
        assert self.wrong.call("maintenance/hash")["hash"] != self.majority[0].call("maintenance/hash")["hash"]
        assert self.wrong.metrics()['truss_local_fault{fault="divergence"}'] == 2

    def test_the_majority_serves(self):
        self.cluster.leader(among=self.majority)
        for member in self.majority:
            assert wait_for(lambda member=member: member.get("owner"), "a read") == "right"
            assert "alarms" not in member.call("maintenance/alarm")

    def test_it_serves_nothing_after_a_restart_without_a_quorum(self):
        self.cluster.kill()
        self.wrong.launch()
        wait_for(lambda: self.wrong.http("/version"), "the client port")
        self.assert_serves_no_data()

    def test_it_serves_after_following_its_advice(self):
        assert "move its data directory aside, and start it with --rejoin" in self.wrong.log
        self.wrong.wipe()
        for member in self.majority:
            member.launch()
        for member in self.majority:
            member.wait_serving()
        assert self.wrong.start("--rejoin").get("owner") == "right"
