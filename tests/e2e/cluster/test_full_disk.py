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
        # The reserve of such a small disk is less than a busy machine can leave uncommitted in a batch of the default size.
        self.member = self.lab.cluster(TRUSS, flags=["--backend-batch-limit=2"], start=False)[0]
        # Two WAL segments take 123 MiB. Deletions must free much more than the 16 MiB that the database keeps for growth.
        self.disk = SmallDisk(self.lab, self.member.data, 200)
        self.member.start()

    def test_health_and_the_log_warn_before_the_disk_is_full(self):
        for _ in range(24):
            error_of(put_megabyte, self.member)
        wait_for(lambda: (state := health(self.member))[0] == 200 and "nearly full" in state[1], "the warning in /health")
        self.member.wait_for_log("nearly full")

    def test_puts_are_rejected_when_the_data_fills_the_disk(self):
        assert any(error_of(put_megabyte, self.member) for _ in range(200))
        assert rejects_puts(self.member)

    def test_health_fails_unless_nospace_is_excluded(self):
        status, text = health(self.member)
        assert status == 503 and "disk is full" in text
        assert health(self.member, "?exclude=NOSPACE")[0] == 200

    def test_the_member_restarts_on_the_full_disk(self):
        self.allocated = self.member.db.stat().st_blocks * 512
        self.member.kill()
        wait_until_rejecting(self.member.start())

    def test_the_restart_allocates_no_space_for_the_unwritten_end_of_the_database(self):
        assert self.member.db.stat().st_blocks * 512 < self.allocated + (8 << 20)

    def test_reads_deletes_and_compactions_work_without_a_free_byte(self):
        wait_for_next_segment(self.member)
        self.disk.fill()
        assert self.member.count() > 0
        self.member.call("kv/deleterange", key=b"big/", range_end=b"big0")
        self.member.call("kv/compaction", revision=self.member.revision(), physical=True)

    def test_puts_are_accepted_again_after_the_compaction(self):
        wait_until_accepting(self.member)

    def test_a_start_without_space_for_the_next_segment_rejects_puts_until_there_is_space(self):
        self.disk.free()
        self.member.kill()
        for segment in self.member.data.glob("member/wal/*.tmp"):
            segment.unlink()
        self.disk.fill(leave=40 << 20)
        wait_until_rejecting(self.member.launch())
        self.disk.free()
        wait_until_accepting(self.member)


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
        wait_until_rejecting(self.first)
        wait_for(lambda: self.first.status()[1] not in (0, self.first.id), "another leader")

    def test_the_other_members_accept_puts(self):
        wait_until_accepting(self.etcd)

    def test_etcd_also_rejects_puts_when_a_majority_is_full(self):
        self.second_disk.fill()
        wait_until_rejecting(self.etcd)

    def test_deletes_and_compactions_still_work(self):
        wait_for(lambda: self.first.call("kv/deleterange", key=b"k"), "a deletion")
        self.second.call("kv/compaction", revision=self.second.revision(), physical=True)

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
