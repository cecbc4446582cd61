"""Data directories that etcd wrote, and ways to corrupt them."""
import dataclasses
import os
from pathlib import Path

from harness import BIN, boltctl, run, wait_for, walctl
from harness.faults import overwrite

PAGE = 4096
# The start of a record of 1 KiB. One of its sectors stays zero at any offset, so a member takes it for a torn write.
TORN_RECORD = bytes.fromhex("000400000000000008021001")
# A single member has no peer to wait for, so a short election timeout only makes it start sooner.
QUICK = ("--heartbeat-interval=10", "--election-timeout=100")


def put_keys(member, prefix, first, last):
    for number in range(first, last + 1):
        member.put(f"{prefix}{number}", f"value {number}")


def first_index(file):
    """Returns the raft index in the name of a WAL segment or a .snap file."""
    return int(file.stem.partition("-")[2], 16)


@dataclasses.dataclass
class DataDir:
    path: Path

    @property
    def db(self):
        return self.path / "member/snap/db"

    @property
    def snaps(self):
        return sorted(self.path.glob("member/snap/*.snap"))

    @property
    def segments(self):
        return sorted(self.path.glob("member/wal/*.wal"))

    @property
    def wal(self):
        return self.segments[-1]

    def copy(self, target):
        run("cp", "-a", "--sparse=always", self.path, target)
        return DataDir(target)

    def verdict(self):
        return walctl("fsck", self.path, "-o", "json", code=None).json["verdict"]

    def info(self):
        return boltctl("info", self.db, "-o", "json").json

    def used_bytes(self):
        return walctl("info", self.path, "-o", "json").json["segments"][-1]["usedBytes"]

    def offset_of(self, entry):
        """Returns the offset of an entry's record in a WAL of one segment."""
        records = [line.split() for line in walctl("dump", "--raw", self.path).lines]
        return [int(record[1]) for record in records if record[2:3] == ["entry"]][entry - 1]

    def leaves(self):
        """Returns the IDs of the leaf pages of the bucket `key`."""
        return [page["id"] for page in boltctl("pages", self.db, "-o", "json").json_lines if page["type"] == "leaf" and page["bucket"] == "key"]

    def tear_tail(self):
        """Appends the start of a record, as a crash during a write does."""
        overwrite(self.wal, self.used_bytes(), TORN_RECORD)

    def corrupt_entry(self, entry):
        overwrite(self.wal, self.offset_of(entry) + 40, b"\xff")

    def zero_page(self, page):
        overwrite(self.db, page * PAGE, bytes(PAGE))

    def zero_leaf(self, of_last_transaction):
        """Zeroes a leaf that only the last transaction uses, or a leaf that the previous transaction uses too."""
        intact, previous = self.db.read_bytes(), 1 - self.info()["metaPage"]
        for page in self.leaves():
            self.zero_page(page)
            if (boltctl("check", "--state", previous, self.db, code=None).code == 0) == of_last_transaction:
                return
            self.db.write_bytes(intact)
        raise AssertionError("the database has no such leaf")


def make_originals(lab, kind):
    """Returns four directories by name. Key N is written at revision N + 1.

    full       150 keys, four raft snapshots and one WAL segment, which is cut to 1 MB so that the tools read fewer zeros
    half       the same member after 75 keys
    segmented  `full` with its WAL in many small segments
    purged     `segmented` without the segments that etcd would have purged
    """
    # ETCD_VERIFY would make etcd commit one more transaction when it stops.
    member = lab.member(kind, *QUICK, "--snapshot-count=30", env={"ETCD_VERIFY": None})
    put_keys(member, "key", 1, 75)
    if kind.release in ("3.6", "3.7"):  # etcd records this version only after some seconds, and verdicts depend on it.
        wait_for(lambda: member.http("/version").json["storage"] == f"{kind.release}.0", "the storage version")
    member.stop()
    full = DataDir(member.data)
    half = full.copy(lab.unique_path("half"))
    put_keys(member.start("--backend-batch-interval=1h"), "key", 76, 150)  # The last transaction then holds the last keys.
    member.stop()
    os.truncate(full.wal, 1 << 20)
    segmented = DataDir(lab.unique_path("segmented"))
    segmented.path.mkdir()
    run(BIN / "rewrite_log", full.path, segmented.path, 1024)
    segmented.db.write_bytes(full.db.read_bytes())
    purged = segmented.copy(lab.unique_path("purged"))
    for segment, following in zip(purged.segments, purged.segments[1:]):
        if first_index(following) <= first_index(full.snaps[-1]) - 20:
            segment.unlink()
    return {"full": full, "half": half, "segmented": segmented, "purged": purged}
