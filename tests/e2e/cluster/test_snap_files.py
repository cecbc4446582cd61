"""A new peer causes a .snap file when it gets a vote. A learner causes none, as with etcd, unless the member has no such file yet."""
from harness import TRUSS, wait_for


def test_a_peer_is_listed_in_a_snap_file_when_it_is_promoted(lab):
    cluster = lab.cluster(TRUSS, flags=["--max-learners=2"])
    founder = cluster[0]

    def snap_files():
        return [path.read_bytes() for path in sorted(founder.db.parent.glob("*.snap"))]

    def is_listed(member):
        return any(member.peer_url.encode() in content for content in snap_files())

    def add_learner():
        learner = cluster.add(TRUSS, learner=True).launch()
        learner.wait_for_log("ready to serve client requests")
        return learner

    first = add_learner()
    wait_for(lambda: is_listed(first), "the first learner to be listed")
    second = add_learner()
    assert len(snap_files()) == 1
    wait_for(lambda: founder.call("cluster/member/promote", ID=second.id), "the promotion")
    wait_for(lambda: is_listed(second), "the promoted member to be listed")
