"""Members change between this release, the previous one and etcd under load, and catch up by snapshot each time."""
import itertools
import re
from types import SimpleNamespace

import pytest

from e2e.cluster.workloads import Load
from harness import etcd, truss, wait_for

pytestmark = pytest.mark.long


def test_no_member_reports_a_conflict(lab, previous_programs):
    current, upstream = truss("3.6"), etcd("3.6")
    previous = SimpleNamespace(name="truss", release="3.6", is_truss=True, program=previous_programs / "member")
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
