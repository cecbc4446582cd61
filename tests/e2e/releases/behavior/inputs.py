"""Provides the scenarios' data: stored files that release 0.7.0 wrote, corrupt copies of them, and the keys of live members.

As a program, this module writes the stored files again. The baseline must then be recorded again.
"""
import json
import os

from e2e.releases.baseline import RELEASES
from harness import BIN, TRUSS, Lab, peerbench, run, snapctl, wait_for
from harness.faults import overwrite

ARCHIVE = RELEASES / "inputs.tar.xz"
POD = "/registry/pods/shop/web"
PATIENT = "--dial-timeout=60s --command-timeout=60s"
PAGE_SIZE = 4096
STORED_BYTES = 256 << 10  # Only preallocated zeros follow, which hundreds of commands would have to read and copy.
WAL, DB = "member/wal/*.wal", "member/snap/db"
MIDDLE_VALUE, FINAL_VALUE = b"50-50-50-", b"FINAL"  # These parts of values locate the records to corrupt.


def fill(member):
    """Writes overwritten, deleted, large, binary and leased keys, Kubernetes objects, a compaction, a user and a role."""
    member.call("lease/grant", ID=7, TTL=90000)
    for number in range(60):
        member.put(f"/app/k{number % 25}", f"{number}-" * (3000 if number % 20 == 19 else 90))
    member.call("kv/compaction", revision=10, physical=True)
    for generation in 1, 2:
        member.put(POD, _json_object("Pod", "web", namespace="shop", generation=generation, labels={"a": str(generation)}))
    member.put("/registry/namespaces/shop", _json_object("Namespace", "shop"))
    member.put("/registry/secrets/shop/plain", b"k8s\0" + _field(1, _field(1, b"v1") + _field(2, b"Secret"))
               + _field(2, _field(1, _field(1, b"plain") + _field(3, b"shop"))))
    member.put("/registry/secrets/shop/sealed", b"k8s:enc:aescbc:v1:k1:\xff\x00")
    member.put(b"leased\xff", b"\xfe", lease=7)
    member.call("kv/txn", compare=[{"key": b"t", "target": "VERSION", "version": 0}], success=[{"request_put": {"key": b"t"}}],
                failure=[{"request_range": {"key": b"t"}}])
    member.call("kv/deleterange", key=b"/app/k3")
    member.call("auth/role/add", name="root")
    member.call("auth/role/grant", name="root", perm={"permType": "READ", "key": b"a"})
    member.call("auth/user/add", name="root", password="secret")
    member.call("auth/user/grant", user="root", role="root")


def _json_object(kind, name, **metadata):
    return json.dumps({"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "uid": name, **metadata}})


def _field(number, data):
    return bytes([number << 3 | 2, len(data)]) + data


def save(member, path):
    snapctl("save", path, "--endpoints", member.endpoint, *PATIENT.split())


def start_archiver(lab, member, archive, *flags):
    """Returns a running archiver whose archive has a base backup and a later change."""
    archiver = lab.spawn(BIN / "snapctl", "archive", "--to", archive, "--every=1s", "--endpoints", member.endpoint, *PATIENT.split(), *flags)
    wait_for(lambda: snapctl("get", archive, "--only=t", code=None).code == 0, "a base backup")
    member.put("last", "LAST" * 400)
    wait_for(lambda: snapctl("get", archive, "--only=last", code=None).code == 0, "an archived change")
    return archiver


def _change_value(path):
    overwrite(path, 0, path.read_bytes().replace(MIDDLE_VALUE, b"50-51-50-"))


def _zero_page(path):
    overwrite(path, path.read_bytes().rindex(MIDDLE_VALUE) // PAGE_SIZE * PAGE_SIZE, bytes(PAGE_SIZE))


# Each row has the name of a copy, its source, the files in it of which the largest is corrupted, and the corruption.
CORRUPT_COPIES = [
    ("wal-flip", "good", WAL, _change_value),
    ("wal-hole", "good", WAL, _zero_page),
    ("wal-gone", "good", WAL, os.remove),
    ("wal-torn", "killed", WAL, lambda path: os.truncate(path, path.read_bytes().rindex(FINAL_VALUE) - 99)),
    ("wal-lost", "killed", WAL, lambda path: overwrite(path, path.read_bytes().index(FINAL_VALUE), b"f")),
    ("db-flip", "good", DB, _change_value),
    ("db-page", "good", DB, _zero_page),
    ("db-gone", "good", DB, os.remove),
    ("db-meta", "good", DB, lambda path: overwrite(path, PAGE_SIZE, bytes(99))),
    ("db-short", "good", DB, lambda path: os.truncate(path, 20000)),
    ("both-flip", "db-flip", WAL, _change_value),
    ("snap-bad", "good", "member/snap/*.snap", lambda path: os.truncate(path, 9)),
    ("peer-wal-flip", "peer0", WAL, _change_value),
    ("peer-db-page", "peer0", DB, _zero_page),
    ("flip.db", "good.db", "", _change_value),
    ("short.db", "good.db", "", lambda path: os.truncate(path, path.stat().st_size - 5000)),
    ("archive-bad", "archive", "**/*", lambda path: overwrite(path, 500, bytes(9))),
]


def unpack(directory):
    """Puts the stored files and their corrupt copies into a directory."""
    run("tar", "--no-same-owner", "--touch", "-xpf", ARCHIVE, cwd=directory)
    (directory / "notes.txt").write_text("not a database\n" * 999)
    (directory / "empty").mkdir()
    for name, source, pattern, corrupt in CORRUPT_COPIES:
        run("cp", "-a", source, name, cwd=directory)
        files = [path for path in directory.glob(f"{name}/{pattern}".rstrip("/")) if path.is_file()]
        corrupt(max(files, key=lambda path: (path.stat().st_size, path)))


def _create_single_member(lab, directory):
    member = lab.member(TRUSS, "--snapshot-count=40", "--disk-reserve-bytes=0", data=directory / "good")
    for key in "/app/k3", "/app/k4":
        member.put(key, "first")
    save(member, directory / "early.db")
    fill(member)
    start_archiver(lab, member, directory / "archive").stop()
    save(member, directory / "good.db")
    member.put("final", FINAL_VALUE * 400)
    member.kill()
    run("cp", "-a", "good", "killed", cwd=directory)
    member.start().stop()


def _create_cluster(lab, directory):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--disk-reserve-bytes=0", "--election-timeout=3000"])
    fill(cluster[0])
    cluster.stop()
    for number, member in enumerate(cluster):
        run("cp", "-a", member.data, directory / f"peer{number}")


def _create(lab):
    directory = lab.dir / "inputs"
    lab.write("inputs/report.json", peerbench("mix", "--duration=1s", "--warm-up=10ms", "-o", "json").out)
    _create_single_member(lab, directory)
    _create_cluster(lab, directory)
    for spare in directory.glob("*/member/wal/*.tmp"):
        spare.unlink()
    for path in [*directory.glob(f"*/{WAL}"), *directory.glob(f"*/{DB}")]:
        assert not path.read_bytes()[STORED_BYTES:].strip(b"\0")
        os.truncate(path, STORED_BYTES)
    run("tar", "-cJf", ARCHIVE, *sorted(os.listdir(directory)), cwd=directory)


if __name__ == "__main__":
    with Lab() as opened:
        _create(opened)
