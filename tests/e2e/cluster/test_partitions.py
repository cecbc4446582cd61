"""The kernel drops the leader's packets, including TCP acknowledgements. The others elect a new leader, and no write is lost."""
import pytest

from e2e.cluster.workloads import LEADERLESS_TIMEOUTS, LONG_ROUNDS
from harness import TRUSS, wait_for
from harness.faults import Network

pytestmark = pytest.mark.isolated

DIRECTIONS = ["outgoing", "incoming", "both"]
ROUNDS = [pytest.param(number, DIRECTIONS[number % 3], marks=[pytest.mark.long] * (number >= 6)) for number in range(6 + (LONG_ROUNDS + 1) // 2)]


@pytest.fixture(scope="module")
def cluster(module_lab):
    cluster = module_lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--election-timeout=1000"], start=False)
    cluster.network = Network(module_lab, cluster)
    return cluster.start()


@pytest.mark.parametrize("number, dropped", ROUNDS)
def test_a_partitioned_leader_is_replaced(cluster, number, dropped):
    old = cluster.leader()
    others, old_term = [member for member in cluster if member is not old], old.status()[2]
    old.put(f"round/{number}", old.name)

    def new_leader():
        return any(own == leader and term > old_term for own, leader, term in (member.status() for member in others))

    try:
        for other in others:
            if dropped != "incoming":
                cluster.network.cut(old, other)
            if dropped != "outgoing":
                cluster.network.cut(other, old)
        wait_for(new_leader, "a new leader", timeout=LEADERLESS_TIMEOUTS)
    finally:
        cluster.network.heal()
    for member in cluster:
        wait_for(lambda member=member: member.get(f"round/{number}", timeout=5) == old.name, f"{member} to return the key")
