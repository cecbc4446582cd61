"""A member whose disk is full rejects puts, serves all other requests, and accepts puts again when there is space."""
import secrets

import pytest

from e2e.cluster.workloads import assert_same_hashes, error_of
from harness import ETCD, TRUSS, truss, wait_for
from harness.faults import SmallDisk
from harness.plugin import Scenario

pytestmark = pytest.mark.isolated


def put_megabyte(member):
    return member.put(f"big/{secrets.token_hex(8)}", "v" * 10**6)


def rejects_puts(member):
    return "database space exceeded" in error_of(member.put, "k")


def is_filled(member):
    """Adds a megabyte if it fits. A restart can leave a little room, which small puts alone would take very long to use up."""
    return error_of(put_megabyte, member) and rejects_puts(member)


def wait_until_rejecting(member):
    wait_for(lambda: rejects_puts(member), f"{member} to reject puts")


def wait_until_accepting(member):
    wait_for(lambda: member.put("k"), f"{member} to accept puts")


def wait_for_next_segment(member):
    """The member allocates its next WAL segment in the background. A filler that came first would take that space."""
    segment = member.data / "member/wal/0.tmp"
    wait_for(lambda: segment.exists() and segment.stat().st_size, "the next WAL segment")


def health(member, query=""):
    response = member.http(f"/health{query}")
    return response.status, response.text


class TestSingleMember(Scenario):
    def prepare(self):
        self.member = self.lab.cluster(TRUSS, start=False)[0]
        self.disk = SmallDisk(self.lab, self.member.data, 200)
        self.member.start()

    def test_health_and_the_log_warn_before_the_disk_is_full(self):
        wait_for(lambda: put_megabyte(self.member) and "nearly full" in health(self.member)[1], "the warning in /health")
        assert health(self.member)[0] == 200
        self.member.wait_for_log("nearly full")

    def test_puts_are_rejected_when_the_data_fills_the_disk(self):
        def stays_full():  # The member rejects puts early while it has others to store.
            return error_of(put_megabyte, self.member) and is_filled(self.member.restart())
        wait_for(stays_full, "the data to fill the disk")

    def test_health_fails_unless_nospace_is_excluded(self):
        status, text = health(self.member)
        assert status == 503 and "disk is full" in text
        assert health(self.member, "?exclude=NOSPACE")[0] == 200

    def test_the_member_restarts_on_the_full_disk(self):
        blocks = self.member.db.stat().st_blocks
        self.member.kill()
        self.member.start()
        self.allocated_by_restart = (self.member.db.stat().st_blocks - blocks) * 512
        wait_for(lambda: is_filled(self.member), "the member to reject puts again")

    def test_the_restart_allocates_no_space_for_the_unwritten_end_of_the_database(self):
        assert self.allocated_by_restart < 8 << 20

    def test_reads_deletes_and_compactions_work_without_a_free_byte(self):
        self.disk.fill()
        assert self.member.count() > 0
        self.member.call("kv/deleterange", key=b"big/", range_end=b"big0")
        self.member.call("kv/compaction", revision=self.member.revision(), physical=True)

    def test_puts_are_accepted_again_after_the_compaction(self):
        wait_until_accepting(self.member)

    def test_a_start_with_little_space_and_no_next_segment_accepts_puts(self):
        self.disk.free()
        # The free space below is enough only in addition to the database's reserve, which the member may still be restoring.
        wait_for(lambda: 24 << 20 <= self.member.db.stat().st_blocks * 512 <= 32 << 20, "the database's reserve")
        self.member.kill()
        for segment in self.member.data.glob("member/wal/*.tmp"):
            segment.unlink()
        self.disk.fill(leave=40 << 20)
        wait_until_accepting(self.member.launch())


class TestMixedCluster(Scenario):
    def prepare(self):
        self.cluster = self.lab.cluster(truss("3.4"), truss("3.4"), ETCD, start=False)
        self.first, self.second, self.etcd = self.cluster
        self.first_disk, self.second_disk = SmallDisk(self.lab, self.first.data, 160), SmallDisk(self.lab, self.second.data, 200)
        self.cluster.start().make_leader(self.first)
        wait_for_next_segment(self.first)
        wait_for_next_segment(self.second)

    def test_a_full_leader_rejects_puts_and_transfers_the_leadership(self):
        self.first_disk.fill()
        self.first.wait_for_log("the disk is full")
        wait_for(lambda: self.second.is_leader() or self.etcd.is_leader(), "another leader")

    def test_the_other_members_accept_puts(self):
        wait_until_accepting(self.etcd)

    def test_etcd_also_rejects_puts_when_a_majority_is_full(self):
        self.second_disk.fill()
        wait_until_rejecting(self.etcd)

    def test_deletes_and_compactions_still_work(self):
        wait_for(lambda: self.first.call("kv/deleterange", key=b"k"), "a deletion")
        self.second.call("kv/compaction", revision=wait_for(self.second.revision, "a revision"), physical=True)

    def test_the_alarm_ends_automatically_even_after_a_restart(self):
        self.second.kill()
        self.second_disk.free()
        self.second.launch()
        wait_until_accepting(self.etcd)

    def test_the_full_member_falls_behind_instead_of_exiting(self):
        wait_for(lambda: put_megabyte(self.etcd) and "stopped accepting log entries" in self.first.log, "the member to pause replication")

    def test_the_full_member_catches_up_when_there_is_space(self):
        self.first_disk.free()
        wait_until_accepting(self.first)
        assert_same_hashes(self.cluster)
