"""Without a sync record, a sole voter and walctl tell a truncated WAL from a torn write. In doubt, only walctl refuses."""
import os
import re
import shutil

import pytest

from e2e.repair.damaged import SECTOR, WAL_BYTES
from e2e.repair.directories import PAGE, QUICK, TORN_RECORD, DataDir, put_keys
from e2e.repair.next_commands import next_command
from e2e.tools.test_cut_replays_wal import killed_after
from harness import ETCD, TRUSS, wait_for, walctl
from harness.faults import overwrite

pytestmark = pytest.mark.asan

FORCE = "--force-new-cluster", "--bump-revision=1000000000", "--mark-compacted"
LOSSES = {"removed": lambda data: data.db.unlink(), "unreadable": lambda data: overwrite(data.db, 0, bytes(2 * PAGE))}


@pytest.fixture(scope="module")
def original(module_lab):
    """etcd's directory with 31 keys, and with snapshots near the entries 13 and 26. The last entry spans several sectors."""
    member = module_lab.member(ETCD, *QUICK, "--snapshot-count=12")
    put_keys(member, "key", 1, 30)
    member.stop()
    before = member.db.read_bytes()
    member.start("--snapshot-count=1000").put("last", "x" * 4 * SECTOR)
    member.kill()
    member.db.write_bytes(before)
    os.truncate(DataDir(member.data).wal, WAL_BYTES)
    return DataDir(member.data)


def refusing_member(lab, data, reason="was committed"):
    """Checks that neither walctl nor a member, on two starts, accepts or changes the files."""
    def contents():
        return [path.read_bytes() for path in [data.db, data.wal, *data.snaps] if path.exists()]
    before, member = contents(), lab.member(TRUSS, *QUICK, data=data.path, start=False)
    for _ in range(2):
        assert not member.launch().try_serving() and reason in member.last_line
    assert walctl("fsck", data.path, "-o", "json", code=None).json["member"]["outcome"] == "refuses"
    walctl("repair", data.path, code=5)
    assert contents() == before
    return member


@pytest.mark.parametrize("entry, extra", [(10, 20), (20, 0)])
@pytest.mark.parametrize("loss", LOSSES)
def test_a_later_snapshot_stops_the_member_until_the_operator_accepts_the_loss(lab, original, loss, entry, extra):
    data = original.copy(lab.dir / "data")
    os.truncate(data.wal, data.offset_of(entry) + extra)
    LOSSES[loss](data)
    kept = data.wal.read_bytes().count(b"value ")
    member, discarded = refusing_member(lab, data), data.copy(lab.dir / "discarded")
    repair = walctl("repair", "--discard-lost", discarded.path)
    assert f"discards entries {entry} to" in repair.err and not next_command(repair)
    flags = re.search("start a Truss member once with (.*)", repair.out)[1].split()
    recovered = lab.member(TRUSS, *QUICK, data=discarded.path, start=False).start(*flags)
    assert recovered.count() == kept and recovered.revision() > 1_000_000_000
    assert member.start(*FORCE).count() == kept
    member.stop()
    assert data.verdict() == "CLEAN" and member.start().count() == kept


def test_a_corrupt_database_proves_its_last_entry(lab):
    member = lab.member(TRUSS, *QUICK)
    for number in range(20):
        member.put(f"key{number}", "x" * 1000)
    member.stop()
    data = DataDir(member.data)
    (data.wal.parent / "last-sync").unlink()
    os.truncate(data.wal, data.offset_of(10) + 20)
    for page in data.leaves():
        data.zero_page(page)
    refusing_member(lab, data)


def test_the_previous_transaction_of_a_corrupt_database_proves_its_last_entry(lab):
    member = lab.member(ETCD, *QUICK)
    put_keys(member, "key", 1, 20)
    member.stop()
    # After a periodic commit, the last transaction would be empty, and share its root with the previous one.
    member.start("--backend-batch-interval=1h").put("last")
    member.stop()
    data = DataDir(member.data)
    os.truncate(data.wal, data.offset_of(10) + 20)
    data.zero_page(data.info()["root"])
    refusing_member(lab, data, reason="not changed")


def without_last_entries(lab):
    def has_stored_commit(running):
        info = walctl("info", "-o", "json", running.data).json
        return info["commit"] == info["lastIndex"]

    def write(running):
        for key in "abc":
            running.put(key, "x" * SECTOR)
        wait_for(lambda: has_stored_commit(running), "a hard state after the last entry")
    member = killed_after(lab, write)
    data = DataDir(member.data)
    (data.wal.parent / "last-sync").unlink()
    begin, end = data.offset_of(-1), data.offset_of(0) + SECTOR  # These are the last two entries.
    overwrite(data.wal, begin, bytes(end - begin))
    return data


def test_a_hard_state_of_level_3_6_proves_that_entries_were_not_torn(lab):
    data = without_last_entries(lab)
    refusing = refusing_member(lab, data)
    walctl("repair", "--discard-lost", data.path)
    assert refusing.start().count() == 2


def check_only_walctl_refuses(lab, data, kept, kind=ETCD):
    repaired = data.copy(lab.dir / "repaired")
    assert "--discard-lost discards entries" in walctl("repair", repaired.path, code=5).out
    assert repaired.wal.read_bytes() == data.wal.read_bytes()
    assert lab.member(TRUSS, *QUICK, data=data.path).count() == kept
    assert "discards entries" in walctl("repair", "--discard-lost", repaired.path).err
    assert repaired.verdict() == "CLEAN" and lab.member(kind, *QUICK, data=repaired.path).count() == kept


def with_torn_commit(lab, original):
    """etcd 3.4 commits a sole voter's entry in the write that appends it."""
    data = original.copy(lab.dir / "data")
    overwrite(data.wal, (data.used_bytes() // SECTOR - 2) * SECTOR, bytes(SECTOR))
    return data


def test_repair_protects_a_commit_that_may_be_part_of_a_torn_write(lab, original):
    check_only_walctl_refuses(lab, with_torn_commit(lab, original), kept=30)


@pytest.mark.parametrize("level", ["3.4", "3.6"])
@pytest.mark.parametrize("loss", LOSSES)
def test_a_commit_after_unreadable_records_is_no_torn_write_without_the_database(lab, original, loss, level):
    data, kept = (with_torn_commit(lab, original), 30) if level == "3.4" else (without_last_entries(lab), 2)
    LOSSES[loss](data)
    member = refusing_member(lab, data, "no crash causes both")
    assert "discards entries" in walctl("repair", "--discard-lost", data.path).err
    assert member.start().count() == kept


def with_stale_snapshot(lab, starts):
    """Returns a directory with one key and a torn write, on which etcd has started after a backup was copied over it."""
    member = lab.member(ETCD, *QUICK, "--snapshot-count=20")
    member.put("kept")
    member.stop()
    data = DataDir(member.data)
    os.truncate(data.wal, WAL_BYTES)
    backup = data.copy(lab.dir / "backup")
    put_keys(member.start(), "key", 1, 25)
    member.stop()
    shutil.copytree(backup.path, data.path, dirs_exist_ok=True)
    for _ in range(starts):
        member.start().stop()
    overwrite(data.wal, data.used_bytes(), TORN_RECORD)
    return data


def remove_torn_record(data):
    """Without a database, a sole voter accepts no torn write."""
    overwrite(data.wal, data.wal.read_bytes().rindex(TORN_RECORD), bytes(len(TORN_RECORD)))


def test_a_snapshot_that_is_ahead_of_an_intact_database_does_not_stop_the_member(lab):
    data = with_stale_snapshot(lab, starts=1)
    no_database = data.copy(lab.dir / "no-database")
    check_only_walctl_refuses(lab, data, kept=1)
    no_database.db.unlink()
    member = refusing_member(lab, no_database, reason="move it aside")
    no_database.snaps[-1].unlink()
    remove_torn_record(no_database)
    assert member.start().count() == 1


def test_a_later_snapshot_of_an_earlier_term_proves_nothing(lab):
    data = with_stale_snapshot(lab, starts=2)
    data.db.unlink()
    remove_torn_record(data)
    repaired = data.copy(lab.dir / "repaired")
    assert lab.member(TRUSS, *QUICK, data=data.path).count() == 1
    walctl("repair", repaired.path)
    assert repaired.verdict() == "CLEAN" and lab.member(ETCD, *QUICK, data=repaired.path).count() == 1


@pytest.mark.parametrize("snapshot_count", [12, 1000])
@pytest.mark.parametrize("emptied", [False, True])
def test_a_wal_that_breaks_off_is_no_torn_write_without_a_database(lab, snapshot_count, emptied):
    source = lab.member(ETCD, *QUICK, f"--snapshot-count={snapshot_count}")
    put_keys(source, "key", 1, 30)
    source.put("last", "value")
    source.kill()
    complete = DataDir(source.data)
    os.truncate(complete.wal, WAL_BYTES)
    os.truncate(complete.db, 0) if emptied else complete.db.unlink()
    data = complete.copy(lab.dir / "data")
    os.truncate(data.wal, data.wal.read_bytes().index(b"last"))
    member, discarded = refusing_member(lab, data, "no crash causes both"), data.copy(lab.dir / "discarded")
    assert data.verdict() == "UNKNOWN"
    walctl("repair", "--discard-lost", discarded.path)
    assert lab.member(TRUSS, *QUICK, data=discarded.path).count() == 30
    assert member.start(*FORCE).count() == 30
    assert lab.member(TRUSS, *QUICK, data=complete.path).count() == 31
