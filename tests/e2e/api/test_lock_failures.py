"""A Lock or Campaign call that fails leaves no key that would block other clients."""
import signal

from harness import TRUSS, wait_for
from harness.transcripts import Call

PATHS = {"lock": "/v3/lock/lock", "election": "/v3/election/campaign"}
HOLDER, WAITER = 1, 2


def queue(member, name):
    found = member.call("kv/range", key=f"{name}/".encode(), range_end=f"{name}0".encode(), serializable=True)
    return [int(kv["lease"]) for kv in found.get("kvs", [])]


def start_waiters(member, headers=None):
    """Returns a waiting Lock call and a waiting Campaign call."""
    for lease in HOLDER, WAITER:
        member.call("lease/grant", ID=lease, TTL=600)
    calls = []
    for name, path in PATHS.items():
        assert "status 200" in Call(member, path, {"name": name.encode(), "lease": HOLDER}).finish()
        calls.append(Call(member, path, {"name": name.encode(), "lease": WAITER}, headers))
        wait_for(lambda name=name: queue(member, name) == [HOLDER, WAITER], "the waiter's key")
    return calls


def test_a_call_that_requires_a_leader_outlasts_its_loss(lab):
    member, *others = lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--heartbeat-interval=50", "--election-timeout=500"])
    required = {"Grpc-Metadata-hasleader": "true"}
    calls = start_waiters(member, required)
    watch = Call(member, "/v3/watch", {"create_request": {"key": b"k"}}, required)
    assert b"created" in watch.response.readline()
    for other in others:
        other.kill()
    assert "no leader" in watch.finish()
    others[0].start()
    wait_for(lambda: member.put("k"), "a quorum")
    member.call("lease/revoke", ID=HOLDER)
    assert ["status 200" in call.finish() for call in calls] == [True, True]


def test_a_stopping_member_withdraws_its_calls_before_they_fail(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS)
    leader, follower = cluster.leader(), cluster.followers()[0]
    calls = start_waiters(follower)
    follower.send(signal.SIGTERM)
    for name, call in zip(PATHS, calls):
        assert "the server is stopping" in call.finish()
        leader.revision()
        assert queue(leader, name) == [HOLDER]
