"""A member that holds committed writes which its cluster has lost stops, and nothing overwrites its files."""
import shutil

import pytest

from e2e.cluster.test_database_repair import VERSION_FIELD, corrupt, forget_first_entries
from harness import ETCD, TRUSS, boltctl, etcd, snapctl, truss, wait_for, walctl
from harness.faults import overwrite
from harness.plugin import Scenario

REPORT = "the cluster has lost writes"
METRIC = "truss_lost_commit_members"


def lose_writes(lab, cluster, transfers=0):
    """Leaves the first member stopped with the only copy of 20 keys, and the other two running."""
    holder, lagging, reverted = cluster
    cluster.make_leader(holder)
    copy = lab.unique_path("copy")
    reverted.stop()
    shutil.copytree(reverted.data, copy)
    reverted.start()
    lagging.stop()
    for _ in range(transfers):
        cluster.make_leader(reverted)
        cluster.make_leader(holder)
    for number in range(20):
        holder.put(f"lost{number}", "value")
    for member in reverted, holder:
        member.stop()
    reverted.wipe()
    shutil.copytree(copy, reverted.data)
    for member in lagging, reverted:
        member.launch()
    for member in lagging, reverted:
        member.wait_serving()


def contents(member):
    return {path: hash(path.read_bytes()) for path in member.data.rglob("*") if path.is_file()}


def assert_stops(member, text, *flags):
    assert member.launch(*flags).wait() == 1 and text in member.last_line, member.last_line


class TestLostCommit(Scenario):
    def prepare(self):
        self.cluster = self.lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--snapshot-count=20", "--snapshot-catchup-entries=5"])
        self.holder, *self.majority = self.cluster
        self.holder_id = self.holder.id
        lose_writes(self.lab, self.cluster)
        for number in range(80):  # The leader compacts its log.
            self.majority[0].put(f"new{number}", "value")

    def test_the_holder_stops_and_the_majority_reports_the_loss(self):
        assert [member.metrics()[METRIC] for member in self.majority] == [0, 0]
        assert_stops(self.holder, REPORT)
        for member in self.majority:
            member.wait_for_log(REPORT)
            assert member.metrics()[METRIC] == 1
        assert "alarms" not in self.majority[0].call("maintenance/alarm")
        self.majority[0].put("after", "value")

    def test_both_sides_can_be_compared(self):
        assert "- lost19 " in snapctl("diff", self.holder.data, self.majority[0].endpoint, code=1).out

    def test_a_survey_says_that_the_holder_has_the_lost_writes(self):
        result = walctl("survey", self.holder.data)
        assert "only copy of writes that its cluster has lost" in result.err and "lost-writes.md" in result.out
        assert "for 2 of 3 voters" in result.out and "has lost data" not in result.out and "reset-members" not in result.out

    def test_no_start_and_no_repair_changes_the_files(self):
        shutil.copytree(self.holder.data, self.lab.dir / "saved")
        # The leader's database may or may not have arrived before the holder stopped.
        snapctl("save", self.lab.dir / "saved/member/snap/000000000000ffff.snap.db", "--endpoints", self.majority[0].endpoint)
        overwrite(self.holder.wal_files[0], 600, b"corrupt")
        before = contents(self.holder)
        for flags in [], ["--rejoin"]:
            assert_stops(self.holder, REPORT, *flags)
        for command in "fsck", "repair":
            result = walctl(command, self.holder.data, code=None)
            assert result.code != 0 and REPORT in result.out + result.err
            assert "member remove" not in result.out + result.err
        assert REPORT in walctl("migrate", self.holder.data, "--target-version=3.5", "--force", code=5).err
        assert contents(self.holder) == before

    def test_the_holder_returns_with_rejoin_on_an_empty_directory(self):
        self.holder.wipe()
        self.holder.launch("--rejoin").wait_for_log("is a voting member again")
        wait_for(lambda: [member.metrics()[METRIC] for member in self.majority] == [0, 0], "the end of the report")

    def test_a_cut_of_the_saved_directory_has_the_lost_writes(self):
        assert "compare both sides" in snapctl("cut", self.lab.dir / "saved", self.lab.dir / "saved.db").err
        assert "lost19" in snapctl("get", self.lab.dir / "saved.db", "lost19").out

    def test_reset_members_chooses_the_saved_directory(self):
        chosen = self.lab.member(TRUSS, name="chosen", data=self.lab.dir / "saved", start=False)
        walctl("reset-members", chosen.data, "--name=chosen", f"--initial-cluster=chosen={chosen.peer_url}")
        assert chosen.start().count() == 20 and not (chosen.data / "member/lost-commit").exists()


def test_a_member_notices_that_an_etcd_leader_lacks_its_writes(lab):
    cluster = lab.cluster(truss("3.4"), ETCD, ETCD)
    lose_writes(lab, cluster)
    assert_stops(cluster[0], REPORT)
    cluster[1].put("after", "value")


def test_a_download_from_etcd_that_shows_lost_writes_is_not_forgotten(lab):
    cluster = lab.cluster(truss("3.4"), ETCD, ETCD, flags=["--snapshot-count=5"])
    holder = cluster[0]
    holder.put("early", "<marked value>" + "x" * 5000)
    lose_writes(lab, cluster)
    for number in range(30):
        cluster[1].put("new", str(number))
    (holder.data / "member/authoritative").touch()  # A restore in the past explains no later fork.
    forget_first_entries([holder])
    corrupt(holder, b"<marked value>", VERSION_FIELD)
    assert_stops(holder, REPORT)
    cluster[1].call("kv/deleterange", key=b"new")
    cluster[1].call("kv/compaction", revision=33, physical=True)
    assert_stops(holder, REPORT)


@pytest.mark.long
def test_the_term_of_a_download_from_etcd_shows_lost_writes(lab):
    cluster = lab.cluster(TRUSS, etcd("3.6"), etcd("3.6"), flags=["--snapshot-count=5"])
    lose_writes(lab, cluster, transfers=3)
    for number in range(60):
        cluster[1].put("new", str(number))
    forget_first_entries([cluster[0]])
    cluster[0].db.unlink()
    assert_stops(cluster[0], REPORT)


@pytest.mark.parametrize("rollback", [False, True], ids=["alone", "and-a-later-rollback"])
def test_a_restore_with_the_same_ids_raises_no_alarm(lab, rollback):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS)
    late, *early = cluster

    def restore(member):
        member.wipe()
        snapctl("restore", "--keep-revisions", lab.dir / "saved.db", *member.identity_flags)
    snapctl("save", lab.dir / "saved.db", "--endpoints", late.endpoint)
    for number in range(20):
        late.put(f"abandoned{number}", "value")
    for member in *cluster.followers(), cluster.leader():
        member.kill()
    for member in early:
        restore(member)
        member.launch()
    for member in early:
        member.wait_serving()
    if not rollback:
        assert_stops(late, "was restored from a backup")
    restore(late)
    late.start()
    assert [(member.metrics()[METRIC], REPORT in member.log) for member in cluster] == [(0, False)] * 3
    if rollback:
        lose_writes(lab, cluster)
        assert_stops(late, REPORT)
        # A restore ends the report, although the member keeps its ID.
        assert [member.metrics()[METRIC] for member in early] == [1, 1]
        restore(late)
        late.start()
        wait_for(lambda: [member.metrics()[METRIC] for member in early] == [0, 0], "the end of the report")


@pytest.mark.asan
@pytest.mark.parametrize("offline", [False, True])
def test_a_wal_repair_soon_after_the_bootstrap_does_not_count_as_a_restore(lab, offline):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, start=False)
    holder = cluster[0]
    holder.initial_cluster = cluster.initial_cluster

    def store_bootstrap():
        """A member that is still starting exits at once, without committing its database."""
        holder.launch().wait_for_log("this member has no leader")
        holder.stop()
        return boltctl("get", holder.db, "meta", "consistent_index", "-o", "json", code=None)

    wait_for(lambda: (stored := store_bootstrap()).code == 0 and stored.json["number"] == 3, "the bootstrap in the database")
    after_bootstrap = holder.db.read_bytes()
    cluster.start("--backend-batch-interval=1h")
    holder.put("early", "value")
    holder.kill()
    holder.db.write_bytes(after_bootstrap)
    overwrite(holder.wal_files[0], holder.wal_files[0].read_bytes().index(b"peerURLs"), b"corrupt!")
    if offline:
        walctl("repair", holder.data)
    assert holder.start().get("early") == "value"
    assert not (holder.data / "member/authoritative").exists()
    lose_writes(lab, cluster)
    assert_stops(holder, REPORT)


@pytest.mark.parametrize("old_kind", [truss("3.4"), ETCD], ids=str)
@pytest.mark.parametrize("history", ["recreated", "restored"])
def test_a_resumed_leader_of_a_former_cluster_does_not_stop_the_majority(lab, history, old_kind):
    cluster = lab.cluster(old_kind, truss("3.4"), truss("3.4"))
    old, *majority = cluster
    for member in [*majority, old] * 2:
        cluster.make_leader(member)
    old.put("shared", "value")
    snapctl("save", lab.dir / "saved.db", "--endpoints", old.endpoint)
    for number in range(40):
        old.put(f"old{number}", "value")
    old.pause()
    for member in majority:
        member.kill()
        member.wipe()
        if history == "restored":
            snapctl("restore", "--keep-revisions", lab.dir / "saved.db", *member.identity_flags)
    for member in majority:
        member.launch()
    for member in majority:
        member.wait_serving()
    majority[0].put("new", "value")
    old.resume()
    wait_for(lambda: not old.running or not old.is_leader(), "the old leader to step down")
    for member in majority:
        member.wait_serving()
        assert member.get("new") == "value" and not (member.data / "member/lost-data").exists()
