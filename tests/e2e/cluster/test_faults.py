"""Members are killed, paused or cut off under load. The history stays linearizable, and the quorum elects a leader in time."""
import pytest

from e2e.cluster.workloads import LEADERLESS_TIMEOUTS, LONG_ROUNDS, run_with_servers
from harness import ETCD, TRUSS


@pytest.mark.parametrize("kinds, rounds", [
    pytest.param([ETCD], 2, id="etcd"),  # This case shows that the checker demands nothing that etcd does not do.
    pytest.param([TRUSS], 8, id="truss"),
    pytest.param([TRUSS], LONG_ROUNDS, id="truss-long", marks=pytest.mark.long),
    pytest.param([TRUSS, ETCD, TRUSS], (LONG_ROUNDS + 1) // 2, id="mixed-long", marks=pytest.mark.long),
])
def test_faults_under_load(lab, kinds, rounds):
    members = [word for kind in kinds for word in ("--member", kind.program)]
    # With a small snapshot count, a member that was away also has to catch up from snapshots.
    run_with_servers(lab, "truss_cluster_faults", *members, "--rounds", rounds, "--timeouts", LEADERLESS_TIMEOUTS,
                     "--flag", "--snapshot-count=500", "--ours-flag", "--compat=3.4")
