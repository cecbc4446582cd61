"""`walctl repair --backup` replaces a lost database without losing the writes after the backup, or changes nothing."""
import re
import shutil

import pytest

from e2e.repair.directories import PAGE, QUICK, DataDir, put_keys
from e2e.repair.next_commands import type_in
from e2e.repair.test_no_false_alarm import flip_every_copy
from harness import ETCD, TRUSS, run, snapctl, walctl
from harness.faults import overwrite


class History:
    """A stopped member with 30 keys. It was restored from `seed`, so its WAL lacks the first five keys."""

    def __init__(self, lab, kind):
        self.lab, self.kind = lab, kind
        stranger = lab.member(kind, *QUICK)
        put_keys(stranger, "key", 1, 5)
        self.seed = self.save(stranger)
        stranger.stop()
        self.member = lab.member(kind, *QUICK, "--snapshot-count=8", start=False)
        snapctl("restore", "--keep-revisions", self.seed, *self.member.identity_flags)
        put_keys(self.member.start(), "key", 6, 10)
        self.backup = self.save(self.member)
        self.member.stop()
        fork = self.copy()
        put_keys(self.member.start(), "key", 11, 30)
        self.hash = self.member.hash_kv()
        self.member.stop()
        self.fork, self.newer = self.continued(fork, 3), self.continued(self.copy(), 1)

    def save(self, member):
        path = self.lab.unique_path("backup", ".db")
        snapctl("save", path, "--endpoints", member.endpoint)
        return path

    def copy(self):
        return DataDir(self.member.data).copy(self.lab.unique_path("copy"))

    def continued(self, data, writes):
        member = self.lab.member(self.kind, *QUICK, data=data.path)
        put_keys(member, "other", 1, writes)
        backup = self.save(member)
        member.stop()
        return backup


@pytest.fixture(scope="module", params=[ETCD, TRUSS], ids=str)
def history(request, module_lab):
    return History(module_lab, request.param)


DAMAGE = {
    "empty": lambda data: data.db.write_bytes(b""),
    "missing": lambda data: data.db.unlink(),
    "corrupt": lambda data: overwrite(data.db, 2 * PAGE, bytes(data.db.stat().st_size - 2 * PAGE)),
    "no snap directory": lambda data: shutil.rmtree(data.db.parent),
    "old entry corrupt too": lambda data: (data.db.unlink(), flip_every_copy(data.wal, b"value 7")),
}


@pytest.mark.parametrize("damage", DAMAGE)
def test_the_first_advice_keeps_every_write(lab, history, damage):
    data = history.copy()
    DAMAGE[damage](data)
    damaged = data.db.read_bytes() if data.db.exists() else None
    command = re.search("(?:`|^next: )([^`\n]*)", walctl("fsck", data.path, code=None).out.split("This check")[0], re.M)[1]
    assert command == f"walctl repair --backup BACKUP {data.path}"
    repair = type_in(lab, command.replace("BACKUP", str(history.backup)))
    assert repair.code == 0 and data.verdict() == "CLEAN", repair.output
    assert damaged is None or data.db.with_name("db.broken").read_bytes() == damaged
    member = lab.member(history.kind, *QUICK, data=data.path)
    assert (member.count(), member.hash_kv()) == (30, history.hash)


def test_later_snap_files_do_not_make_etcd_purge_the_one_that_it_needs(lab):
    member = lab.member(ETCD, *QUICK, "--snapshot-count=3")
    put_keys(member, "key", 1, 5)
    backup = lab.unique_path("backup", ".db")
    snapctl("save", backup, "--endpoints", member.endpoint)
    put_keys(member, "key", 6, 30)
    member.stop()
    data = DataDir(member.data)
    data.db.unlink()
    walctl("repair", "--backup", backup, data.path)
    repaired = lab.member(ETCD, *QUICK, data=data.path)
    assert repaired.count() == 30
    assert repaired.restart().count() == 30


def fingerprint(data):
    return run("find", data.path, "-printf", "%p %s %T@\n").out


@pytest.mark.parametrize("backup, reason", [("seed", "another cluster"), ("fork", "not belong|another history"), ("newer", "newer than the WAL"),
                                            ("backup", "in between would be missing")])
def test_a_backup_that_does_not_continue_into_the_wal_is_rejected(history, backup, reason):
    data = history.copy()
    data.db.write_bytes(b"")
    if backup == "backup":
        flip_every_copy(data.wal, b"value 20")
    before = fingerprint(data)
    assert re.search(reason, walctl("repair", "--backup", getattr(history, backup), data.path, code=5).err)
    assert fingerprint(data) == before


def test_a_dry_run_and_a_corrupt_backup_change_nothing(lab, history):
    data = history.copy()
    data.db.unlink()
    before = fingerprint(data)
    assert "replays the WAL" in walctl("repair", "--dry-run", "--backup", history.backup, data.path).out
    walctl("repair", "--backup", lab.write("corrupt.db", history.backup.read_bytes().replace(b"value 3", b"value X")), data.path, code=4)
    assert fingerprint(data) == before


def test_a_running_member_keeps_its_database(lab, history):
    data = history.copy()
    member = lab.member(history.kind, *QUICK, data=data.path)
    walctl("repair", "--backup", history.backup, data.path, code=5)
    assert member.restart().count() == 30


def test_a_truncated_hash_is_no_excuse(lab, history):
    data = history.copy()
    data.db.unlink()
    assert "truncated" in walctl("repair", "--backup", lab.write("short.db", history.backup.read_bytes()[:-10]), data.path, code=4).err


def test_a_freshly_restored_database_is_rejected_because_nothing_ties_it_to_the_wal(lab, history):
    data, again = history.copy(), lab.unique_path("again")
    data.db.write_bytes(b"")
    flags = [str(flag).replace(str(history.member.data), str(again)) for flag in history.member.identity_flags]
    snapctl("restore", "--keep-revisions", history.seed, *flags)
    before = fingerprint(data)
    assert "freshly restored" in walctl("repair", "--backup", DataDir(again).db, data.path, code=5).err
    assert fingerprint(data) == before


FORKS = {
    "deletes another key": (["del", "b"], ["role", "add", "r"], 5),
    "adds another role": (["del", "a"], ["role", "add", "other"], 5),
    "grants another lease": (["del", "a"], ["role", "add", "r"], 6),
}


def test_a_fork_with_the_same_puts_is_rejected(lab):
    def continue_with(data, delete, role, lease):
        member, backup = lab.member(TRUSS, *QUICK, data=data.path), lab.unique_path("backup", ".db")
        member.ctl(*delete)
        member.ctl(*role)
        member.call("lease/grant", ID=lease, TTL=3600)
        member.put("last", "equal")
        snapctl("save", backup, "--endpoints", member.endpoint)
        member.stop()
        return backup

    origin = lab.member(TRUSS, *QUICK)
    for key in "ab":
        origin.put(key, "common")
    origin.stop()
    data = DataDir(origin.data)
    forks = [continue_with(data.copy(lab.unique_path("fork")), *requests) for requests in FORKS.values()]
    own = continue_with(data, ["del", "a"], ["role", "add", "r"], 5)
    data.db.write_bytes(b"")
    for backup in forks:
        assert re.search("not belong|another history", walctl("repair", "--backup", backup, data.path, code=5).err)
    walctl("repair", "--backup", own, data.path)
