"""A member whose data directory was wiped refuses to start under its old identity, and returns with --rejoin."""
import re
import shutil

import pytest

from e2e.cluster.workloads import assert_same_hashes
from harness import ETCD, snapctl, truss, wait_for, walctl
from harness.faults import overwrite
from harness.plugin import Scenario


def assert_exits_with(member, pattern):
    assert member.wait() == 1 and re.search(pattern, member.last_line), member.last_line


class TestLostData(Scenario):
    def prepare(self):
        self.cluster = self.lab.cluster(ETCD, truss("3.4"), truss("3.4"))
        self.etcd, self.member = self.cluster[0], self.cluster[2]
        self.etcd.put("kept", "value")
        self.old_id = self.member.id
        self.advice = f"already been bootstrapped.*etcdctl member remove {self.old_id:x}.*--learner.*--rejoin"

    def assert_rejoins_as_a_new_voter(self, *flags):
        def new_voters():
            members = self.etcd.call("cluster/member/list")["members"]
            return [member for member in members if int(member["ID"]) != self.old_id and member.get("name") and not member.get("isLearner")]
        self.member.launch("--rejoin", *flags).wait_for_log("is a voting member again")
        wait_for(lambda: len(new_voters()) == 3, "three started voters without the old ID")

    def test_rejoin_does_not_replace_a_running_member(self):
        twin = self.lab.member(truss("3.4"), *self.cluster.flags, name=self.member.name, start=False)
        twin.initial_cluster = self.cluster.initial_cluster
        assert_exits_with(twin.launch("--rejoin"), "m2 is running")

    def test_a_wiped_member_refuses_to_join(self):
        self.member.stop()
        self.member.wipe()
        self.member.initial_state = "existing"
        assert_exits_with(self.member.launch(), self.advice)

    def test_a_wiped_member_refuses_to_bootstrap(self):
        self.member.initial_state = "new"
        assert_exits_with(self.member.launch(), self.advice)

    def test_the_refused_starts_wrote_nothing(self):
        assert not self.member.data.exists()

    def test_a_member_that_reached_no_peer_at_startup_exits_when_one_responds(self):
        for peer in self.cluster[:2]:
            peer.pause()
        self.member.launch().wait_for_log("started the server")
        for peer in self.cluster[:2]:
            peer.resume()
        assert_exits_with(self.member, self.advice)

    def test_rejoin_brings_the_member_back_with_all_data(self):
        self.assert_rejoins_as_a_new_voter()
        self.member.wait_serving()
        assert_same_hashes(self.cluster)

    def test_rejoin_does_nothing_if_the_member_has_data(self):
        self.old_id = self.member.id
        assert self.member.restart("--rejoin").id == self.old_id

    def test_rejoin_needs_a_login_if_auth_is_enabled(self):
        wait_for(self.etcd.revision, "a leader")
        self.etcd.enable_auth("secret")
        self.member.stop()
        self.member.wipe()
        assert_exits_with(self.member.launch("--rejoin"), "--rejoin-user")

    def test_rejoin_rejects_a_password_file_in_utf16(self):
        path = self.lab.write("wide", "secret\r\n".encode("utf-16"))
        assert_exits_with(self.member.launch("--rejoin", "--rejoin-user=root", "--rejoin-password-file", path), f"{path}: line 1 is not plain UTF-8")

    def test_rejoin_reads_a_password_file_with_a_byte_order_mark_and_crlf(self):
        self.assert_rejoins_as_a_new_voter("--rejoin-user=root", "--rejoin-password-file", self.lab.write("password", "\ufeffsecret\r\n"))


@pytest.mark.parametrize("others", [ETCD, truss("3.4")], ids=["etcd", "truss"])
def test_a_member_on_an_outdated_directory_catches_up_with_its_old_id(lab, others):
    cluster = lab.cluster(others, others, truss("3.4"), flags=["--pre-vote"])
    leader, member = cluster[0], cluster[2]
    old_id, copy = member.id, lab.unique_path("copy")
    member.stop()
    shutil.copytree(member.data, copy)
    member.start()
    cluster.make_leader(leader)
    for number in range(20):
        member.put(f"key{number}", "value")
    member.kill()
    member.wipe()
    shutil.copytree(copy, member.data)
    member.launch().wait_for_log("has caught up after losing data")
    member.wait_serving()
    assert (member.id, member.count()) == (old_id, 20)
    assert not (member.data / "member/lost-data").exists()


def test_a_wiped_first_member_that_lists_only_itself_exits_and_then_rejoins(lab):
    cluster = lab.cluster(truss("3.4"))
    first = cluster[0]
    for kind in (ETCD, truss("3.4")):
        cluster.add(kind).start()
    first.put("kept", "value")
    first.kill()
    first.wipe()
    first.initial_cluster = f"{first.name}={first.peer_url}"
    assert_exits_with(first.launch(), "already been bootstrapped")
    assert_exits_with(first.launch(), "already been bootstrapped")
    assert_exits_with(first.launch("--rejoin"), "lists no other member")
    first.initial_cluster = cluster.initial_cluster
    first.launch("--rejoin").wait_for_log("is a voting member again")
    first.wait_serving()
    assert first.count() == 1


@pytest.mark.parametrize("others", [ETCD, truss("3.4")], ids=str)
@pytest.mark.parametrize("history", ["restored", "moved"])
def test_a_wiped_first_member_exits_although_its_cluster_has_other_ids(lab, history, others):
    cluster = lab.cluster(truss("3.4"))
    first = cluster[0]
    if history == "restored":
        snapctl("save", lab.dir / "saved.db", "--endpoints", first.endpoint)
        first.wipe()
        snapctl("restore", lab.dir / "saved.db", *first.identity_flags, "--initial-cluster-token=restored")
    else:
        first.peer_port = lab.port()
        first.call("cluster/member/update", ID=first.id, peerURLs=[first.peer_url])
        first.stop()
    first.initial_cluster = f"{first.name}={first.peer_url}"
    first.start()
    cluster.add(others).start()
    # A blank member waits only 300 ms for a dial, and the other member can miss that period on a loaded machine.
    for _ in range(3):
        first.wipe()
        if not first.launch().try_serving():
            break
    assert not first.running
    assert_exits_with(first, "already been bootstrapped")


def test_a_new_member_serves_at_an_address_that_another_cluster_dials_by_another_name(lab):
    newcomer, other = lab.member(truss("3.4"), start=False), lab.member(truss("3.4"), name="other", start=False)
    other.initial_cluster = f"other={other.peer_url},gone=http://localhost:{newcomer.peer_port}"
    other.launch().wait_for_log("connection refused")
    newcomer.start().put("own", "value")
    other.wait_for_log("cluster ID mismatch")


def test_a_member_starts_after_repair_has_set_its_database_aside(lab):
    member = lab.member(truss("3.4"), "--snapshot-count=20")
    for number in range(60):
        member.put(f"key{number}", "value")
    member.stop()
    overwrite(member.db, 0, bytes(member.db.stat().st_size))
    walctl("repair", member.data)
    assert not member.db.exists()
    assert member.start().count() == 60
    assert member.restart().count() == 60
