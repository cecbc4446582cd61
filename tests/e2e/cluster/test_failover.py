"""A crashed leader is replaced without the election timeout, and a write whose client has left is not proposed later."""
import time

import pytest

from harness import BIN, ETCD, TRUSS, NoResponse, etcd_program, etcdctl, is_listening, truss, wait_for

# With these flags, no election starts by timeout within the time limits of the tests.
PATIENT = ["--election-timeout=50000", "--initial-election-tick-advance=false"]


@pytest.mark.parametrize("size, pre_vote, secure", [(3, "true", False), (3, "false", True), pytest.param(5, "true", False, marks=pytest.mark.long)])
def test_a_crashed_leader_is_replaced_before_the_election_timeout(lab, size, pre_vote, secure):
    cluster = lab.cluster(*[TRUSS] * size, flags=[f"--pre-vote={pre_vote}"], tls=lab.mutual_tls if secure else None)
    leader, followers = cluster.leader(), cluster.followers()
    for follower in followers:
        follower.restart(*PATIENT)
    assert cluster.leader() is leader
    leader.kill()
    wait_for(lambda: any(follower.is_leader() for follower in followers), "a new leader", 40)
    followers[0].ctl("put", "key", "value")


def test_an_etcd_leader_is_not_replaced_before_the_election_timeout(lab):
    """Its followers cannot tell a crash from reset connections, behind which it would keep confirming lease renewals."""
    cluster = lab.cluster(ETCD, truss("3.4"), truss("3.4"))
    leader, *followers = cluster
    cluster.make_leader(leader)
    for follower in followers:
        follower.restart(*PATIENT)
    assert cluster.leader() is leader
    term = followers[0].call("maintenance/status")["raftTerm"]
    leader.kill()
    time.sleep(2)
    assert [follower.call("maintenance/status")["raftTerm"] for follower in followers] == [term, term]


@pytest.mark.long
def test_a_crashed_leader_is_replaced_with_the_vote_of_etcd(lab):
    cluster = lab.cluster(truss("3.4"), truss("3.4"), ETCD)
    cluster.make_leader(cluster[0])
    cluster[0].kill()
    wait_for(lambda: cluster[1].put("key", "value", timeout=5), "a write")


def test_writes_whose_clients_left_without_a_leader_are_dropped(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS)
    survivor, absent = cluster.followers()
    proxy = f"127.0.0.1:{(port := lab.port())}"
    lab.spawn(BIN / "member", "grpc-proxy", "start", f"--listen-addr={proxy}", f"--endpoints={survivor.endpoint}")
    wait_for(lambda: is_listening(port), "the proxy to listen")
    etcdctl(f"--endpoints={proxy}", "put", "before", "1")
    leader = cluster.leader()
    absent.kill()
    leader.kill()
    wait_for(lambda: "leader" not in survivor.call("maintenance/status"), "the loss of the leader")

    def pending():
        return survivor.metrics()["etcd_server_proposals_pending"]

    for endpoint in survivor.endpoint, proxy:
        wait_for(lambda: pending() == 0, "the previous put to be dropped")
        client = lab.spawn(etcd_program("etcdctl", "3.4"), f"--endpoints={endpoint}", "--command-timeout=60s", "put", f"left-{endpoint}", "1")
        wait_for(pending, "the put to arrive")
        client.kill()
    assert survivor.ctl("--command-timeout=300ms", "put", "left-deadline", "1", code=None).code != 0
    with pytest.raises(NoResponse):
        survivor.put("left-gateway", "1", timeout=0.3)
    assert survivor.http("/v3/kv/put", {"key": b"left-gateway-deadline"}, headers={"Grpc-Timeout": "100m"}).status == 504
    absent.start()
    wait_for(lambda: survivor.put("after", "1"), "a write")
    assert int(survivor.call("kv/range", key=b"left", range_end=b"lefu").get("count", 0)) == 0
