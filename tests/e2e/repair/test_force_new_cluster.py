"""--force-new-cluster keeps every write in the member's WAL, and is harmless when it stays set."""
import pytest

from harness import TRUSS, NoResponse, wait_for
from harness.faults import overwrite

FORCE = "--force-new-cluster"
BUMP = "--bump-revision=1000", "--mark-compacted"
SPENT = "start the member once without it"


def contents(member):
    return {path: path.read_bytes() for path in member.data.rglob("*") if path.is_file() and path.suffix != ".tmp"}


def forced_cluster(lab, *flags):
    """Returns a cluster of one member, which has the flag among its usual ones."""
    cluster = lab.cluster(TRUSS)
    cluster[0].put("old", "value")
    cluster[0].flags = [*cluster[0].flags, FORCE, *flags]
    cluster[0].restart()
    return cluster


def test_a_write_above_the_stored_commit_index_is_kept(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS)
    leader = cluster.leader()
    for follower in cluster.followers():
        follower.kill()
    with pytest.raises(NoResponse):
        leader.call("kv/put", key=b"pending", value=b"value", timeout=0.5)
    wait_for(lambda: b"pending" in leader.wal_files[-1].read_bytes(), "the write to reach the WAL")
    leader.kill()
    assert leader.start(FORCE).get("pending") == "value"


def test_a_forgotten_flag_is_refused_once_the_cluster_has_other_voters(lab):
    cluster = forced_cluster(lab)
    first, second = cluster[0], cluster.add(TRUSS).start()
    first.put("new", "value")
    cluster.kill()
    before = contents(first)
    for _ in range(2):
        assert first.launch().wait() == 1 and SPENT in first.last_line
    assert contents(first) == before

    first.flags.remove(FORCE)
    first.launch().wait_for_log("started the server")  # It has no quorum.
    first.kill()
    assert first.start(FORCE).items() == {"old": "value", "new": "value"}
    assert second.name not in first.ctl("member", "list").out


def test_a_forgotten_flag_keeps_learners_and_the_history(lab):
    cluster = forced_cluster(lab, *BUMP)
    first, learner = cluster[0], cluster.add(TRUSS, learner=True).launch()
    learner.wait_for_log("ready to serve client requests")
    first.put("new", "value")
    revision = first.revision()
    first.restart().wait_for_log("ignoring --force-new-cluster")
    assert first.revision() == revision
    assert learner.name in first.ctl("member", "list").out


def test_a_forgotten_bump_can_be_added(lab):
    member = forced_cluster(lab)[0]
    revision = member.revision()
    for _ in range(2):
        assert member.restart(*BUMP).revision() == revision + 1000


def test_a_forgotten_flag_gives_up_no_entry(lab):
    member = forced_cluster(lab, "--backend-batch-interval=1h")[0]
    member.put("last", "value")
    member.kill()
    overwrite(member.wal_files[-1], member.wal_files[-1].read_bytes().index(b"last"), bytes(4096))
    assert member.launch().wait() == 1
    assert "no other member has a copy" in member.last_line and SPENT in member.last_line
    member.flags.remove(FORCE)
    assert member.launch().wait() == 1
    assert member.start(FORCE).items() == {"old": "value"}


def test_a_flag_that_a_new_member_inherits_never_removes_its_peers(lab):
    cluster = lab.cluster(TRUSS)
    second = cluster.add(TRUSS).start(FORCE)
    second.stop()
    assert second.launch(FORCE).wait() == 1 and SPENT in second.last_line
    second.start().put("key", "value")


def test_a_second_process_without_the_flag_does_not_count_as_a_start(lab):
    member = forced_cluster(lab)[0]
    assert lab.member(TRUSS, data=member.data, start=False).launch().wait() == 1
    member.restart().wait_for_log("ignoring --force-new-cluster")
