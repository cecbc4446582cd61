"""A start after a reboot must not spend a disk operation on each page."""
import os

import pytest

from harness import TRUSS
from harness.limited_disk import LimitedDisk

pytestmark = [pytest.mark.isolated, pytest.mark.long]  # A LimitedDisk needs root.
NEW_KEYS = 3000


def put_all(member, prefix, count, size):
    batch = min(100, 1_000_000 // size)
    for first in range(0, count, batch):
        member.call("kv/txn", success=[{"request_put": {"key": b"%s/%d" % (prefix, n), "value": bytes(size)}}
                                       for n in range(first, first + batch)])


def start_cold(lab, *flags):
    """Returns a member whose checkpoint lacked NEW_KEYS keys, its disk, and the operations of its start."""
    disk = LimitedDisk(lab, lab.dir / "disk")
    member = lab.member(TRUSS, *flags, data=disk.path / "data")
    put_all(member, b"old", 700, 100_000)
    member.stop()
    member.start()
    put_all(member, b"new", NEW_KEYS, 3000)
    member.hash_kv()
    member.kill()
    with open(member.db, "rb") as file:
        os.fsync(file)
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    for path in member.wal_files:
        path.read_bytes()  # Only reads of the database are of interest.
    before = disk.operations
    member.start()
    assert "loaded the key index from its checkpoint" in member.log
    return member, disk, disk.operations - before


def test_neighboring_leaves_share_a_read(lab):
    _, _, operations = start_cold(lab, "--map-populate=false")
    assert operations < NEW_KEYS / 8


def test_the_first_list_of_a_small_database_does_not_read_the_disk(lab):
    member, disk, _ = start_cold(lab)
    before = disk.bytes_read
    member.call("kv/range", key=b"old/1", range_end=b"old/3")
    assert disk.bytes_read - before < 5_000_000  # The values have 22 MB.
