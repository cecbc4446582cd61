"""All tools describe an input in the same way, show what is intact in a damaged one, and agree on what is missing."""
import gzip
import os
import re
import shutil

import pytest

from e2e.repair.directories import PAGE, QUICK, TORN_RECORD, DataDir
from e2e.repair.next_commands import next_command, type_in
from e2e.repair.test_no_false_alarm import flip_every_copy
from harness import ETCD, TRUSS, boltctl, snapctl, walctl
from harness.faults import flip_bit, overwrite

pytestmark = pytest.mark.asan


def put_numbered(member, numbers):
    for number in numbers:
        member.put(f"/key/{number:03}", f"value-{number:03}-" + "x" * 300)


@pytest.fixture(scope="module")
def original(module_lab):
    """A stopped member with 120 keys. It was restored with the first 60, so its WAL has only the others."""
    first = module_lab.member(TRUSS, *QUICK)
    put_numbered(first, range(60))
    first.stop()
    member = module_lab.member(TRUSS, *QUICK, start=False)
    snapctl("restore", first.data, *member.identity_flags)
    put_numbered(member.start(), range(60, 120))
    member.restart().stop()
    os.truncate(member.wal_files[0], 1 << 18)
    return DataDir(member.data)


@pytest.fixture
def data(lab, original):
    return original.copy(lab.dir / "data")


def zero_pages_with(data, text):
    for found in re.finditer(text, data.db.read_bytes()):
        data.zero_page(found.start() // PAGE)


def test_every_command_gives_the_same_description_and_advice(lab, data):
    packed = lab.write("backup.gz", gzip.compress(data.db.read_bytes()))
    base = lab.write("archive/timeline-000001/0000000001.base", b"TRUSSARC" + bytes(100))
    for path, what in (packed, "compressed with gzip"), (base, "single object"), (lab.dir / "archive", "is a backup archive"):
        results = [walctl("fsck", path, code=None), walctl("repair", data.path, "--backup", path, code=None),
                   boltctl("info", path, code=None), boltctl("salvage", path, "--to", lab.dir / "out", code=None),
                   snapctl("hashkv", path, code=None), snapctl("cut", path, lab.dir / "out", code=None)]
        assert [result.output for result in results if result.code == 0 or what not in result.err] == []
        assert len(set(map(next_command, results))) == 1


def test_the_advice_for_a_copy_of_the_database_succeeds(lab, data):
    copy = shutil.copy(data.db, lab.dir / "copy.db")
    for result in snapctl("verify", copy, code=1), walctl("fsck", copy, code=3), snapctl("restore", copy, "--data-dir", lab.dir / "new", code=4):
        assert "plain database file" in result.output and "--skip-hash-check" in next_command(result)
        assert type_in(lab, next_command(result)).code == 0
    flip_every_copy(copy, b"value-010-")
    assert "salvage" in next_command(snapctl("verify", copy, code=1))


@pytest.mark.parametrize("command", ["dump", "keys"])
@pytest.mark.parametrize("flags", [[], ["--reverse"], ["-o", "json"]], ids=str)
def test_a_listing_omits_only_the_corrupt_records(data, command, flags):
    intact = boltctl(command, data.db, "key", *flags).lines
    for value in b"value-010-", b"value-109-":
        flip_every_copy(data.db, value)
    result = boltctl(command, data.db, "key", *flags, code=4)
    # The restore has added one record between those two.
    assert result.lines == intact[:10] + intact[11:110] + intact[111:] and result.err.count("checksum mismatch") == 2


def test_a_dump_continues_after_a_lost_leaf_and_a_corrupt_root(data):
    intact = boltctl("dump", data.db).lines
    flip_bit(data.db, data.db.read_bytes().index(b"clusterVersion", data.info()["root"] * PAGE))
    zero_pages_with(data, b"value-030-")
    for bucket in [], ["key"]:
        result = boltctl("dump", data.db, *bucket, code=4)
        assert set(result.lines) < set(intact) and 105 < result.out.count("value-") < 120


@pytest.mark.parametrize("kind", [TRUSS, ETCD], ids=str)
def test_a_wrong_hash_hides_nothing(lab, kind):
    member, saved = lab.member(kind, *QUICK), lab.dir / "saved.db"
    member.put("/kept", "value")
    member.ctl("snapshot", "save", saved)
    commands = [["info", saved], ["dump", saved], ["keys", saved, "key"], ["get", saved, "key", "/kept"], ["top", saved], ["stats", saved]]
    intact = [boltctl(*words).out for words in commands]
    overwrite(saved, saved.stat().st_size - 32, bytes(32))
    results = [boltctl(*words, code=4) for words in commands]
    assert [result.out for result in results] == intact and all("SHA-256" in result.err for result in results)


def test_a_page_that_the_wal_restores_is_not_reported_as_lost(lab, data):
    zero_pages_with(data, b"value-090-")
    assert not walctl("fsck", data.path, "-o", "json", code=None).json.get("lostRanges")
    salvage = boltctl("salvage", data.path, "--to", lab.dir / "salvaged.db", "-o", "json", code=1)
    assert salvage.json["missingRevisions"] == [] and salvage.json["openGaps"] == 0 and "not recovered" not in salvage.out
    assert "revisions missing" not in walctl("repair", data.path, "--backup", lab.dir / "salvaged.db").err
    assert lab.member(TRUSS, *QUICK, data=data.path).count() == 120


def test_an_incomplete_salvage_repairs_a_member_only_if_the_loss_is_accepted(lab, data):
    zero_pages_with(data, b"value-030-")
    report = walctl("fsck", data.path, "-o", "json", code=13).json
    assert "lostRanges" not in report and report["next"].startswith("boltctl salvage")
    salvage = boltctl("salvage", data.path, "--to", lab.dir / "salvaged.db", "-o", "json", code=1)
    [[first, last]] = salvage.json["missingRevisions"]
    assert salvage.json["openGaps"] == 1 and "not recovered" in salvage.out
    repair, before = ["repair", data.path, "--backup", lab.dir / "salvaged.db"], data.db.read_bytes()
    for flags in [], ["--dry-run"]:
        error = walctl(*repair, *flags, code=5).err
        assert "salvage that has lost" in error and "--discard-lost" in error and data.db.read_bytes() == before
    data.db.unlink()
    assert walctl("fsck", data.path, "-o", "json", code=12).json["lostRanges"] == []
    accepted = walctl(*repair, "--discard-lost")
    assert f"gives up: {last - first + 1})" in accepted.err and type_in(lab, next_command(accepted)).code == 0
    assert lab.member(TRUSS, *QUICK, data=data.path).count() == 120 - (last - first + 1)


def test_an_incomplete_salvage_never_becomes_the_database_of_a_member_with_peers(lab):
    cluster = lab.cluster(TRUSS, TRUSS, flags=QUICK)
    member = cluster.leader()
    put_numbered(member, range(40))
    cluster.stop()
    data, corrupt = DataDir(member.data), lab.dir / "corrupt.db"
    shutil.copy(data.db, intact := lab.dir / "intact.db")
    zero_pages_with(data, b"value-020-")
    shutil.move(data.db, corrupt)
    boltctl("salvage", corrupt, "--to", lab.dir / "salvaged.db", code=1)
    assert "differ from its peers" in walctl("repair", data.path, "--backup", lab.dir / "salvaged.db", "--discard-lost", code=5).err
    walctl("repair", data.path, "--backup", intact)


@pytest.mark.parametrize("kind", [TRUSS, ETCD], ids=str)
def test_the_revisions_that_a_recovery_has_skipped_are_not_missing(lab, kind):
    member = lab.member(kind, *QUICK)
    put_numbered(member, range(3))
    member.stop()
    walctl("reset-members", member.data, f"--initial-cluster={member.name}={member.peer_url}")
    member.start().put("before")
    snapctl("save", backup := lab.dir / "backup.db", "--endpoints", member.endpoint)
    member.put("after")
    member.stop()
    member.db.unlink()
    walctl("repair", member.data, "--backup", backup)
    assert member.start().count() == 5


def test_repair_rolls_back_a_torn_transaction_and_trims_a_torn_write(lab, data):
    member = lab.member(TRUSS, *QUICK, "--backend-batch-interval=1h", data=data.path)
    member.put("last", "write")
    member.call("maintenance/hash")  # This request commits the database.
    member.kill()
    os.truncate(data.wal, 1 << 18)
    data.zero_page(data.info()["root"])
    overwrite(data.wal, data.used_bytes(), TORN_RECORD)
    assert walctl("fsck", data.path, "-o", "json", code=10).json["member"]["outcome"] == "starts"
    walctl("repair", data.path)
    assert data.verdict() == "CLEAN" and member.start().count() == 121


def test_fsck_and_repair_agree_on_lost_writes_in_a_directory_that_was_moved_aside(data):
    aside = (data.path / "member").rename(data.path / "member.old")
    (aside / "lost-commit").touch()
    assert "lost writes" in walctl("fsck", aside, code=13).out
    walctl("repair", aside, code=5)


def test_keys_only_prints_no_value(lab):
    member = lab.member(TRUSS, *QUICK)
    member.put("/registry/example.com/things/one", '{"apiVersion":"example.com/v1","kind":"Thing","spec":{"word":"correct-horse"}}')
    for flags in [], ["--unencrypted", "--objects"]:
        for form in "json", "text", "table":
            text = snapctl("get", member.endpoint, "--keys-only", "-o", form, *flags).out
            assert "things/one" in text and "correct-horse" not in text
