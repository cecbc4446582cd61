"""Follows migrate-from-etcd.md."""
import pytest

from e2e.manual.machines import distinct_hashes, machines, on_each, rolling
from harness.plugin import Scenario

pytestmark = pytest.mark.isolated


class TestMigration(Scenario):
    def prepare(self):
        *self.members, self.m4 = machines(self.lab, 1, 2, 3, 4)
        self.m1 = self.members[0]
        on_each(self.members, "settings")
        for machine in self.members:
            machine.shell("sed s/truss/etcd/ /etc/truss/member.conf >/etc/default/etcd; systemctl start --no-block etcd")
        self.m1.repeat("migrate-prepare")

    def test_learner(self):
        self.m1.repeat("learner-add")
        self.m4.follow("learner-start")
        self.m1.repeat("learner-read", until=lambda output: "hello" in output)
        assert "10.0.0.4:2379 is unhealthy" in self.m1.shell("etcdctl endpoint health --cluster --command-timeout 1s", code=1)
        self.m1.follow("learner-remove")

    def test_replace_etcd(self):
        for machine in self.members:
            assert machine.follow("take-over", "migrate-which").endswith("/member\n")
            machine.repeat("migrate-check", until=lambda output: len(distinct_hashes(output)) == 1)
        self.m1.shell("etcdctl put written by-truss")

    def test_roll_back(self):
        rolling(self.members, "give-back")
        for machine in self.members:
            assert machine.follow("migrate-which").endswith("/etcd\n")
            assert (machine.value("trial"), machine.value("written")) == ("hello", "by-truss")
