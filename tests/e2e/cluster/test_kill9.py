"""A member is killed with SIGKILL under load and during startup. No acknowledged write is lost, and etcd reads the same data afterwards."""
import os

import pytest

from e2e.cluster.workloads import run_with_servers
from harness import ETCD, TRUSS, Unavailable


@pytest.mark.parametrize("rounds", [pytest.param(8, id="short"), pytest.param(os.getenv("TRUSS_ROUNDS", 200), id="long", marks=pytest.mark.long)])
def test_no_acknowledged_write_is_lost(lab, rounds):
    command = ["truss_kill9", "--member", TRUSS.program, "--rounds", rounds]
    try:
        run_with_servers(lab, *command, "--etcd", ETCD.program)
    except Unavailable:  # The rounds themselves do not need etcd.
        run_with_servers(lab, *command)
        raise
