"""A Lock or Campaign call that fails leaves no key that would block other clients."""
import signal
import time

import pytest

from harness import ETCD, TRUSS, truss, wait_for
from harness.transcripts import Call

PATHS = {"lock": "/v3/lock/lock", "election": "/v3/election/campaign"}
HOLDER, WAITER = 1, 2
FAST = ["--heartbeat-interval=50", "--election-timeout=500"]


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
    member, *others = lab.cluster(TRUSS, TRUSS, TRUSS, flags=FAST)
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
    for stop_leader in False, True:
        stopping = cluster.leader() if stop_leader else cluster.followers()[0]
        other = next(member for member in cluster if member is not stopping)
        calls = start_waiters(stopping)
        stopping.send(signal.SIGTERM)
        for name, call in zip(PATHS, calls):
            assert "the server is stopping" in call.finish()
            other.revision()
            assert queue(other, name) == [HOLDER]
        stopping.wait()
        stopping.start()
        for lease in HOLDER, WAITER:
            other.call("lease/revoke", ID=lease)


def test_a_retry_takes_over_the_key_of_a_member_that_was_killed_while_it_withdrew(lab):
    member, *others = lab.cluster(TRUSS, TRUSS, TRUSS, flags=FAST)
    calls = start_waiters(member)
    for other in others:
        other.kill()
    for call in calls:
        call.connection.close()
    member.kill()
    for other in others:
        other.launch()
    wait_for(lambda: others[0].put("k"), "a quorum")
    assert [queue(others[0], name) for name in PATHS] == [[HOLDER, WAITER]] * 2
    others[0].call("lease/revoke", ID=HOLDER)
    for name, path in PATHS.items():
        assert "status 200" in Call(others[0], path, {"name": name.encode(), "lease": WAITER}).finish()


@pytest.mark.long
@pytest.mark.parametrize("third, left", [(truss("3.4"), []), (ETCD, [WAITER])], ids=["truss", "etcd"])
def test_a_late_withdrawal_deletes_the_oldest_key_unless_a_member_runs_etcd(lab, third, left):
    member, *others = cluster = lab.cluster(truss("3.4"), truss("3.4"), third, flags=FAST)
    cluster.make_leader(member)
    member.call("lease/grant", ID=WAITER, TTL=600)
    for other in others:
        other.kill()
    assert "timed out" in Call(member, PATHS["lock"], {"name": b"lock", "lease": WAITER}).finish()
    others[1].start()
    wait_for(lambda: member.put("k"), "a quorum")
    created = member.call("kv/range", key=b"lock/2", revision=2)
    assert created["count"] == "1"
    if left:
        time.sleep(5)
    wait_for(lambda: queue(member, "lock") == left, f"the queue {left}")
