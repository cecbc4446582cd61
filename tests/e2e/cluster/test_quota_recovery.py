"""With `--auto-disarm`, a Kubernetes cluster whose history has filled the quota compacts it and accepts writes again."""
import pytest

from e2e.backup.archive import Archive, new_member, records
from harness import ETCD, TRUSS, truss, wait_for
from harness.clients import GatewayError

FLAGS = ("--auto-disarm", "--quota-backend-bytes=4000000")
COMPACTED = "compacted the history to end the NOSPACE alarm"


def fill(member):
    with pytest.raises(GatewayError, match="database space exceeded"):
        for _ in range(1000):
            member.put("object", "v" * 100_000)


def wait_for_writes(member):
    wait_for(lambda: member.put("probe"), "writes to resume", 90)


def test_a_running_backup_loses_nothing_and_a_stopped_one_reports_the_gap(lab):
    member = new_member(lab, TRUSS, *FLAGS)
    member.put("compact_rev_key", "0")
    running, stopped = Archive(lab), Archive(lab)
    archiver = running.follow(member)
    stopped.finish(stopped.follow(member))
    fill(member)
    wait_for_writes(member)
    assert COMPACTED in member.log
    running.finish(archiver)
    assert (len(running.reasons()), running.records()) == (1, records(member))
    stopped.finish(stopped.follow(member))
    assert "compacted" in stopped.reasons()[1]


@pytest.mark.long
@pytest.mark.parametrize("leader", [0, 2], ids=["truss-leads", "etcd-leads"])
def test_etcd_members_apply_the_compaction_although_authentication_is_enabled(lab, leader):
    cluster = lab.cluster(truss("3.4"), ETCD, ETCD)
    member = cluster[0]
    member.flags += FLAGS
    member.restart().put("compact_rev_key", "0")
    cluster.make_leader(cluster[leader])
    member.enable_auth()
    fill(member)
    wait_for_writes(member)
    assert COMPACTED in member.log
    cluster[1].log_in("root", "secret")
    with pytest.raises(GatewayError, match="has been compacted"):
        cluster[1].get("object", revision=3)
    wait_for(lambda: len({one.hash_kv(member.revision()) for one in cluster}) == 1, "equal hashes")
