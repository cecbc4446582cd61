"""Members change between this release, the baseline and etcd under load."""
import itertools
import re
from types import SimpleNamespace

import pytest

from e2e.cluster.workloads import Load
from harness import etcd, truss, wait_for

pytestmark = pytest.mark.long


@pytest.fixture
def previous(previous_programs):
    return SimpleNamespace(name="truss", release="3.6", is_truss=True, program=previous_programs / "member")


def test_an_upgrade_and_a_downgrade_lose_no_write(lab, previous):
    cluster = lab.cluster(previous, previous, previous)
    load, written = Load(cluster), {}
    for step, (kind, member) in enumerate(itertools.product([truss("3.6"), previous], cluster)):
        member.stop()
        member.kind = kind
        member.start()
        for writer in cluster:
            key = f"step {step} through {writer.name}"
            written[key] = wait_for(lambda writer=writer, key=key: writer.put(key, "value"), "a put")
    load.assert_linearizable()
    cluster.assert_same_hashes()
    for member, (key, revision) in itertools.product(cluster, written.items()):
        assert int(member.call("kv/range", key=key.encode())["kvs"][0]["mod_revision"]) == revision


def test_no_member_reports_a_conflict_after_catching_up_by_snapshot(lab, previous):
    current, upstream = truss("3.6"), etcd("3.6")
    cluster = lab.cluster(current, current, current, flags=["--snapshot-count=50", "--snapshot-catchup-entries=5"])
    wait_for(lambda: cluster[0].http("/version").json["etcdcluster"] == "3.6.0", "the final cluster version")
    load = Load(cluster)
    # Each of the three programs replaces each of the others.
    for kind, member in itertools.product([previous, upstream, current, upstream, previous, current], cluster):
        member.stop()
        # A leader that has just sent a snapshot keeps its log, but not across a restart.
        for number in range(150):
            wait_for(lambda key=f"k{number}": cluster.running[0].put(key, "value"), "a put")
        cluster.leader().restart()
        member.kind = kind
        member.start().wait_for_log("applied snapshot")
    load.assert_linearizable()
    cluster.assert_same_hashes()
    for member in cluster:
        assert not re.findall("ignoring a leader|has lost writes|was restored from", member.full_log)
        assert member.metrics()["truss_lost_commit_members"] == 0 and "alarms" not in member.call("maintenance/alarm")
