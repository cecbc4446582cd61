"""Truss and etcd members compare their data at startup and periodically under load, without a false alarm."""
import re

import pytest

from e2e.cluster.workloads import assert_same_hashes, mix
from harness import etcd, truss, wait_for
from harness.plugin import Scenario
from harness.programs import ETCD_VERSIONS


class TestCorruptionCheck(Scenario):
    variants = [pytest.param((release, count), id=f"{release}-{count}-truss", marks=[pytest.mark.long] * (release != "3.4"))
                for release in ["3.4", *ETCD_VERSIONS] for count in (1, 2)]

    def test_members_start_with_both_checks(self):
        release, count = self.variant
        periodic, self.initial = "--corrupt-check-time=100ms", "--feature-gates=InitialCorruptCheck=true"
        if release < "3.6":
            periodic, self.initial = "--experimental-corrupt-check-time=100ms", "--experimental-initial-corrupt-check=true"
        self.cluster = self.lab.cluster(*[truss(release)] * count, *[etcd(release)] * (3 - count))
        for member in self.cluster:
            member.restart(periodic, self.initial)

    def test_each_leader_checks_both_followers_and_raises_no_alarm(self):
        for member in self.cluster:
            self.cluster.make_leader(member)
            mix(self.cluster, 1000)
            self.wait_for_a_periodic_check(member)
            assert self.cluster.ctl("alarm", "list").out == ""

    def wait_for_a_periodic_check(self, member):
        start = len(member.log)
        wait_for(lambda: re.search('finished peer corruption check.*"number-of-peers-checked":2', member.log[start:]), f"{member} to check its peers")

    def test_each_member_passes_the_initial_check(self):
        for member in self.cluster:
            assert "initial corruption checking passed" in member.restart(self.initial).log
        assert_same_hashes(self.cluster)
