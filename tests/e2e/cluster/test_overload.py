"""Members that lack CPU time: one alone sends its clients away, but members that are starved alike change nothing."""
import contextlib
import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import TRUSS, Transient, wait_for

pytestmark = pytest.mark.long
DEFAULT_TIMEOUTS = ["--heartbeat-interval=100", "--election-timeout=1000"]
SECONDS = 12


def write_until(member, deadline):
    """Returns the number of puts that succeeded."""
    count = 0
    while time.monotonic() < deadline:
        with contextlib.suppress(Transient):
            member.put("k", "v", timeout=5)
            count += 1
        time.sleep(0.02)
    return count


def pause_repeatedly(member, pause, done):
    """Lets the member run for a tenth of the time."""
    while not done():
        member.child.send_signal(signal.SIGSTOP)
        time.sleep(pause)
        member.child.send_signal(signal.SIGCONT)
        time.sleep(pause / 9)


def assert_no_member_gave_way(cluster, writes):
    assert all(writes)
    for member in cluster:
        assert "turning clients away" not in member.log
        assert "transferring leadership to a healthier member" not in member.log


def test_busy_loops_that_starve_all_members_move_neither_clients_nor_leadership(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=DEFAULT_TIMEOUTS, start=False)
    pinned = ["taskset", "--cpu-list", str(min(os.sched_getaffinity(0)))]
    for member in cluster:
        member.wrapper = [*pinned, "nice", "-n", "15"]
    cluster.start()
    loops = [lab.spawn(*pinned, "sh", "-c", "while :; do :; done") for _ in range(8)]
    with ThreadPoolExecutor() as pool:
        writes = list(pool.map(write_until, cluster, [time.monotonic() + SECONDS] * 3))
    for loop in loops:
        loop.kill()
    assert_no_member_gave_way(cluster, writes)


def test_independent_pauses_of_all_members_move_neither_clients_nor_leadership(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=DEFAULT_TIMEOUTS)
    deadline = time.monotonic() + SECONDS
    with ThreadPoolExecutor(6) as pool:
        for member, pause in zip(cluster, (0.25, 0.3, 0.37), strict=True):
            pool.submit(pause_repeatedly, member, pause, lambda: time.monotonic() >= deadline)
        writes = list(pool.map(write_until, cluster, [deadline] * 3))
    assert all("CPU starvation" in member.log for member in cluster)
    assert_no_member_gave_way(cluster, writes)


def test_a_member_that_is_starved_alone_turns_clients_away_and_returns(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=DEFAULT_TIMEOUTS)
    starved, deadline = cluster.leader(), time.monotonic() + 60
    pause_repeatedly(starved, 0.45, lambda: "turning clients away" in starved.log or time.monotonic() >= deadline)
    assert "turning clients away" in starved.log and "CPU starvation" in starved.log
    wait_for(lambda: starved.put("k"), "the member to return")
