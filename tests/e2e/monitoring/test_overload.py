"""The alerts whose load needs most of the machine's CPU time, so that no other test may run meanwhile."""
from concurrent.futures import ThreadPoolExecutor

import pytest

from e2e.monitoring.test_alerts import single_member, watch

pytestmark = pytest.mark.long


def test_a_client_that_lists_everything_concurrently(lab):
    member = single_member(lab)
    for number in range(20):
        member.put(f"/large/{number}", "v" * 1_000_000)
    prometheus = watch(lab, member)

    def list_all():
        with ThreadPoolExecutor(16) as pool:
            list(pool.map(lambda _: member.ctl("get", "--prefix", "/large/", code=None).code, range(48)))
    prometheus.wait_until_firing("TrussHighClientTraffic", member, meanwhile=list_all)
    prometheus.wait_until_firing("TrussClientsThrottled", member, meanwhile=list_all)
