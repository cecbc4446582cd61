"""With `--auto-disarm`, a Kubernetes cluster whose history has filled the quota compacts it and accepts writes again."""
import time

import pytest

from e2e.backup.archive import Archive, new_member, records
from e2e.cluster.snapshot_download import SnapshotDownload
from harness import ETCD, TRUSS, truss, wait_for
from harness.clients import GatewayError
from harness.faults import FaultyDisk, SmallDisk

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


@pytest.mark.long
def test_the_history_stays_if_an_etcd_member_has_raised_the_alarm(lab):
    cluster = lab.cluster(truss("3.4"), truss("3.4"), ETCD, start=False)
    for member in cluster[:2]:
        member.flags += FLAGS
    cluster.start().make_leader(cluster[0])
    first = cluster[0].put("compact_rev_key", "0")
    for _ in range(34):
        cluster[0].put("object", "v" * 100_000)
    cluster[2].call("maintenance/alarm", action="ACTIVATE", alarm="NOSPACE", memberID=cluster[2].call("maintenance/status")["header"]["member_id"])
    cluster[0].wait_for_log("another member does not clear its own NOSPACE alarm")
    assert cluster[0].get("compact_rev_key", revision=first) == "0"


@pytest.mark.long
@pytest.mark.isolated
@pytest.mark.parametrize("advances", [False, True], ids=["stalled", "slow"])
def test_without_room_for_a_copy_only_a_stalled_download_is_aborted(lab, advances):
    member = lab.cluster(TRUSS, flags=FLAGS, start=False)[0]
    disk = SmallDisk(lab, member.data, 200)
    member.start().put("compact_rev_key", "0")
    for _ in range(35):
        member.put("object", "v" * 100_000)
    download = SnapshotDownload(member)
    disk.fill(leave=7 << 20)
    fill(member)
    if advances:
        for _ in range(45):  # This takes longer than a download may stall, and never empties the member's send queue.
            download.advance(8192)
            time.sleep(1)
    else:
        wait_for_writes(member)
    assert (download.finish() > 3_500_000) == advances
    wait_for_writes(member)


@pytest.mark.long
@pytest.mark.isolated
def test_writes_resume_on_a_slow_disk(lab):
    member = lab.cluster(TRUSS, flags=FLAGS, start=False)[0]
    disk = FaultyDisk(lab, member.data)
    member.start().put("compact_rev_key", "0")
    fill(member)
    disk.slow_syncs(0.5)
    wait_for_writes(member)
