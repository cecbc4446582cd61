"""etcd opens what boltctl wrote, and serves the same data as before."""
import os
import random
import time

from e2e.repair.directories import QUICK
from harness import BIN, ETCD, boltctl
from harness.plugin import Scenario


class TestBoltctl(Scenario):
    def prepare(self):
        member = self.member = self.lab.member(ETCD, *QUICK)
        for number in range(1, 61):
            member.put(f"key/{number % 25}", f"value {number} {'x' * 20000}")
        member.call("kv/deleterange", key=b"key/3")
        revision = member.put("leased", "v", lease=member.call("lease/grant", TTL=5000)["ID"])
        member.call("kv/compaction", revision=revision - 5, physical=True)
        self.before = self.state()

    def state(self):
        everything = self.member.call("kv/range", key=b"\0", range_end=b"\0")
        del everything["header"]["raft_term"]
        return self.member.hash_kv(), everything, self.member.call("lease/leases")["leases"]

    def assert_etcd_serves_the_same_data(self):
        boltctl("check", self.member.data)
        self.member.start()
        assert self.state() == self.before
        self.member.stop()

    def test_info_names_the_process_that_holds_the_lock(self):
        assert f"held by process {self.member.pid} (etcd)" in boltctl("info", self.member.data).output

    def test_a_file_in_use_is_not_compacted_in_place(self):
        boltctl("compact", "--in-place", self.member.data, code=5)

    def test_compact_shrinks_the_file_and_keeps_its_mode(self):
        self.member.stop()
        db = self.member.db
        size = db.stat().st_size
        db.chmod(0o640)
        boltctl("compact", "--in-place", self.member.data)
        assert db.stat().st_size < size and db.stat().st_mode & 0o7777 == 0o640
        self.assert_etcd_serves_the_same_data()

    def test_freelist_convert(self):
        boltctl("freelist", "convert", "--form", "synced", "--in-place", "--discard-original", self.member.data)
        self.assert_etcd_serves_the_same_data()

    def test_salvage(self):
        boltctl("salvage", "--in-place", "--discard-original", self.member.data)
        self.assert_etcd_serves_the_same_data()

    def test_a_killed_compaction_leaves_the_old_file_or_the_new_one(self):
        print("TRUSS_SEED:", seed := int(os.environ.get("TRUSS_SEED", random.randrange(1 << 32))))
        moments = random.Random(seed)
        for _ in range(40):
            process = self.lab.spawn(BIN / "boltctl", "compact", "--in-place", "--discard-original", self.member.data)
            time.sleep(moments.uniform(0.002, 0.04))  # This chooses the moment of the kill. It does not wait for anything.
            process.kill()
            boltctl("check", self.member.data)
        self.assert_etcd_serves_the_same_data()
