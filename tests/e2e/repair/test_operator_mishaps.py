"""What operators and failing machines do to a data directory. Wherever etcd starts, Truss starts with the same keys."""
import os
import shutil

import pytest

from e2e.repair.directories import PAGE, QUICK, DataDir, put_keys
from e2e.repair.next_commands import follow
from e2e.repair.test_no_false_alarm import AND_CONTROL, TRUSS, flip_every_copy, start_as
from harness import ETCD, etcdctl, run, walctl
from harness.faults import SmallDisk, bind_mount, overwrite
from harness.namespaces import configure

WITHOUT_TEMPORARY_FILES = shutil.ignore_patterns("*.tmp")
UNPRIVILEGED = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.getuid() == 0 else []


def back_up(lab, member):
    return shutil.copytree(member.data, lab.unique_path("backup"), ignore=WITHOUT_TEMPORARY_FILES)


def test_one_member_on_a_backup_from_etcd_does_not_elect_a_stale_peer(lab):
    cluster = lab.cluster(ETCD, ETCD, ETCD, flags=["--heartbeat-interval=20", "--election-timeout=200"])
    restored, stale, complete = cluster
    cluster.assert_same_hashes()
    cluster.stop()
    backup = back_up(lab, restored)
    start_as(cluster, TRUSS)
    cluster.make_leader(complete)
    stale.stop()
    complete.put("acknowledged", "value")
    cluster.stop()
    shutil.copytree(backup, restored.data, dirs_exist_ok=True)
    stale.launch()
    restored.launch().wait_for_log("has lost data")
    assert stale.ctl("put", "other", "history", "--command-timeout=2s", code=None).code != 0
    for member in cluster.start():
        assert member.get("acknowledged") == "value"


@AND_CONTROL
def test_kubeadm_rolls_the_data_directory_back(lab, kind):
    """kubeadm copies the directory before an upgrade, and copies it back over the directory if the upgrade fails."""
    member = lab.member(ETCD, *QUICK, "--snapshot-count=5")
    put_keys(member, "key", 1, 12)
    member.stop()
    backup = back_up(lab, member)
    member.kind = TRUSS
    put_keys(member.start(), "trial", 1, 12)
    member.kill()
    run("cp", "-r", backup / "member", member.data)
    member.kind = kind
    assert set(member.start().items()) == {f"key{number}" for number in range(1, 13)}
    member.put("later", "value")
    member.kill()
    member.kind = TRUSS
    assert member.start().count() == 13


def test_a_cluster_switches_between_etcd_and_truss_with_crashes(lab):
    cluster = lab.cluster(ETCD, ETCD, ETCD)
    for turn, kinds in enumerate([(TRUSS, TRUSS, ETCD), (ETCD, TRUSS, TRUSS), (TRUSS, ETCD, TRUSS), (TRUSS,) * 3], start=1):
        cluster.leader().put(f"key{turn}", "value")
        cluster.kill()
        for member, kind in zip(cluster, kinds, strict=True):
            member.kind = kind
        assert [member.count() for member in cluster.start()] == [turn] * 3
    assert not any((member.data / "member/quarantine").exists() for member in cluster)


@AND_CONTROL
def test_a_second_corruption_follows_a_repair_and_a_crash(lab, kind):
    member = lab.member(TRUSS, *QUICK)
    values = {f"key{n}": f"value-{n:02}-" + "x" * 40 for n in range(12)}
    for key, value in values.items():
        member.put(key, value)
    member.stop()
    flip_every_copy(member.db, b"value-05-")
    member.start().call("maintenance/hash")  # This commits the replayed writes, whose only copy is in the WAL until then.
    member.kill()
    flip_every_copy(member.wal_files[-1], b"value-08-")
    member.start().kill()
    member.kind = kind
    assert member.start().items() == values


@AND_CONTROL
def test_bbolt_rewrites_the_database_of_a_killed_member(lab, kind):
    member = lab.member(TRUSS, *QUICK)
    put_keys(member, "key", 1, 5)
    put_keys(member.restart(), "key", 6, 10)
    member.kill()
    etcdctl("defrag", f"--data-dir={member.data}")
    member.kind = kind
    assert member.start().count() == 10
    assert not (member.data / "member/quarantine").exists()


@pytest.mark.isolated
@AND_CONTROL
def test_a_read_only_remount_stops_the_member_and_changes_nothing(lab, kind):
    disk = SmallDisk(lab, lab.dir / "disk", 400)
    member = lab.member(kind, *QUICK, data=disk.path / "data")
    member.put("key", "value")
    member.kill()
    configure(["mount", "-o", "remount,ro", disk.path])
    assert not member.launch().try_serving()
    assert "read-only file system" in member.log.lower() and "--rejoin" not in member.log
    fsck = walctl("fsck", member.data, code=0).out
    assert "refuses to start (unusable)" in fsck and "read-only file system" in fsck
    configure(["mount", "-o", "remount,rw", disk.path])
    assert member.start().get("key") == "value"
    assert not (member.data / "member/quarantine").exists()


@pytest.mark.parametrize("name, permissions", [("snap/db", 0), ("snap", 0), ("wal", 0), ("wal", 0o500)])
@AND_CONTROL
def test_files_without_access_are_not_taken_for_corrupt(lab, kind, name, permissions):
    """A file of another owner and a file without permissions fail in the same way."""
    member = lab.member(kind, *QUICK, "--snapshot-count=1", wrapper=UNPRIVILEGED)
    member.put("key", "value")
    member.stop()
    path = member.data / "member" / name
    mode = path.stat().st_mode
    path.chmod(permissions)
    try:
        assert not member.launch().try_serving()
    finally:
        path.chmod(mode)
    assert kind is ETCD or "permission denied" in member.log.lower()
    assert not (member.data / "member/quarantine").exists()
    if kind is TRUSS:  # etcd takes a WAL directory that it cannot list for an empty one.
        assert member.start().get("key") == "value"


@AND_CONTROL
def test_unreadable_snap_files_do_not_prevent_a_start(lab, kind):
    member = lab.member(kind, *QUICK, "--snapshot-count=5", wrapper=UNPRIVILEGED)
    put_keys(member, "key", 1, 12)
    member.stop()
    for snap in DataDir(member.data).snaps:
        snap.chmod(0)
    assert member.start().count() == 12


def test_fsck_takes_no_leftover_snap_file_for_a_loss_after_a_rollback(lab):
    """A copy of a running member can hold a sync record that is one sync ahead of its WAL."""
    member = lab.member(TRUSS, *QUICK, "--snapshot-count=5")
    put_keys(member, "key", 1, 12)
    member.stop()
    backup = DataDir(back_up(lab, member))
    last_record = int([line.split() for line in walctl("dump", "--raw", backup.path).lines if line.split()[2:3] == ["state"]][-1][1])
    overwrite(backup.wal, last_record, bytes(PAGE))
    put_keys(member.start(), "trial", 1, 12)
    member.stop()
    run("cp", "-r", backup.path / "member", member.data)
    assert [command.split()[:2] for command, _ in follow(lab, walctl("fsck", member.data, code=10))] == [["walctl", "repair"]]
    assert member.start().count() == 12


def test_a_repair_keeps_the_database_if_only_the_wal_was_rolled_back(lab):
    member = lab.member(TRUSS, *QUICK)
    member.stop()
    backup = back_up(lab, member)
    put_keys(member.start(), "key", 1, 5)
    member.stop()
    shutil.rmtree(member.data / "member/wal")
    shutil.copytree(backup / "member/wal", member.data / "member/wal")
    assert member.launch().wait() == 1 and "a copy of a running member needs --force-new-cluster once" in member.last_line
    assert "it needs `walctl repair` first" in walctl("fsck", member.data, code=11).out
    walctl("repair", member.data, code=5)  # The newer WAL may have had writes that the database lacks.
    walctl("repair", "--discard-lost", member.data)
    assert member.start().count() == 5


def test_fsck_finds_a_deleted_snap_directory_beside_a_separate_wal(lab):
    wal_dir = f"--wal-dir={lab.unique_path('wal')}"
    member = lab.member(TRUSS, *QUICK, "--snapshot-count=2", wal_dir)
    put_keys(member, "key", 1, 3)
    member.stop()
    shutil.rmtree(member.data / "member/snap")
    follow(lab, walctl("fsck", wal_dir, member.data, code=10))
    assert member.start().count() == 3


@pytest.mark.isolated
@AND_CONTROL
def test_walctl_repairs_a_wal_directory_that_is_a_mount_point(lab, kind):
    member = lab.member(kind, *QUICK)
    put_keys(member, "key", 1, 20)
    member.stop()
    data = DataDir(member.data)
    data.corrupt_entry(10)
    bind_mount(lab, data.wal.parent, data.wal.parent)
    assert "*.wal.corrupt" in walctl("repair", "--dry-run", member.data).out
    follow(lab, walctl("fsck", member.data, code=11))
    assert data.verdict() == "CLEAN" and list(member.data.glob("member/wal/*.wal.corrupt"))
    assert member.start().count() == 20
