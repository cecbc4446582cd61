"""The recovery of truss::replica::Node from a lost quorum, on real processes."""
import shutil
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from e2e.libraries.nodes import Cluster, Node
from harness.commands import walctl
from harness.polling import wait_for

pytestmark = pytest.mark.asan


@pytest.mark.tsan
@pytest.mark.parametrize("state", ["memory", "bolt"])
def test_a_reset_recovers_from_a_lost_quorum_and_shuts_the_former_members_out(lab, state):
    cluster = Cluster(lab, state=state)
    leader, survivor, stale = cluster.roles()
    stale.kill()
    leader.insist("put", "a", 1)
    assert "locked" in survivor.reset() or "in use" in survivor.reset()
    survivor.kill()
    assert "enough members are running" in survivor.reset()
    leader.kill()
    assert not survivor.reset()
    assert survivor.start().get("a") == "1" and survivor.members == [str(survivor.id)]
    assert "has already been reset" in leader.reset()
    for former in leader, stale:
        assert former.start().wait_for_event("stop").startswith("NotFound")
    cluster.add(survivor).insist("put", "a", 2)
    for node in survivor, leader, stale:
        node.kill()
    for former in leader, stale:
        assert "was removed by the reset of its cluster" in former.launch()
    assert survivor.start().get("a") == "2"


def test_the_reset_of_a_removed_node_does_not_stop_its_former_cluster(lab):
    first, second, removed = Cluster(lab).nodes
    removed.kill()
    first.insist("remove", removed.id)
    first.kill()
    second.kill()
    assert not removed.reset()
    for node in first.start(), second.start():
        node.get("started")  # A node that has not applied the removal would still believe the reset.
    removed.start()
    first.insist("add-learner", 4, removed.url)
    wait_for(lambda: any("another node responds" in node.process.log for node in (first, second)), "a query of the wrong URL")
    first.insist("put", "a", 1)
    assert not [event for node in (first, second) for event in node.events if event[0] == "stop"]


@pytest.mark.tsan
@pytest.mark.parametrize("moves", [False, True])
def test_a_reset_notices_members_that_were_added_while_the_node_was_down(lab, moves):
    cluster = Cluster(lab, relayed=not moves)
    *replaced, stale = cluster.nodes
    stale.kill()
    added = [cluster.add(replaced[0]) for _ in replaced]
    for node in replaced:
        added[0].insist("remove", node.id)
        node.kill()
    added[0].insist("put", "a", 1)
    port = lab.port()
    error = stale.prepare("reset", f"127.0.0.1:{port}", f"http://127.0.0.1:{port}") if moves else stale.reset()
    assert "enough members are running" in error
    assert stale.start().get("a") == "1"


def test_the_reset_of_a_node_that_was_told_of_its_removal_stops_no_lagging_member(lab):
    cluster = Cluster(lab, size=5)
    leader, lagging, removed, *_ = cluster.roles()
    lagging.kill()
    removed.kill()
    leader.insist("remove", removed.id)
    removed.start().wait_for_event("stop")
    for node in cluster.nodes:
        node.kill()
    assert not removed.reset()
    removed.start()
    lagging.start()
    wait_for(lambda: "ignoring a node" in lagging.process.log or "has stopped" in lagging.process.log, "a query of the reset node")
    assert "has stopped" not in lagging.process.log


def test_a_reset_needs_the_address_at_which_the_node_will_listen(lab):
    [node] = Cluster(lab, size=1).nodes
    node.kill()
    with socket.create_server(("127.0.0.1", node.port)):
        assert "without listening for running peers" in node.reset()
        assert "without listening for running peers" in node.reset(f"http://localhost:{node.port}")
        node.port = lab.port()
        assert not node.reset(f"http://127.0.0.1:{node.port}")


@pytest.mark.tsan
def test_a_reset_fails_beside_another_one(lab):
    cluster = Cluster(lab, size=2)
    for node in cluster.nodes:
        node.kill()
    with ThreadPoolExecutor() as pool:
        assert all("is being reset too" in error for error in pool.map(Node.reset, cluster.nodes))
    for node in cluster.nodes:
        node.start()
    assert node.get("started") == "2"


def test_a_wrong_url_does_not_let_the_reset_of_a_copy_stop_the_original(lab):
    cluster = Cluster(lab, size=1)
    [original], copy = cluster.nodes, cluster.new_node()
    original.kill()
    shutil.copytree(original.dir, copy.dir)
    assert not copy.reset(copy.url)
    for node, other in (original.start(), copy.start()), (copy, original):
        node.insist("add-learner", 9, other.url)
        wait_for(lambda: "another node responds" in node.process.log, "a query of the wrong URL")  # noqa: B023
    original.insist("put", "a", 1)


def test_a_node_that_a_reset_has_stopped_can_itself_be_reset(lab):
    first, second = Cluster(lab, size=2).nodes
    first.kill()
    second.kill()
    assert not first.reset()
    first.start()
    second.start().wait_for_event("stop")
    first.kill()
    second.kill()
    dismissal = second.dir / "dismissal"
    assert f"delete {dismissal}" in second.launch()
    assert "a peer has stopped this node" in " ".join(walctl("fsck", second.dir, code=None).out.split())
    stored = dismissal.read_bytes()
    dismissal.write_bytes(b"")
    assert "the reason cannot be read" in second.launch()
    assert not second.reset() and not dismissal.exists()
    dismissal.write_bytes(stored)  # A crash can leave the file behind.
    assert second.start().get("started") == "2" and not dismissal.exists()
