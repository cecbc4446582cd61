"""Truss and etcd members in one cluster replicate, exchange snapshots, change the membership and open each other's data."""
import collections
import re
import shutil
import signal
from pathlib import Path

import pytest

from e2e.cluster.workloads import assert_same_hashes, assert_versions, hashes_by_rpc, mix
from harness import etcd, go_program, run, truss, wait_for
from harness.plugin import Scenario
from harness.programs import ETCD_VERSIONS

Layout = collections.namedtuple("Layout", "kinds leader other level operations")


def layout(release, truss_members, leader, long=True):
    """Describes a cluster of three. With etcd 3.7, Truss runs at level 3.6, so the etcd members are newer than their cluster."""
    level = min(release, "3.6")
    pair = truss(level), etcd(release)
    kinds = [pair[0]] * truss_members + [pair[1]] * (3 - truss_members)
    return pytest.param(Layout(kinds, *(pair if leader == "truss" else pair[::-1]), level, 10000 if long else 3000), marks=[pytest.mark.long] * long,
                        id=f"{release}-{truss_members}-truss-{leader}-leads{'-long' * long}")


def every_layout(releases):
    return [layout(release, count, leader) for release in releases for count in (1, 2) for leader in ("truss", "etcd")]


def first_of(cluster, kind):
    return next(member for member in cluster if member.kind == kind)


def assert_writes_reach_everyone(cluster):
    for writer in cluster:
        value = f"after revision {writer.revision()}"
        writer.put(f"through/{writer.name}", value)
        assert [reader.get(f"through/{writer.name}") for reader in cluster] == [value] * len(cluster), writer


class TestMixedCluster(Scenario):
    variants = [layout("3.4", 1, "truss", long=False), layout("3.4", 2, "etcd", long=False), *every_layout(["3.4", *ETCD_VERSIONS])]

    def test_the_chosen_member_leads(self):
        self.cluster = self.lab.cluster(*self.variant.kinds)
        self.leader = first_of(self.cluster, self.variant.leader)
        self.cluster.make_leader(self.leader)

    def test_every_member_reads_the_writes_of_every_other(self):
        assert_writes_reach_everyone(self.cluster)

    def test_mixed_operations_leave_the_same_data(self):
        mix(self.cluster, self.variant.operations)
        assert_same_hashes(self.cluster)

    def test_every_member_can_lead(self):
        for member in [*self.cluster, *reversed(self.cluster)]:
            self.cluster.make_leader(member)
            member.put(f"led/{member.name}", "x")

    def test_the_other_kind_catches_up_from_a_snapshot(self):
        self.cluster.make_leader(self.leader)
        absent = first_of(self.cluster, self.variant.other)
        absent.stop()
        mix(self.cluster, 6200)  # The leader keeps fewer log entries than this.
        start = len(self.leader.log)
        absent.start()
        if absent.kind.is_truss:  # The evidence comes from etcd's log, on whichever side etcd is.
            wait_for(lambda: re.search('sent database snapshot|"sent snapshot"', self.leader.log[start:]), "etcd to send a snapshot")
        else:
            absent.wait_for_log("received and saved database snapshot")
        assert_same_hashes(self.cluster)

    def test_a_learner_of_the_other_kind_is_promoted(self):
        self.learner = self.cluster.add(self.variant.other, learner=True).launch()
        self.learner_id, = (member["ID"] for member in self.leader.call("cluster/member/list")["members"] if member.get("isLearner"))
        wait_for(lambda: self.cluster[0].call("cluster/member/promote", ID=self.learner_id), "the promotion")
        self.learner.wait_serving()
        assert_writes_reach_everyone(self.cluster)
        assert_same_hashes(self.cluster)

    def test_a_removed_member_exits(self):
        self.cluster.leader().ctl("member", "remove", f"{int(self.learner_id):x}")
        self.learner.wait()
        self.cluster.members.remove(self.learner)
        assert_writes_reach_everyone(self.cluster)

    def test_the_cluster_version_is_unchanged(self):
        assert_versions(self.cluster, self.variant.level)

    def test_each_kind_opens_the_data_of_the_other(self):
        revision, value = assert_same_hashes(self.cluster)
        for member in self.cluster:  # If they stopped one at a time, each leader would first transfer the leadership.
            member.send(signal.SIGTERM)
        for member in self.cluster:
            member.wait()
            member.kind = self.variant.other if member.kind == self.variant.leader else self.variant.leader
        assert_same_hashes(self.cluster.start())
        assert hashes_by_rpc(self.cluster, revision) == [value] * 3
        assert_writes_reach_everyone(self.cluster)
        assert_versions(self.cluster, self.variant.level)


@pytest.mark.parametrize("layout", every_layout(ETCD_VERSIONS))
def test_the_go_client_of_the_release_works_through_every_member(lab, layout):
    version = ETCD_VERSIONS[layout.kinds[-1].release]
    module = shutil.copytree(Path(__file__).with_name("go_client"), lab.dir / "go_client")
    (module / "go.mod").write_text(f"module go_client\n\ngo 1.27\n\nrequire go.etcd.io/etcd/client/v3 v{version}\n")
    client = go_program(module, f"cluster-client-{version}")
    cluster = lab.cluster(*layout.kinds)
    cluster.make_leader(first_of(cluster, layout.leader))
    mix(cluster, layout.operations)
    assert run(client, "--endpoints", cluster.endpoints, timeout=600).out == "9 checks passed\n"
    assert_same_hashes(cluster)
