"""A salvage takes from the WAL what a lost page held, or reports the revisions that stay missing."""
import shutil

import pytest

from e2e.repair.directories import PAGE, QUICK, DataDir
from e2e.repair.next_commands import follow
from e2e.repair.test_no_false_alarm import AND_CONTROL, TRUSS, flip_every_copy
from e2e.repair.test_salvage import ONLY_IN_THE_WAL, purge_first_entries, with_old_needle
from harness import ETCD, boltctl, truss, walctl
from harness.faults import flip_bit, overwrite


def put_objects(member, commits=()):
    """Writes 30 keys, of which a page holds at most four. The database commits after the keys whose numbers are in `commits`."""
    for number in range(30):
        member.put(f"key{number:02}", f"<value {number}>" + "x" * 900)
        if number in commits:
            member.call("maintenance/hash")


def compact(member):
    member.call("kv/compaction", revision=member.revision(), physical=True)


def lose_page(member, text):
    while (offset := member.db.read_bytes().find(text)) >= 0:
        overwrite(member.db, offset - offset % PAGE, bytes(PAGE))


def lose_root_pages(member):
    metas = member.db.read_bytes()[:2 * PAGE]
    for at in 0, PAGE:
        overwrite(member.db, PAGE * int.from_bytes(metas[at + 32:at + 40], "little"), bytes(PAGE))


def restored(lab, member):
    follow(lab, boltctl("salvage", member.data, "--to", lab.dir / "salvaged", code=1))
    return lab.member(TRUSS, data=f"{member.data}.restored")


@pytest.mark.parametrize("place", ["compacted revisions", "one revision"])
def test_a_loss_that_leaves_no_gap_in_the_history_is_found(lab, place):
    member = lab.member(TRUSS, *QUICK, ONLY_IN_THE_WAL)
    if place == "one revision":
        member.call("kv/txn", success=[{"request_put": {"key": b"key%d" % n, "value": b"<value %d>" % n + b"x" * 900}} for n in range(30)])
    else:
        put_objects(member)
        compact(member)
    expected = member.items()
    member.stop()
    lose_page(member, b"<value 8>")
    alone = shutil.copy(member.db, lab.dir / "without-wal")
    lost_revision = 2 if place == "one revision" else 10
    [(first, last)] = boltctl("salvage", alone, "--dry-run", "--to", lab.dir / "unused", "-o", "json", code=1).json["missingRevisions"]
    assert lost_revision - 4 < first <= lost_revision <= last < lost_revision + 4
    assert restored(lab, member).items() == expected


def test_compacted_keys_come_from_the_entries_before_a_corrupt_one(lab):
    member = lab.member(TRUSS, *QUICK, ONLY_IN_THE_WAL)
    put_objects(member)
    member.put("other", "needle-value")
    member.put("last", "value")
    member.call("kv/deleterange", key=b"key09")
    member.call("lease/grant", ID="7", TTL="600")
    member.put("key10", "leased", lease="7")
    member.call("kv/txn", compare=[{"key": b"key08", "target": "CREATE", "create_revision": 0}],
                success=[{"request_put": {"key": b"key08", "lease": "7"}}])
    member.call("lease/revoke", ID="7")
    member.put("later", "value")
    compact(member)
    expected = member.items()
    member.restart().restart().stop()
    for text in b"<value 8>", b"<value 9>", b"<value 10>":
        lose_page(member, text)
    flip_every_copy(member.wal_files[-1], b"needle-value")
    steps = follow(lab, walctl("fsck", member.data, code=13))
    assert "that key may exist again" in steps[0][1].err
    assert lab.member(TRUSS, data=f"{member.data}.restored").items() == expected


@pytest.mark.parametrize("part", ["size of a value", "first key"])
def test_a_loss_inside_a_leaf_is_reported_at_its_place(lab, part):
    member = lab.member(TRUSS, *QUICK, ONLY_IN_THE_WAL)
    put_objects(member)
    compact(member)
    member.stop()
    alone = shutil.copy(member.db, lab.dir / "without-wal")
    leaf = next(page for page in DataDir(member.data).leaves() if b"<value 8>" in alone.read_bytes()[page * PAGE:][:PAGE])
    elements = leaf * PAGE + 16
    if part == "first key":
        overwrite(alone, elements + int.from_bytes(alone.read_bytes()[elements + 4:elements + 8], "little"), bytes(8))
    else:
        flip_bit(alone, elements + 16 + 14, 0x40)
    [(first, last)] = boltctl("salvage", alone, "--to", lab.dir / "salvaged", "-o", "json", code=1).json["missingRevisions"]
    lost = [number + 2 for number in range(30) if b"<value %d>" % number not in (lab.dir / "salvaged").read_bytes()]
    assert lost[0] - 1 <= first <= lost[0] and last == lost[-1]


def test_the_lost_end_of_a_transaction_is_replayed(lab):
    member = with_old_needle(lab)
    purge_first_entries(member)
    member.start().put("before", "value")
    member.call("kv/txn", success=[{"request_put": {"key": b"first"}}, {"request_put": {"key": b"second", "value": b"<lost>"}}])
    member.put("next", "<lost>")
    member.put("after", "value")
    expected = member.items()
    member.stop()
    flip_every_copy(member.db, b"<lost>")
    assert restored(lab, member).items() == expected


def test_a_put_that_was_rejected_for_its_lease_stays_rejected(lab):
    member = with_old_needle(lab).start(ONLY_IN_THE_WAL)
    assert member.http("/v3/kv/put", {"key": b"rejected", "lease": "999"}).status != 200
    member.kill()
    follow(lab, boltctl("salvage", member.data, "--to", lab.dir / "salvaged"))
    assert "rejected" not in lab.member(TRUSS, data=f"{member.data}.restored").items()


def test_intact_buckets_keep_what_the_wal_lacks(lab):
    """etcd does not sync its commit index, so --force-new-cluster drops the last applied entry."""
    cluster = lab.cluster(ETCD, ETCD)
    member = cluster.leader()
    put_objects(member)
    member.call("auth/role/add", name="late")
    member.call("maintenance/hash")  # This commits the database.
    cluster.kill()
    member.start("--force-new-cluster").put("after", "value")
    member.stop()
    lose_page(member, b"<value 8>")
    recovered = restored(lab, member)
    assert recovered.call("auth/role/list")["roles"] == ["late"] and recovered.count() == 31


@AND_CONTROL
def test_a_complete_wal_restores_all_buckets(lab, kind):
    member = lab.member(kind, *QUICK, ONLY_IN_THE_WAL)
    member.call("auth/role/add", name="reader")
    member.call("lease/grant", ID="7", TTL="600")
    member.call("kv/txn", compare=[{"key": b"lock", "target": "CREATE", "create_revision": 0}],
                success=[{"request_put": {"key": b"lock", "lease": "7"}}], failure=[{"request_put": {"key": b"never-written"}}])
    put_objects(member)
    expected = member.items(), member.revision()
    member.stop()
    lose_root_pages(member)
    follow(lab, boltctl("salvage", member.data, "--in-place", code=1))
    assert (member.start().items(), member.revision()) == expected
    assert member.call("auth/role/list")["roles"] == ["reader"] and member.call("lease/leases")["leases"] == [{"ID": "7"}]


def test_an_older_root_does_not_make_entries_apply_twice(lab):
    member = lab.member(truss(None), *QUICK, ONLY_IN_THE_WAL)
    put_objects(member, commits=(10, 20))
    member.call("kv/txn", compare=[{"key": b"lock", "target": "CREATE", "create_revision": 0}],
                success=[{"request_put": {"key": b"lock"}}], failure=[{"request_put": {"key": b"never-written"}}])
    expected = member.items(), member.revision()
    member.stop()
    lose_root_pages(member)
    boltctl("salvage", member.data, "--in-place", code=1)
    assert (member.start().items(), member.revision()) == expected


def test_a_database_with_keys_but_no_consistent_index_is_rejected(lab):
    member = lab.member(TRUSS, *QUICK)
    put_objects(member)
    revision = member.revision()
    member.stop()
    boltctl("surgery", "remove-bucket", member.db, "--bucket", "meta", "--in-place")
    assert not member.launch().try_serving() and "no consistent index" in member.last_line
    follow(lab, walctl("fsck", member.data, code=13))
    assert member.start().revision() == revision


def test_a_role_without_authentication_does_not_prevent_a_replay(lab):
    member = lab.member(ETCD, *QUICK)
    member.put("old", "needle-value")
    member.put("next", "value")
    member.restart().stop()
    flip_every_copy(member.wal_files[-1], b"needle-value")
    walctl("repair", member.data)  # The WAL no longer starts at entry 1.
    member.start().call("auth/role/add", name="reader")
    put_objects(member)
    expected = member.items()
    member.stop()
    lose_page(member, b"<value 20>")
    assert restored(lab, member).items() == expected


def test_check_does_not_advise_a_salvage_if_the_wal_is_elsewhere(lab):
    member = lab.member(TRUSS, *QUICK, f"--wal-dir={lab.dir / 'wal'}")
    put_objects(member)
    member.stop()
    lose_page(member, b"<value 8>")
    assert boltctl("check", member.data, "-o", "json", code=1).json["next"] == f"walctl fsck {member.data}"
    assert "pass --wal-dir" in walctl("fsck", member.data, code=None).err
