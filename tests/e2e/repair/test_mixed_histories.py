"""A member does not serve a store that is empty by mistake, or that comes from another history than its cluster's."""
import shutil

import pytest

from harness import TRUSS, snapctl
from harness.faults import SmallDisk


def assert_exits_with(member, text):
    assert member.wait() == 1 and text in member.last_line, member.last_line


def backup_with_keys(lab):
    source, path = lab.member(name="source"), lab.unique_path("backup")
    for number in range(3):
        source.put(f"key{number}", "restored")
    source.stop()
    return shutil.copy(source.db, path)


def restore(member, backup):
    snapctl("restore", "--keep-revisions", backup, "--skip-hash-check", *member.identity_flags)


@pytest.mark.parametrize("flags", [(), ("--snapshot-count=5",)], ids=["without-snapshots", "with-snapshots"])
def test_a_database_from_another_cluster_is_refused(lab, flags):
    backup, member = backup_with_keys(lab), lab.member(TRUSS, *flags)
    for number in range(12):
        member.put(f"key{number}", "own")
    member.stop()
    shutil.copy(backup, member.db)
    assert_exits_with(member.launch(), "lists no member of this cluster")
    member.db.unlink()
    assert member.start().get("key0") == "own"


def test_a_restored_database_beside_the_old_wal_is_refused(lab):
    member = lab.member()
    member.put("key", "value")
    member.stop()
    restored = lab.unique_path("restored")
    flags = [flag for flag in member.identity_flags if not flag.startswith("--data-dir")]
    snapctl("restore", "--keep-revisions", shutil.copy(member.db, lab.unique_path("backup")), "--skip-hash-check", f"--data-dir={restored}", *flags)
    shutil.copy(restored / "member/snap/db", member.db)
    assert_exits_with(member.launch(), "restored from a backup, and the WAL was not")
    member.db.unlink()
    assert member.start().revision() == 2


def test_a_member_without_its_wal_and_its_database_does_not_start_empty(lab):
    member = lab.member()
    member.stop()
    shutil.rmtree(member.data / "member/wal")
    member.db.unlink()
    assert_exits_with(member.launch(), "the WAL and the database are missing")
    assert not member.db.exists()
    shutil.rmtree(member.data / "member")
    assert member.start().count() == 0


@pytest.mark.parametrize("rejoins", [False, pytest.param(True, marks=pytest.mark.long)])
def test_an_empty_member_that_starts_before_its_restored_peers_exits(lab, rejoins):
    backup, cluster = backup_with_keys(lab), lab.cluster(TRUSS, TRUSS, TRUSS, start=False)
    for member in cluster:
        member.initial_cluster = cluster.initial_cluster
    for member in cluster[:2]:
        restore(member, backup)
    empty = cluster[2]
    empty.launch("--rejoin").wait_for_log("started the server")
    cluster.launch()
    assert_exits_with(empty, "lacks the restored keys")
    if rejoins:
        cluster[0].wait_serving()
        assert empty.start("--rejoin").count() == 3


def test_a_wiped_first_member_of_a_restored_cluster_exits(lab):
    backup, cluster = backup_with_keys(lab), lab.cluster(TRUSS, TRUSS, TRUSS, start=False)
    for member in cluster:
        member.initial_cluster = cluster.initial_cluster
    for member in cluster[1:]:
        restore(member, backup)
        member.launch()
    cluster[1].wait_serving()
    first = cluster[0]
    first.initial_cluster = f"{first.name}={first.peer_url}"
    assert_exits_with(first.launch("--rejoin"), "add the other members to --initial-cluster")


@pytest.mark.long
def test_a_majority_without_wals_names_the_way_out(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS)
    cluster[0].put("key", "value")
    cluster.assert_same_hashes()
    cluster.stop()
    for member in cluster[:2]:
        shutil.rmtree(member.data / "member/wal")
    cluster.launch()[0].wait_for_log("once with --force-new-cluster")
    cluster.kill()
    assert cluster[2].start("--force-new-cluster").get("key") == "value"


@pytest.mark.long
@pytest.mark.isolated
def test_rejoin_keeps_the_old_identity_if_the_database_does_not_fit(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS)
    member, old_id = cluster[2], cluster[2].id
    for number in range(4):
        member.put(f"key{number}", "x" * 1_000_000)
    cluster.stop()
    member.wipe()
    member.data = SmallDisk(lab, lab.dir / "small", 2).path
    cluster[0].launch()
    cluster[1].start()
    assert_exits_with(member.launch("--rejoin"), "free disk space")
    assert old_id in [int(listed["ID"]) for listed in cluster[1].call("cluster/member/list")["members"]]


@pytest.mark.long
def test_two_of_five_members_rejoin_at_the_same_time(lab):
    cluster = lab.cluster(*[TRUSS] * 5)
    cluster[0].put("key", "value")
    for member in cluster[3:]:
        member.wipe()
    cluster.launch("--rejoin")
    for member in cluster[3:]:
        assert member.wait_serving().get("key") == "value"
