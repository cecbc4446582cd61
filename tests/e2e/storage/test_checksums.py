"""Database checksums: etcd's files are adopted without a false alarm, and corruption is never served or copied."""
import os

import pytest

from harness import TRUSS, GatewayError, boltctl, etcd, snapctl, truss, wait_for, walctl
from harness.faults import FaultyDisk, flip_bit
from harness.plugin import EVERY_RELEASE

KEYS = 300


def value_of(number, turn=0):
    return f"value-{turn}-{number:04}-" + "x" * 200


def fill(member, turn=0):
    for first in range(0, KEYS, 100):
        member.call("kv/txn", success=[{"request_put": {"key": b"key/%d" % n, "value": value_of(n, turn).encode()}}
                                       for n in range(first, first + 100)])


def commit_twice(member):
    """Commits the earlier writes, and makes sure that the last transaction wrote none of their pages."""
    for _ in range(2):
        member.put("other", "y" * 5000)
        member.call("maintenance/hash")


def corrupt(path, value):
    """Flips a bit in every copy of the value, because some copies may be in free pages."""
    contents, at = path.read_bytes(), 0
    assert value.encode() in contents
    while (at := contents.find(value.encode(), at + 1)) >= 0:
        flip_bit(path, at + 50)


@pytest.mark.parametrize("release", EVERY_RELEASE)
def test_a_directory_moves_to_etcd_and_back_and_is_protected_again(lab, release):
    member = lab.member(start=False)
    for turn, kind in enumerate([truss(release), etcd(release), truss(release), etcd(release)]):
        member.kind = kind
        member.start()
        assert turn == 0 or member.get("key/7") == value_of(7, turn - 1)
        fill(member, turn)
        member.call("kv/compaction", revision=member.revision(), physical=True)
        if turn >= 2:
            member.call("maintenance/defragment")
        member.stop()
        boltctl("check", member.db)
    member.kind = truss(release)
    member.start()
    assert member.get("key/7") == value_of(7, 3)
    assert member.metrics()["truss_db_corrupt_pages_total"] == 0
    assert not member.call("maintenance/alarm").get("alarms") and not (member.data / "member/quarantine").exists()
    assert "older than its sync record" not in member.full_log
    commit_twice(member)
    member.stop()
    walctl("fsck", member.data)
    corrupt(member.db, value_of(7, 3))
    assert "checksum mismatch" in boltctl("check", member.db, code=1).output


def test_a_corrupt_record_is_not_served(lab):
    member = lab.member(TRUSS, "--auto-repair=false")
    fill(member)
    commit_twice(member)
    corrupt(member.db, value_of(7))
    with pytest.raises(GatewayError, match="checksum mismatch") as raised:
        member.get("key/7")
    assert raised.value.response.json["code"] == 14  # Unavailable
    refused = member.ctl("snapshot", "save", lab.unique_path("snapshot"), code=None)
    assert refused.code != 0 and "checksum mismatch" in refused.output


def test_tools_name_a_corrupt_record_and_do_not_copy_it(lab):
    member = lab.member()
    fill(member)
    commit_twice(member)
    member.stop()
    corrupt(member.db, value_of(7))
    assert "checksum mismatch in the record 2_7" in boltctl("check", member.db, code=1).output
    assert "checksum mismatch in the record 2_7" in walctl("fsck", member.data, code=None).output
    copy = lab.unique_path("copy")
    for refused in (boltctl("compact", member.db, "--to", copy, code=None), snapctl("status", member.db, code=None),
                    snapctl("cut", member.db, copy, code=None), snapctl("restore", member.db, "--skip-hash-check", "--data-dir", copy, code=None)):
        assert refused.code != 0 and "checksum mismatch" in refused.output
        assert not copy.exists()
    boltctl("salvage", member.db, "--to", copy, code=None)
    # Salvage skips the corrupt record, and then takes the correct one from the WAL.
    assert copy.read_bytes().count(b"value-0-0007-") == copy.read_bytes().count(value_of(7).encode()) == 1


def test_a_truncated_database_ends_the_member_with_a_line_that_names_it(lab):
    member = lab.member(env={"ASAN_OPTIONS": "handle_sigbus=0"})  # ASan would report the signal as a memory error.
    fill(member)
    commit_twice(member)
    os.truncate(member.db, 8192)
    member.ctl("--command-timeout=1s", "get", "key/7", code=None)
    wait_for(lambda: not member.running, "the member to exit")
    assert f"cannot read {member.db}" in member.log


@pytest.mark.isolated
def test_a_start_on_an_unreadable_page_names_the_file_and_does_not_hang(lab):
    disk = FaultyDisk(lab, lab.unique_path("disk"))
    member = lab.member(TRUSS, "--auto-repair=false", data=disk.path / "data")
    fill(member)
    commit_twice(member)
    member.stop()
    disk.fail_reads(member.db.read_bytes().index(value_of(150).encode()), suffix="db")
    member.launch()
    assert member.wait() == 1
    assert str(member.db) in member.last_line and "Input/output error" in member.last_line
