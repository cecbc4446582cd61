"""Members repair their corrupt databases over the real peer transport."""
import re
import shlex

import pytest

from harness import ETCD, TRUSS, truss
from harness.faults import flip_bit
from harness.polling import wait_for

MARKERS = [b"<first marked value>", b"<second marked value>", b"<third marked value>"]
VERSION_FIELD = -4  # The distance from a marker to its record's version, which a member's own WAL cannot supply.


def value_of(marker):
    return marker.decode() + "x" * 1000


def fill(member, megabytes):
    for number, marker in enumerate(MARKERS):
        for _ in range(4):
            member.put("padding", "p" * 5000)
        member.put(f"marked{number}", value_of(marker))
    for number in range(4 * megabytes):
        member.put(f"large{number}", "l" * (256 << 10))


def commit(cluster):
    """Commits twice, because a member whose previous transaction lacks the corrupt record rolls back to it and asks no peer."""
    for _ in range(2):
        cluster[0].put("last")
        for member in cluster:
            member.count()
            member.call("maintenance/hash")


def corrupt(member, marker, distance=1):
    """Flips a bit in every copy of the marker, because the file also holds stale pages."""
    offsets = [match.start() for match in re.finditer(re.escape(marker), member.db.read_bytes())]
    assert offsets
    for offset in offsets:
        flip_bit(member.db, offset + distance)


def forget_first_entries(cluster):
    """Renumbers the WAL segment, which is how a WAL looks after its first segment was purged."""
    for member in cluster:
        (segment,) = member.wal_files
        segment.rename(segment.with_name("0000000000000001-0000000000000000.wal"))


def assert_intact(cluster):
    for member in cluster:
        for number, marker in enumerate(MARKERS):
            assert member.get(f"marked{number}") == value_of(marker)
    cluster.assert_same_hashes()


def test_a_running_leader_fetches_only_the_corrupt_page(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS)
    leader = cluster.leader()
    fill(leader, 8)
    commit(cluster)
    corrupt(leader, MARKERS[0])
    # The read fails, unless etcdctl retries it after the repair.
    assert leader.ctl("get", "marked0", "--command-timeout=1s", code=None).lines in ([], ["marked0", value_of(MARKERS[0])])
    wait_for(lambda: "repaired the database" in leader.log, "the repair")
    leader.wait_serving()
    assert 0 < leader.metrics()["truss_storage_repair_fetched_bytes_total"] < 64 << 10
    assert_intact(cluster)


def test_three_members_that_cannot_start_repair_each_other(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--snapshot-count=5"])
    fill(cluster.leader(), 1)
    commit(cluster)
    cluster.kill()
    forget_first_entries(cluster)
    for member, marker in zip(cluster, MARKERS):
        corrupt(member, marker, VERSION_FIELD)
    waiting = cluster[0].launch()
    waiting.wait_for_log("cannot repair the database yet")
    assert [waiting.peer_http("/members", headers=headers).status for headers in ({}, {"Origin": "https://page.example"})] == [503, 400]
    waiting.kill()
    cluster.start()
    assert_intact(cluster)
    assert all(" from member " in member.log for member in cluster)


def member_among_etcd(lab):
    cluster = lab.cluster(ETCD, ETCD, truss("3.4"), flags=["--snapshot-count=5"])
    member = cluster[2]
    fill(member, 1)
    commit(cluster)
    member.stop()
    forget_first_entries([member])
    return cluster, member


def test_a_member_takes_the_missing_records_from_a_snapshot_of_etcd(lab):
    cluster, member = member_among_etcd(lab)
    corrupt(member, MARKERS[0], VERSION_FIELD)
    member.start()
    assert " from member " in member.log
    assert_intact(cluster)


@pytest.mark.long
def test_the_command_for_a_cluster_of_etcd_members_leads_to_a_serving_member(lab):
    cluster, member = member_among_etcd(lab)
    member.db.unlink()
    cluster[0].put("newer", "than the member's WAL")
    member.launch()
    assert not member.try_serving()
    _, source, target = shlex.split(re.search(r"run `(mv .*?)`", member.log)[1])
    (member.data / source).rename(target)
    member.start("--rejoin")
    assert_intact(cluster)
