"""Follows run-a-cluster.md and membership.md."""
import pytest

from e2e.manual.machines import await_health, distinct_hashes, machines, on_each, prepare_machine, start_cluster
from harness.plugin import Scenario
from harness.polling import wait_for

pytestmark = pytest.mark.isolated


class TestMembership(Scenario):
    def test_run_a_cluster(self):
        self.m1, self.m2, self.m3, self.m4 = machines(self.lab, 1, 2, 3, 4)
        start_cluster([self.m1, self.m2, self.m3])
        self.m1.follow("cluster-put", "cluster-status", "member-list")
        on_each([self.m1, self.m2, self.m3], "cluster-existing")

    def test_a_new_machine_gets_the_settings_of_the_one_that_it_replaces(self):
        before = self.m3.path("/etc/truss/member.conf").read_text()
        self.m3.shell("rm -r /etc/truss")
        prepare_machine(self.m1, self.m3)
        assert self.m3.path("/etc/truss/member.conf").read_text() == before

    def test_add_a_member(self):
        self.m1.repeat("member-hashes", until=lambda output: len(distinct_hashes(output)) == 1)
        self.m1.repeat("member-add")
        prepare_machine(self.m1, self.m4)
        self.m4.follow("member-add-settings", "rolling-restart")
        self.m1.repeat("member-promote")
        await_health(self.m1, 4)
        assert self.m4.value("greeting") == "hello"

    def test_remove_a_member(self):
        self.m1.repeat("member-remove")
        wait_for(lambda: self.m4.attempt("systemctl is-active truss-member")[0] != 0, "the removed member to exit")
        await_health(self.m1)

    def test_replace_a_member(self):
        self.m3.follow("replace-stop")
        await_quorum(self.m1)
        self.m1.follow("replace-remove")
        self.m1.repeat("replace-add")
        self.m3.follow("replace-start")
        self.m1.repeat("replace-promote")
        await_health(self.m1)
        assert self.m3.value("greeting") == "hello"

    def test_change_an_address(self):
        self.m3.shell("systemctl stop truss-member")
        self.m1.follow("address-update")
        self.m3.shell("ip address flush dev eth0; ip address add 10.0.0.13/24 dev eth0")
        self.m3.follow("address-start")
        await_health(self.m1)
        assert "m3, http://10.0.0.13:2380, http://10.0.0.13:2379" in self.m1.shell("etcdctl member list")


def await_quorum(machine):
    wait_for(lambda: machine.attempt("etcdctl endpoint health")[0] == 0, "a quorum")
