"""Directories that etcd serves raise no alarm in Truss, and `walctl` advises nothing that loses more than a start does."""
import json
import shutil
import time

import pytest

from e2e.repair.next_commands import follow
from harness import ETCD, boltctl, truss, wait_for, walctl
from harness.faults import flip_bit

TRUSS = truss("3.4")
AND_CONTROL = pytest.mark.parametrize("kind", [ETCD, TRUSS], ids=["etcd", "truss"])


def start_as(cluster, kind):
    for member in cluster:
        member.kind = kind
    cluster.start()


def flip_every_copy(path, text):
    contents, at = path.read_bytes(), 0
    assert text in contents
    while (at := contents.find(text, at + 1)) >= 0:
        flip_bit(path, at)


def rolled_back_cluster(lab):
    """Returns a stopped cluster on which Truss has run, and whose backups from etcd were then copied over its directories."""
    cluster = lab.cluster(ETCD, ETCD, ETCD)
    cluster[0].put("before", "value")
    cluster.assert_same_hashes()
    cluster.stop()
    backups = [shutil.copytree(member.data, lab.unique_path("backup"), ignore=shutil.ignore_patterns("*.tmp")) for member in cluster]
    for _ in range(2):
        start_as(cluster, TRUSS)
        cluster[0].put("trial", "x" * 5000)
        cluster.stop()
    for member, backup in zip(cluster, backups, strict=True):
        shutil.copytree(backup, member.data, dirs_exist_ok=True)
    return cluster


def test_the_members_of_a_rolled_back_cluster_start_far_apart(lab):
    cluster = rolled_back_cluster(lab)
    first = cluster[0].launch()
    wait_for(lambda: "asking the other members" in first.log, "the first member to ask its peers")
    first.kill()
    first.launch()
    cluster[1].launch()
    time.sleep(8)  # This is 16 election timeouts.
    cluster.start()
    for member in cluster:
        assert set(member.items()) == {"before"}
        assert not (member.data / "member/lost-data").exists()


@pytest.mark.parametrize("etcd_runs_again", [True, False])
def test_a_cluster_migrates_again_after_a_backup_was_copied_over_the_first_attempt(lab, etcd_runs_again):
    cluster = rolled_back_cluster(lab)
    if etcd_runs_again:
        start_as(cluster, ETCD)
        cluster.assert_same_hashes()
        cluster.kill()
    # Unless etcd has run, only the peers can show that the whole cluster was rolled back.
    row = "stale-sync-record" if etcd_runs_again else "lost-entries"
    assert json.loads(walctl("fsck", "-o", "json", cluster[0].data).out)["member"]["cases"] == [row]
    assert "lacks" not in boltctl("info", cluster[0].db).err
    start_as(cluster, TRUSS)
    for member in cluster:
        assert set(member.items()) == {"before"}
        assert not (member.data / "member/lost-data").exists()


@pytest.mark.parametrize("separate_wal", [False, True])
def test_a_member_switches_between_etcd_and_truss_with_crashes(lab, separate_wal):
    wal_dir = [f"--wal-dir={lab.unique_path('wal')}"] if separate_wal else []
    member = lab.member(ETCD, *wal_dir)
    for turn, kind in enumerate([TRUSS, ETCD, TRUSS, ETCD, TRUSS], start=1):
        member.put(f"key{turn}", "value")
        member.kill()
        assert "A Truss member starts (intact)" in walctl("fsck", *wal_dir, member.data).out
        member.kind = kind
        assert member.start().count() == turn
    assert not (member.data / "member/quarantine").exists()


@AND_CONTROL
def test_a_member_starts_on_a_database_that_another_program_has_edited(lab, kind):
    member = lab.member(TRUSS)
    member.put("key", "value")
    member.stop()
    boltctl("surgery", "remove-bucket", member.db, "--bucket", "alarm", "--in-place", "--discard-original")
    member.kind = kind
    assert member.start().get("key") == "value"
    assert not (member.data / "member/quarantine").exists()


@AND_CONTROL
def test_walctl_combines_a_corrupt_wal_and_a_corrupt_database(lab, kind):
    member = lab.member(TRUSS)
    values = {f"key{n}": f"value-{n:02}-" + "x" * 40 for n in range(12)}
    for key, value in values.items():
        member.put(key, value)
    member.stop()
    flip_every_copy(member.db, b"value-05-")
    flip_every_copy(member.wal_files[-1], b"value-08-")
    fsck = walctl("fsck", member.data, code=11)
    assert "repairs the directory without a loss" in fsck.out
    assert [command.split()[:2] for command, _ in follow(lab, fsck)] == [["walctl", "repair"]]
    assert member.db.with_name("db.broken").exists() and (member.data / "member/wal.broken.1").is_dir()
    member.kind = kind
    assert member.start().items() == values
