"""etcd starts on a WAL and snapshots that the Truss libraries wrote, has the same data as before, and accepts more writes."""
import shutil

from harness import BIN, ETCD, run
from harness.plugin import Scenario


class TestRewrittenWal(Scenario):
    def prepare(self):
        self.member = self.lab.member(ETCD, "--snapshot-count=20")
        for number in range(1, 71):
            self.member.put(f"key{number % 40}", f"value {number}")
        self.member.call("kv/deleterange", key=b"key7")
        self.member.call("kv/compaction", revision=30)
        self.adopt_as_original()

    def state(self):
        return self.member.hash_kv(), self.member.revision(), self.member.items(), self.member.call("cluster/member/list")["members"]

    def adopt_as_original(self):
        self.original, self.expected = self.member.data, self.state()
        self.member.stop()

    def check_copy(self, *segment_bytes):
        self.member.data = self.lab.unique_path("copy")
        self.member.data.mkdir(0o700)
        run(BIN / "rewrite_log", self.original, self.member.data, *segment_bytes)
        shutil.copy(self.original / "member/snap/db", self.member.db)
        self.member.start()
        assert self.state() == self.expected
        for number in range(30):
            self.member.put(f"more{number}", "x")
        self.member.stop()

    def test_one_segment(self):
        self.check_copy()

    def test_many_segments(self):
        self.check_copy(2048)

    def test_a_wal_that_begins_after_a_snapshot(self):
        self.member.start()
        self.adopt_as_original()
        for segment in self.original.glob("member/wal/0000000000000000-*.wal"):  # etcd may have purged it already.
            segment.unlink()
        self.check_copy(1024)
