"""The calls, snapshots and membership changes of truss::replica::Node, on real processes."""
import shutil

import pytest

from e2e.libraries.nodes import Cluster
from harness.polling import wait_for

BOTH = pytest.mark.parametrize("state", ["memory", "bolt"])
pytestmark = [pytest.mark.asan, pytest.mark.tsan]


@BOTH
def test_every_node_serves_calls_and_keeps_its_state_across_restarts(lab, state):
    cluster = Cluster(lab, state=state)
    for node in cluster.nodes:
        node.write_until_purged()
        node.insist("put", "last", node.id)
        assert [other.get("last") for other in cluster.nodes] == [str(node.id)] * 3
    count = cluster.nodes[0].insist("get", "count")
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.start()
    assert [node.insist("get", "count") for node in cluster.nodes] == [count] * 3


def test_calls_fail_when_the_leader_is_lost_and_say_whether_they_had_an_effect(lab):
    cluster = Cluster(lab, relayed=True, election_ms=3000)
    leader, follower, _ = cluster.roles()
    cluster.isolated = leader.id
    calls = [node.send(*words, timeout=1e6) for node in (leader, follower) for words in (["put", "a", 1], ["get", "a"], ["remove", 9])]
    assert [call.wait().code for call in calls] == ["unknown", "Unavailable", "unknown"] * 2
    assert "the leader has changed" in calls[0].text
    wait_for(lambda: ("leader", "ok 0") in leader.events, "the notice of the lost leader")
    assert leader.call("put", "never", 1, timeout=0.05).code == "Unavailable"
    cluster.isolated = None
    assert leader.get("never") == ""
    wait_for(lambda: leader.events[-1] == ("leader", f"ok {follower.leader}"), "the notice of the new leader")


def test_a_blocked_state_machine_delays_neither_deadlines_nor_raft(lab):
    cluster = Cluster(lab)
    leader, follower, _ = cluster.roles()
    leader.call("block")
    assert not leader.call("put", "a", 1, timeout=0.3).ok
    follower.insist("put", "a", 2)
    assert leader.call("get", "a", timeout=0.1).code == "Unavailable"
    follower.write(500)  # The leader's backlog fills up, so it has to hand over.
    leader.call("unblock")
    assert leader.get("a") == "2"


@BOTH
def test_entries_that_were_handed_over_but_not_applied_survive_a_kill(lab, state):
    cluster = Cluster(lab, state=state)
    leader, slow, _ = cluster.roles()
    leader.write(190)
    slow.call("block")
    leader.write(600)
    slow.kill()
    assert slow.start().insist("get", "count") == leader.insist("get", "count")


def test_two_hung_state_machines_do_not_keep_the_leadership(lab):
    cluster = Cluster(lab, size=5)
    cluster.nodes[0].insist("transfer", 1)
    for node in cluster.nodes[:2]:
        node.call("block")
    cluster.nodes[4].write(500)
    assert cluster.nodes[3].insist("get", "count") == cluster.nodes[4].insist("get", "count")


def test_a_hung_leader_with_little_load_does_not_hold_back_a_snapshot(lab):
    leader, other, lagging = Cluster(lab, state="bolt").roles()
    lagging.kill()
    for node in leader, other:
        node.write_until_purged()
    other.insist("transfer", leader.id)
    leader.call("block")
    other.insist("put", "a", 1)
    assert lagging.start().get("a") == "1" and lagging.restores == 1


def test_a_node_without_calls_applies_the_commands_too(lab):
    cluster = Cluster(lab)
    busy, idle, _ = cluster.nodes
    idle.kill()
    idle.start()
    for _ in range(3):
        index = int(busy.insist("put", "a", 1).split()[0])
        wait_for(lambda: int(idle.call("status").text.split()[2]) >= index, "the delayed batch")  # noqa: B023


def test_a_failed_apply_stops_the_node_and_loses_nothing(lab):
    cluster = Cluster(lab, size=1)
    [node] = cluster.nodes
    node.call("fail")
    assert node.call("put", "a", 1).code == "unknown"
    assert "failed to apply a command: as requested" in node.wait_for_event("stop")
    assert node.call("put", "a", 2).code == "Canceled"
    node.close()
    assert node.start().get("a") == "1"


@BOTH
def test_a_new_voter_catches_up_as_a_learner_and_a_removed_leader_stops(lab, state):
    cluster = Cluster(lab, state=state)
    leader, follower, _ = cluster.roles()
    leader.write(1000)
    added = cluster.new_node()
    wait_for(lambda: not follower.call("add", added.id, added.url, timeout=0.5).ok and "4L" in follower.members, "the learner")
    assert not added.prepare("join", added.id, added.url, follower.url)
    cluster.nodes.append(added.start())
    wait_for(lambda: follower.members == ["1", "2", "3", "4"], "the promotion")
    follower.insist("add", added.id, added.url)
    assert added.insist("get", "count") == leader.insist("get", "count") and added.restores == 1
    if state == "bolt":
        wait_for(lambda: not any(list(node.dir.glob("*.snap.db")) for node in cluster.nodes), "the removal of the transferred files")
    leader = cluster.roles()[0]
    other = next(node for node in cluster.nodes if node is not leader)
    other.insist("remove", leader.id)
    assert leader.wait_for_event("stop").startswith("NotFound") and leader.call("put", "a", 1).code == "Canceled"
    other.insist("put", "a", 2)
    assert "was removed; choose a new ID" in other.refusal("add", leader.id, leader.url).text
    leader.close()
    assert "was removed" in (leader.launch() or leader.wait_for_event("stop"))


def test_a_change_that_would_lose_the_quorum_is_rejected(lab):
    cluster = Cluster(lab)
    leader, alive, dead = cluster.roles()
    dead.kill()
    refused = leader.refusal("remove", alive.id)
    assert refused.code == "FailedPrecondition" and refused.text.endswith(f"node {dead.id}")
    alive.insist("remove", dead.id)
    assert dead.start().wait_for_event("stop").startswith("NotFound")
    wait_for(lambda: alive.call("remove", alive.id).code in ("ok", "unknown"), "the node's own removal")
    leader.insist("remove", alive.id)
    assert "only voter" in leader.refusal("remove", leader.id).text
    leader.insist("put", "a", 1)


def test_leadership_is_transferred_on_request_and_at_the_end(lab):
    cluster = Cluster(lab, election_ms=1000)
    for caller, target in (0, 1), (0, 2), (1, 1):
        node = cluster.nodes[caller]
        wait_for(lambda: node.call("transfer", target + 1).ok and node.leader == target + 1, "the transfer")  # noqa: B023
    assert cluster.nodes[0].refusal("transfer", 9).code == "NotFound"

    def hands_over():
        leader = cluster.roles()[0]
        before = leader.process.log.count("starts to transfer leadership")
        load = leader.send("load", "k", 10**9, 10, 10, 8)
        leader.close()
        transferred = leader.process.log.count("starts to transfer leadership") > before
        leader.start()
        return load.ok and transferred

    wait_for(hands_over, "a transfer by the destructor")
    cluster.roles()[0].insist("put", "a", 1)


def test_a_wiped_node_stops_even_if_it_is_created_again(lab):
    cluster = Cluster(lab)
    first, wiped, witness = cluster.nodes
    wait_for(lambda: "AlreadyExists" in _join_elsewhere(cluster, wiped, witness), "the record of the node's start")
    for node in cluster.nodes:
        node.kill()
    assert cluster.create(wiped).startswith("AlreadyExists")
    shutil.rmtree(wiped.dir)
    assert "has no raft log" in wiped.launch()
    assert not cluster.create(wiped)
    witness.start()
    assert "has already run in another directory" in wiped.start().wait_for_event("stop")
    assert not any(text != "ok 0" for tag, text in witness.events if tag == "leader"), "the wiped node has voted"
    assert first.start().get("started") == "3"


@pytest.mark.parametrize("first", ["the survivor", "the new pair"])
def test_a_majority_that_was_created_again_does_not_change_the_survivor(lab, first):
    cluster = Cluster(lab, relayed=True)
    survivor, *pair = cluster.nodes
    for node in pair:
        wait_for(lambda: "AlreadyExists" in _join_elsewhere(cluster, node, survivor), "the record of the node's start")  # noqa: B023
    survivor.insist("put", "a", "real")
    cluster.isolated = survivor.id
    if first == "the new pair":
        survivor.kill()
    for node in pair:
        node.kill()
    for node in pair:
        node.dir = lab.unique_path("again")
        node.process = None
        assert not cluster.create(node)
        node.start()
    pair[0].write(1500)
    pair[0].insist("put", "a", "fake")
    cluster.isolated = None
    if first == "the new pair":
        survivor.start()
    for node in pair:
        assert "has already run in another directory" in node.wait_for_event("stop")
    survivor.kill()
    for node in pair:
        node.kill()
        assert "has already run in another directory" in node.launch()
    assert not survivor.reset()
    assert survivor.start().get("a") == "real" and survivor.get("k0") == ""


def test_no_command_is_accepted_before_a_quorum_has_recorded_its_directories(lab):
    cluster = Cluster(lab, size=2, relayed=True, start=False)
    cluster.delay = 0.03
    for node in cluster.nodes:
        assert not cluster.create(node)
        node.start()
    calls = [node.send("put", "a", 1) for node in cluster.nodes]
    # The log begins with a snapshot and an empty entry, and each record takes two entries.
    assert all(int(call.text.split()[0]) > 6 for call in calls if call.ok)
    cluster.nodes[0].insist("put", "a", 2)


def test_a_large_forwarded_command_gets_its_turn_on_a_busy_leader(lab):
    cluster = Cluster(lab, relayed=True, election_ms=1000)
    cluster.delay = 0.01
    leader, follower, _ = cluster.roles()
    for busy, other in (leader, follower), (follower, leader):
        load = busy.send("load", "k", 10**9, 10, 10, 8)
        other.write(3, size=100_000)
        busy.call("halt")
        assert load.ok


def test_a_learner_is_promoted_although_every_batch_outlasts_the_election_timeout(lab):
    cluster = Cluster(lab, size=1, election_ms=200, log_bytes=64 << 20)
    [leader] = cluster.nodes
    added = cluster.join(leader)
    leader.insist("add-learner", added.id, added.url)
    added.get("started")
    leader.call("slow", 5)
    added.call("slow", 600)
    leader.send("load", "k", 10**9, 10, 10, 1)
    leader.write(3)
    leader.insist("add", added.id, added.url)
    assert leader.members == ["1", "2"]


def _join_elsewhere(cluster, node, through):
    return cluster.new_node().prepare("join", node.id, node.url, through.url)


def test_a_node_joins_over_mutual_tls(lab):
    ca = lab.certificates.ca("ca")
    own = lab.certificates.issue("node", ca)
    cluster = Cluster(lab, size=1, env={"NODE_CA": ca.cert, "NODE_CERT": own.cert, "NODE_KEY": own.key})
    added = cluster.join(cluster.nodes[0])
    cluster.nodes[0].insist("add", added.id, added.url)
    assert added.get("started") == "1"
    assert added.call("add", 3, "http://127.0.0.1:1").code == "InvalidArgument"
