"""The verdict of `walctl fsck` agrees with what the member does, and its advice names the recovery that keeps the most keys."""
import os
import re
import shutil

import pytest

from e2e.repair.directories import DataDir, put_keys
from e2e.repair.next_commands import follow, next_command
from e2e.repair.test_no_false_alarm import flip_every_copy
from harness import BIN, TRUSS, boltctl, run, snapctl, walctl
from harness.faults import overwrite


def stopped_with_keys(lab, count, *flags):
    member = lab.member(TRUSS, *flags)
    put_keys(member, "key", 1, count)
    member.stop()
    return member


def test_a_deleted_snap_directory_is_rebuilt_from_a_complete_wal(lab):
    member = stopped_with_keys(lab, 3, "--snapshot-count=2")
    shutil.rmtree(member.data / "member/snap")
    follow(lab, walctl("fsck", member.data, code=10))
    walctl("fsck", member.data, code=0)
    assert member.start().count() == 3


def test_a_restored_member_without_its_snap_directory_is_not_clean(lab):
    restored = lab.dir / "restored"
    snapctl("restore", stopped_with_keys(lab, 3).data, "--data-dir", restored)
    shutil.rmtree(restored / "member/snap")
    assert "refuses to start" in walctl("fsck", restored, code=13).out


def test_a_member_without_its_snap_directory_recovers_from_its_peers(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS)
    member = cluster[2]
    cluster.leader().put("key", "value")
    member.stop()
    shutil.rmtree(member.data / "member/wal")  # the new WAL does not start at the first entry
    member.start().stop()
    shutil.rmtree(member.data / "member/snap")
    report = walctl("fsck", member.data, code=13)
    assert report.lines[0].startswith("Start the member; it repairs itself from its peers") and "recovers from the other members" in report.out
    assert "no member has" not in report.out  # fsck has asked none.
    assert member.start().get("key") == "value"


def test_fsck_claims_nothing_about_peers_that_it_has_not_asked(lab):
    source = stopped_with_keys(lab, 3)
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, start=False)
    for member in cluster:  # After a restore, the WAL does not have the oldest writes.
        member.initial_cluster = cluster.initial_cluster
        snapctl("restore", source.data, *member.identity_flags)
    member = cluster.start()[2]
    member.put("later", "value")
    member.restart().put("last", "value")
    member.stop()
    member.db.write_bytes(member.db.read_bytes().replace(b"value 1", b"#" * 7))
    report = walctl("fsck", "-o", "json", member.data, code=13).json
    assert report["action"].startswith("Start the member; it repairs itself from its peers")
    assert report["member"]["detail"].startswith("this member has no intact copy of")
    assert member.start().count() == 5


def test_the_database_of_another_cluster_can_be_moved_aside(lab):
    member = stopped_with_keys(lab, 5)
    shutil.copy(DataDir(stopped_with_keys(lab, 1).data).db, DataDir(member.data).db)
    follow(lab, walctl("fsck", member.data, code=13))
    assert member.start().count() == 5


@pytest.mark.parametrize("offline", [True, False])
def test_the_entries_before_a_lost_one_are_kept(lab, offline):
    member = stopped_with_keys(lab, 1)
    data = DataDir(member.data)
    early = data.db.read_bytes()
    put_keys(member.start(), "key", 2, 5)
    member.put("lost", "needle")
    member.put("later", "value")
    member.stop()
    data.db.write_bytes(early)
    with data.wal.open("r+b") as wal:
        wal.seek(wal.read(1 << 20).index(b"needle"))
        wal.write(b"NEEDLE")
    fsck = walctl("fsck", member.data, code=12)
    walctl("repair", member.data, code=5)
    if offline:
        count = "(entries: 2, readable writes to keys: 1, unreadable: 1)"
        assert count in walctl("repair", "--discard-lost", "--dry-run", member.data).err
        discarded = data.copy(lab.dir / "discarded")
        walctl("repair", "--discard-lost", discarded.path)
        assert "lacks" not in boltctl("salvage", discarded.path, "--to", lab.dir / "salvaged.db").err
        steps = follow(lab, fsck)
        assert [command.split()[1] for command, _ in steps] == ["repair", "reset-members"] and count in steps[0][1].err
    flags = [] if offline else re.search(r"once with (.*)\. That can keep more", fsck.out)[1].split()
    assert member.start(*flags).count() == 5 and member.revision() > 1_000_000_000


@pytest.mark.parametrize("deleted", [True, False], ids=["deleted", "never-committed"])
def test_without_a_database_the_entries_before_a_lost_one_are_kept(lab, deleted):
    member = lab.member(TRUSS, "--backend-batch-interval=1h")
    put_keys(member, "key", 1, 5)
    member.put("lost", "needle-value")
    put_keys(member, "key", 7, 10)
    member.kill()
    if deleted:
        member.db.unlink()
    flip_every_copy(member.wal_files[-1], b"needle-value")
    fsck = walctl("fsck", member.data, code=12)
    assert not follow(lab, fsck)
    flags = re.search(r"start a Truss member once with (.*)\. `walctl log", fsck.out)[1].split()
    assert member.start(*flags).count() == 5 and member.revision() > 1_000_000_000


def test_a_write_that_is_corrupt_in_both_files_costs_one_key(lab):
    member = stopped_with_keys(lab, 100)
    put_keys(member.start("--backend-batch-interval=1h"), "key", 101, 110)  # The last transaction then holds the lost write.
    member.put("lost", "needle-value")
    put_keys(member, "key", 111, 120)
    member.stop()
    flip_every_copy(member.db, b"needle-value")
    flip_every_copy(member.wal_files[-1], b"needle-value")
    before = member.db.read_bytes()
    for flags in [], [f"--initial-cluster={member.name}={member.peer_url},removed=http://127.0.0.1:{lab.port()}"]:
        assert member.launch(*flags).wait() == 1
        assert "boltctl salvage" in member.last_line and member.db.read_bytes() == before
    assert [command.split()[1] for command, _ in follow(lab, walctl("fsck", member.data, code=13))] == ["salvage", "restore"]
    assert lab.member(TRUSS, data=member.data.with_name(member.data.name + ".restored")).count() == 120


def test_a_repairable_database_is_not_salvaged_if_the_wal_reaches_further(lab):
    member = stopped_with_keys(lab, 5)
    put_keys(member.start(), "key", 6, 100)
    member.stop()
    put_keys(member.start("--backend-batch-interval=1h"), "key", 101, 110)
    member.put("lost", "needle-value")
    member.kill()
    flip_every_copy(member.db, b"value 55")
    flip_every_copy(member.wal_files[-1], b"needle-value")
    assert member.launch().wait() == 1 and "--force-new-cluster" in member.last_line
    steps = follow(lab, walctl("fsck", member.data, code=13))
    assert [command.split()[1] for command, _ in steps] == ["repair", "reset-members"] and "(entries: 1," in steps[0][1].err
    assert (member.start().count(), member.get("key55")) == (110, "value 55") and member.revision() > 1_000_000_000


def test_snap_files_that_survive_a_rollback_are_no_loss(lab):
    member = stopped_with_keys(lab, 7, "--snapshot-count=5")
    backup = DataDir(member.data).copy(lab.unique_path("backup"))
    put_keys(member.start(), "trial", 1, 20)
    member.stop()
    run("cp", "-a", backup.path / "member", member.data)
    assert "newer than the WAL and the database" in walctl("fsck", member.data, code=0).out
    walctl("migrate", "--target-version=3.6", member.data)
    remembered = DataDir(member.data).copy(lab.unique_path("remembered")).path
    walctl("reset-members", f"--initial-cluster={member.name}={member.peer_url}", remembered)
    assert lab.member(TRUSS, data=remembered).count() == 7
    assert member.start().count() == 7
    member.stop()
    walctl("fsck", member.data, code=0)


@pytest.mark.parametrize("pattern", ["db", "*.wal"])
def test_a_file_that_the_member_cannot_write_is_reported(lab, pattern):
    member = stopped_with_keys(lab, 1)
    member.wrapper = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.getuid() == 0 else []
    next(member.data.rglob(pattern)).chmod(0o400)
    assert "refuses to start (unusable)" in run(*member.wrapper, BIN / "walctl", "fsck", member.data).out
    assert not member.launch().try_serving()


@pytest.mark.parametrize("name, warning", [("wal/last-sync", "sync record is unreadable"), ("wal/copy.wal", "not read"), ("snap/db", "meta page 0")])
def test_no_file_is_left_out_silently(lab, name, warning):
    member = stopped_with_keys(lab, 1)
    assert not walctl("fsck", member.data).err
    (member.data / "member" / name).touch()
    overwrite(member.data / "member" / name, 0, b"?" * 4096)
    for command in "fsck", "info", "verify", "survey":
        assert warning in walctl(command, member.data, code=None).err


def test_advice_survives_any_name_of_the_directory(lab):
    member, name = stopped_with_keys(lab, 3), "-it's $(touch x)\n\x1b[2J"
    member.wal_files[-1].write_bytes(b"")
    (member.data / "member/wal/last-sync").unlink()
    member.data.rename(lab.dir / name)
    [(command, _)] = follow(lab, walctl("fsck", "--", name, cwd=lab.dir, code=13))
    assert command.isprintable() and not (lab.dir / "x").exists()
    member.data = lab.dir / f"{name}.restored"
    assert member.start().count() == 3 and member.call("cluster/member/list")["members"][0]["peerURLs"] == [member.peer_url]


def test_a_suggested_command_has_no_password(lab):
    member = lab.member()
    member.put("key", "old")
    snapctl("save", lab.dir / "backup", "--endpoints", member.endpoint)
    member.put("key", "new")
    member.enable_auth("hunter2")
    for login in ["--user", "root:hunter2"], ["--user=root:hunter2"], ["--user=root", "--password", "hunter2"], ["--password=hunter2", "--user=root"]:
        refusal = snapctl("undelete", *login, "--prefix=key", "--from", lab.dir / "backup", "--to", member.endpoint, code=5)
        assert re.search("^next: .*--user.root ", refusal.out, re.M) and "hunter2" not in refusal.output


@pytest.mark.parametrize("separate", [False, True])
def test_a_failed_salvage_leads_to_the_complete_wal(lab, separate):
    flags = [f"--wal-dir={lab.dir}/wal"] * separate
    member = stopped_with_keys(lab, 3, *flags)
    member.db.write_bytes(bytes(8192) if separate else member.db.read_bytes()[:8192])
    follow(lab, boltctl("salvage", member.data, *flags, "--to", lab.dir / "salvaged", code=4))
    walctl("fsck", member.data, *flags, code=0)
    assert member.start().count() == 3


def test_a_wiped_member_is_not_restored_beside_its_cluster(lab):
    member = stopped_with_keys(lab, 1)
    (member.data / "member/lost-data").touch()
    fsck = walctl("fsck", member.data, code=13)
    assert not next_command(fsck) and "replace this member" in fsck.out


def test_a_replacement_does_not_rename_a_separate_wal_directory(lab):
    member = stopped_with_keys(lab, 1)
    wal = (member.data / "member/wal").rename(lab.dir / "mount-point")
    (member.data / "member/lost-data").touch()
    report = walctl("fsck", member.data, "--wal-dir", wal, code=13).out
    assert "move the files out of its --wal-dir" in report and f"mv {wal}" not in report


def test_no_advice_reads_a_pipe_again(lab):
    member = stopped_with_keys(lab, 60)
    flip_every_copy(member.db, b"value 55")
    assert next_command(snapctl("verify", "-", "--skip-hash-check", stdin=member.db.read_bytes(), code=1)) == "boltctl salvage --help"
