"""A single member keeps every key if its history is unusual, or if a flipped bit has destroyed no data."""
import pytest

from e2e.repair.directories import DataDir, put_keys
from e2e.repair.next_commands import follow, next_command
from e2e.repair.test_no_false_alarm import TRUSS, flip_every_copy
from harness import ETCD, snapctl, walctl
from harness.faults import flip_bit, overwrite

TYPE_OFFSET = 9


def with_twenty_keys(lab):
    member = lab.member(ETCD)
    put_keys(member, "key", 1, 20)
    member.stop()
    member.kind = TRUSS
    return member


def offsets_of(member, kind):
    records = [line.split() for line in walctl("dump", "--raw", member.data).lines]
    return [int(record[1]) for record in records if record[2:3] == [kind]]


@pytest.mark.parametrize("database", ["intact", "missing"])
@pytest.mark.parametrize("kind, number, mask", [("entry", -1, 1), ("entry", -5, 4), ("state", -1, 1), ("metadata", 0, 4), ("snapshot", 0, 4)])
def test_a_record_of_the_wrong_type_is_restored(lab, kind, number, mask, database):
    member = with_twenty_keys(lab)
    flip_bit(member.wal_files[0], offsets_of(member, kind)[number] + TYPE_OFFSET, mask)
    if database == "missing":
        member.db.unlink()
    assert "without a loss" in walctl("fsck", member.data, code=10).out
    assert member.start().count() == 20
    assert member.restart().count() == 20


def test_the_last_entry_is_corrupt_but_applied(lab):
    member = with_twenty_keys(lab)
    flip_every_copy(member.wal_files[0], b"value 20")
    assert member.start().get("key20") == "value 20"


def test_a_corrupt_value_is_taken_from_the_wal(lab):
    member = with_twenty_keys(lab)
    flip_every_copy(member.db, b"value 15")
    follow(lab, walctl("fsck", member.data, code=10))
    assert member.start().get("key15") == "value 15"


def test_a_repair_does_not_adopt_the_members_from_before_a_restore(lab):
    old, member = with_twenty_keys(lab), lab.member(ETCD, name="new", start=False)
    member.ctl("snapshot", "restore", old.db, "--skip-hash-check", *member.identity_flags)
    put_keys(member.start(), "key", 21, 30)
    member.stop()
    flip_every_copy(member.wal_files[0], b"value 25")
    follow(lab, walctl("fsck", member.data, code=12))
    assert lab.member(TRUSS, data=member.data.with_name(member.data.name + ".restored")).count() == 30


def test_a_crash_right_after_a_restore_is_not_answered_with_another_restore(lab):
    old, member = with_twenty_keys(lab), lab.member(TRUSS, name="new", start=False)
    snapctl("restore", "--keep-revisions", old.db, "--skip-hash-check", *member.identity_flags)
    restored = member.db.read_bytes()
    put_keys(member.start(), "key", 21, 30)
    member.kill()
    member.db.write_bytes(restored)  # The crash came before the first commit.
    report = walctl("fsck", member.data, code=None)
    assert "start the member with its usual flags" in report.out and not next_command(report)
    assert member.start().count() == 30


def test_an_applied_entry_that_force_new_cluster_has_discarded_is_no_alarm(lab):
    cluster = lab.cluster(ETCD, ETCD)
    member = cluster[0]
    put_keys(member, "key", 1, 20)
    for each in cluster:
        each.stop()
    # A crash loses the hard state that commits the last put, because etcd does not sync it.
    last_put = member.wal_files[0].read_bytes().index(b"value 20")
    cut = min(offset for offset in offsets_of(member, "state") if offset > last_put)
    overwrite(member.wal_files[0], cut, bytes(DataDir(member.data).used_bytes() - cut))
    put_keys(member.start("--force-new-cluster"), "key", 21, 30)
    member.stop()
    walctl("fsck", member.data, code=0)
    for value, advice in (b"value 15", "snapctl restore"), (b"value 25", "boltctl salvage"):
        copy = DataDir(member.data).copy(lab.unique_path("copy"))
        flip_every_copy(copy.db, value)
        assert next_command(walctl("fsck", copy.path, code=13)).startswith(advice)
    follow(lab, walctl("fsck", copy.path, code=13))
    assert lab.member(TRUSS, data=f"{copy.path}.restored").items() == {f"key{number}": f"value {number}" for number in range(1, 31)}


@pytest.mark.parametrize("part", ["entry type", "address"])
def test_a_member_whose_addition_is_corrupt_stays_a_member(lab, part):
    member, url = lab.member(ETCD, "--snapshot-count=20"), f"http://127.0.0.1:{lab.port()}"
    put_keys(member, "key", 1, 25)
    member.ctl("member", "add", "added", "--learner", "--peer-urls", url)
    put_keys(member, "key", 26, 27)
    member.stop()
    contents = member.wal_files[0].read_bytes()
    at = contents.index(url.encode())
    flip_bit(member.wal_files[0], at if part == "address" else contents.rindex(b"\x08\x01\x10\x02", 0, at) + 1)
    assert next_command(walctl("fsck", member.data, code=11)).startswith("walctl repair")
