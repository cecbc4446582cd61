"""The only member refuses a directory that lacks its last writes, also in a copy, until --force-new-cluster accepts the loss."""
import os
import shutil

import pytest

from harness import ETCD, boltctl, snapctl, truss, walctl
from harness.faults import flip_bit, overwrite

SMALL = 1 << 16  # The tests' entries fit into this part of a segment.
VALUE = "v" * 2000
COPY_ADVICE = "a copy of a running member needs --force-new-cluster once"


def read_wal(member):
    with open(member.wal_files[-1], "rb") as segment:
        return segment.read(SMALL)


def killed_member(lab):
    """Returns a member whose last three writes are only in its WAL, and the offset at which they begin."""
    member = lab.member(truss("3.4"))
    member.put("applied", VALUE)
    member.restart("--backend-batch-interval=1h").put("kept", VALUE)
    end = (len(read_wal(member).rstrip(b"\0")) + 7) // 8 * 8
    for key in "first", "second", "third":
        member.put(key, VALUE)
    member.kill()
    os.truncate(member.wal_files[-1], SMALL)
    return member, end


def check_tools_warn(lab, member, source, warning):
    snapshot, restored = lab.unique_path("cut"), lab.unique_path("restored")
    for command in (["cut", member.db, snapshot], ["restore", member.db, "--skip-hash-check", "--data-dir", restored], ["status", source],
                    ["hashkv", source], ["verify", member.data, "--skip-hash-check"], ["diff", source, snapshot],
                    ["history", source]):
        assert warning in snapctl(*command).err, command
    for command in (["keys", member.data, "key"], ["info", member.db], ["top", member.db],
                    ["compact", member.db, "--to", lab.unique_path("compacted")]):
        assert warning in boltctl(*command).err, command
    assert warning in boltctl("compact", member.data, "--to", lab.unique_path("compacted"), code=5).err


def test_the_tools_warn_if_they_cannot_see_the_wal(lab):
    member, _ = killed_member(lab)
    shutil.move(member.data / "member/wal", lab.unique_path("wal-dir"))
    check_tools_warn(lab, member, member.db, "the database can lack the last acknowledged writes")
    assert "pass --wal-dir" in snapctl("status", member.data, code=5).err
    (lab.dir / "other/snap").mkdir(parents=True)
    (lab.dir / "other/wal").mkdir()
    (lab.dir / "other/snap/db").symlink_to(member.db)
    assert "can lack the last acknowledged writes" in snapctl("cut", lab.dir / "other/snap/db", lab.unique_path("cut")).err
    assert "last acknowledged writes" in boltctl("salvage", member.data, "--to", lab.dir / "salvaged", code=1).err
    (member.data / "member/wal").mkdir()
    assert "can lack the last acknowledged writes" in snapctl("status", member.db).err


@pytest.mark.parametrize("moved", [False, True], ids=["plain", "snap-is-a-link"])
def test_every_spelling_of_the_database_belongs_to_its_member(lab, moved):
    member, _ = killed_member(lab)
    snap = member.db.parent
    if moved:
        snap.symlink_to(snap.rename(lab.dir / "volume"))
    (lab.dir / "link").symlink_to(member.db)
    (lab.dir / "directory").symlink_to(snap)
    shutil.copy(member.db, snap / "copy")
    (lab.dir / "x/y").mkdir(parents=True)
    (lab.dir / "x/y/up").symlink_to(os.path.relpath(member.db, lab.dir / "x/y"))
    (lab.dir / "xy").symlink_to("x/y")
    (lab.dir / "other/snap").mkdir(parents=True)
    (lab.dir / "other/snap/db").symlink_to(member.db)
    for number in range(12):
        (lab.dir / f"chain{number}").symlink_to(f"chain{number - 1}" if number else "link")
    paths = f"{snap}/./db", "link", "directory/db", "xy/up", "chain11", "other/snap/db"
    spellings = [(snap.parent, "snap/db"), *((lab.dir, path) for path in paths)]
    for cwd, path in spellings if moved else [(snap, "db"), *spellings]:  # Nothing in the other volume names the member.
        assert "the database lacks the last" in snapctl("cut", path, lab.unique_path("cut"), cwd=cwd).err, path
        assert "the database lacks the last" in boltctl("compact", path, "--to", lab.unique_path("compacted"), cwd=cwd).err, path
        boltctl("salvage", path, "--to", salvaged := lab.unique_path("salvaged"), cwd=cwd)
        assert "third" in snapctl("get", salvaged, "third").out, path
    assert boltctl("keys", "copy", "key", cwd=snap).err == ""
    boltctl("compact", lab.dir / "link", "--in-place")
    assert (lab.dir / "link").is_symlink() and (snap / "db.original").exists()


def test_the_tools_report_the_writes_that_are_only_in_the_wal(lab):
    member, _ = killed_member(lab)
    check_tools_warn(lab, member, member.db, "the database lacks the last")
    assert "lacks" not in boltctl("salvage", member.data, "--to", lab.dir / "salvaged").err  # It replays the WAL.
    member.start().stop()
    assert boltctl("keys", lab.dir / "salvaged", "key").out == boltctl("keys", member.data, "key").out
    assert boltctl("keys", member.data, "key").err == ""
    assert "lacks" not in snapctl("cut", member.data, lab.unique_path("cut")).err


def move_to_a_copy(member):
    member.data = shutil.copytree(member.data, member.data.with_suffix(".copy"), ignore=shutil.ignore_patterns("*.tmp"))


def contents(member):
    return {path: path.read_bytes() for path in member.data.rglob("*") if path.is_file() and path.suffix != ".tmp"}


LOSSES = {
    "between records": lambda wal, end: overwrite(wal, end, bytes(SMALL - end)),
    "inside a record": lambda wal, end: overwrite(wal, end + 700, bytes(SMALL - end - 700)),
    "truncated": lambda wal, end: os.truncate(wal, end + 700),
    "overtaken by the writer": lambda wal, end: overwrite(wal, end, bytes(1000)),
}


@pytest.mark.parametrize("copied", [False, True])
@pytest.mark.parametrize("name", LOSSES)
def test_lost_writes_stop_the_member_until_it_is_forced(lab, name, copied):
    member, end = killed_member(lab)
    LOSSES[name](member.wal_files[-1], end)
    if copied:
        move_to_a_copy(member)
    before = contents(member)
    assert walctl("fsck", member.data, code=12).lines[1].startswith("LOST")
    assert member.launch().wait() == 1
    assert " lost, and no other member has a copy" in member.last_line and COPY_ADVICE in member.last_line
    assert contents(member) == before
    assert set(member.start("--force-new-cluster").items()) == {"applied", "kept"}
    assert member.restart().count() == 2


def test_a_complete_copy_of_a_killed_member_starts(lab):
    member, _ = killed_member(lab)
    move_to_a_copy(member)
    assert member.start().count() == 5


def test_a_copy_with_a_flipped_bit_is_refused(lab):
    member, end = killed_member(lab)
    move_to_a_copy(member)
    flip_bit(member.wal_files[-1], end + 700)
    assert member.launch().wait() == 1


def test_a_copy_whose_database_was_copied_last_must_be_forced(lab):
    member = lab.member(truss("3.4"))
    member.put("first", VALUE)
    copy = lab.unique_path("copy")
    shutil.copytree(member.data / "member/wal", copy / "member/wal", ignore=shutil.ignore_patterns("*.tmp"))
    member.put("second", VALUE)
    member.stop()
    shutil.copytree(member.data / "member/snap", copy / "member/snap")
    member.data = copy
    assert member.launch().wait() == 1 and COPY_ADVICE in member.last_line
    member.start("--force-new-cluster").put("third", VALUE)
    assert member.restart().count() == 3


def test_a_backup_from_etcd_can_be_copied_over_the_directory(lab):
    member = lab.member(ETCD)
    member.put("first", "value")
    member.stop()
    backup = shutil.copytree(member.data, lab.unique_path("backup"), ignore=shutil.ignore_patterns("*.tmp"))
    member.kind = truss("3.4")
    member.start().put("second", "value")
    member.stop()
    shutil.copytree(backup, member.data, dirs_exist_ok=True)
    assert "older than its sync record" in walctl("fsck", member.data).out
    member.start().wait_for_log("older than its sync record")
    assert member.count() == 1
