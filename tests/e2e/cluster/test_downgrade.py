"""A cluster of Truss and etcd members is downgraded to the previous release under load."""
import pytest

from e2e.cluster.workloads import Load, assert_same_hashes, mix
from harness import etcd, truss, wait_for
from harness.plugin import Scenario

pytestmark = pytest.mark.long


class TestDowngrade(Scenario):
    variants = [pytest.param((new, old, leader), id=f"{new}-{name}-leads")
                for new, old in (("3.6", "3.5"), ("3.7", "3.6")) for leader, name in enumerate(("truss", "etcd"))]

    def prepare(self):
        self.new, self.old, leader = self.variant
        assert etcd(self.old).program  # Go builds it now rather than while the load runs.
        self.cluster = self.lab.cluster(truss(self.new), etcd(self.new), truss(self.new))
        self.leader = self.cluster[leader]
        self.cluster.make_leader(self.leader)
        self.wait_for_versions(etcdcluster=self.new)
        mix(self.cluster, 1000)

    def wait_for_versions(self, **expected):
        def reported(member):
            version = member.http("/version").json
            return all(version.get(field, "").startswith(prefix) for field, prefix in expected.items())
        wait_for(lambda: all(map(reported, self.cluster)), f"all members to report {expected}")

    def assert_same_responses(self, **request):
        responses = [member.http("/v3/maintenance/downgrade", request).json | {"header": None} for member in self.cluster]
        assert responses == responses[:1] * 3 and len(responses[0]) > 1, request

    def test_both_kinds_validate_requests_alike(self):
        self.assert_same_responses(action="CANCEL")
        for version in self.old, "3.1", "x", self.new, f"{self.old}.17":
            self.assert_same_responses(version=version)
        self.assert_same_responses(action="ENABLE", version=f"{self.new}.0")

    def test_the_leader_lowers_the_cluster_and_storage_versions(self):
        self.load = Load(self.cluster)
        assert "version" in self.leader.call("maintenance/downgrade", action="ENABLE", version=self.old)
        self.wait_for_versions(etcdcluster=f"{self.old}.0", storage=f"{self.old}.0")

    def test_both_kinds_reject_a_second_downgrade_alike(self):
        self.assert_same_responses(action="ENABLE", version=self.old)

    def test_members_restart_as_the_previous_release(self):
        for member in self.cluster:  # Truss is not told the level.
            member.kind = (truss if member.kind.is_truss else etcd)(self.old)
            member.restart()
        self.wait_for_versions(etcdserver=self.old, etcdcluster=f"{self.old}.0")

    def test_the_downgrade_ends(self):
        wait_for(lambda: all(member.peer_http("/downgrade/enabled").text.strip() == "false" for member in self.cluster), "the downgrade to end")

    def test_the_clients_saw_a_linearizable_history(self):
        self.load.assert_linearizable()
        assert_same_hashes(self.cluster)

    def test_each_kind_opens_the_downgraded_data_of_the_other(self):
        for member, kind in zip(self.cluster, (etcd, truss)):
            member.kind = kind(self.old)
            member.restart()
        self.wait_for_versions(etcdserver=self.old, etcdcluster=f"{self.old}.0")
        assert_same_hashes(self.cluster)
