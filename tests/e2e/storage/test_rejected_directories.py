"""A member rejects an unusable data directory with exit code 1 and one line that says what is wrong and where. It changes nothing."""
import fcntl
import os
import re
import shutil
import zlib

import pytest

from harness import ETCD, TRUSS, snapctl, truss
from harness.faults import overwrite

DB, WAL = "member/snap/db", "member/wal/0000000000000000-0000000000000000.wal"
DAMAGE = {
    # Offset 130 is in the first membership entry, which was durable long before the end of the WAL.
    "a changed byte in the WAL": (lambda data: overwrite(data / WAL, 130, b"\1"), r"\.wal.*offset \d+"),
    "a WAL record of an unknown type": (lambda data: overwrite(data / WAL, 25, b"\11"), r"\.wal.*offset \d+"),
    "no WAL": (lambda data: shutil.rmtree(data / "member/wal"), "member/wal"),
    "two corrupt meta pages": (lambda data: [overwrite(data / DB, offset, b"\xff" * 64) for offset in (16, 4112)], DB),
    "a database of zeros": (lambda data: (data / DB).write_bytes(bytes(32768)), DB),
}


def contents(directory):
    return {path: (path.stat().st_mode, path.stat().st_size, path.is_file() and zlib.crc32(path.read_bytes()))
            for path in [directory, *directory.rglob("*")]}


def assert_rejected(lab, data, pattern, *flags):
    before = contents(data)
    member = lab.member(TRUSS, *flags, data=data, start=False).launch()
    assert member.wait() == 1
    errors = [line for line in member.log.splitlines() if not re.search('"level":"(debug|info|warn)"', line)]
    assert len(errors) == 1 and re.search(pattern, errors[0]), member.log
    assert contents(data) == before


@pytest.fixture(scope="module")
def original(module_lab):
    member = module_lab.member(ETCD)
    for key in "k1", "k2", "k3":
        member.put(key, "v")
    return member


def test_a_directory_that_etcd_has_open(lab, original):
    original.pause()  # Otherwise etcd would change the directory by committing its last batch.
    lab.defer(original.resume)
    os.waitpid(original.pid, os.WUNTRACED)
    assert_rejected(lab, original.data, "lock", "--compat=3.4")


@pytest.mark.parametrize("name", DAMAGE)
def test_a_damaged_directory(lab, original, name):
    original.stop()
    damage, pattern = DAMAGE[name]
    data = shutil.copytree(original.data, lab.dir / "data")
    damage(data)
    assert_rejected(lab, data, pattern, "--auto-repair=false")


def test_a_restored_directory_without_its_database(lab, original):
    original.stop()
    snapctl("restore", original.db, "--skip-hash-check", "--data-dir", lab.dir / "data")
    (lab.dir / "data" / DB).unlink()
    assert_rejected(lab, lab.dir / "data", DB)


def test_a_file_in_place_of_the_member_directory(lab):
    assert_rejected(lab, lab.write("data/member", "").parent, "data/member")


def test_a_directory_that_another_process_is_creating(lab):
    for name in "snap", "wal":
        (lab.dir / "data/member" / name).mkdir(parents=True)
    lock = os.open(lab.dir / "data/member/wal", os.O_RDONLY)
    lab.defer(os.close, lock)
    fcntl.flock(lock, fcntl.LOCK_EX)
    assert_rejected(lab, lab.dir / "data", "wal: another process is creating this path")


def test_a_directory_of_a_newer_level(lab):
    newer = lab.member(truss("3.6"))
    assert newer.http("/version").json["etcdcluster"].startswith("3.6")
    newer.put("k", "v")
    newer.stop()
    assert_rejected(lab, newer.data, r"3\.6", "--compat=3.4")
