"""Members that lack CPU time: a leader that is starved alone hands over leadership, but members that are starved alike change nothing."""
import contextlib
import os
import signal
import threading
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


def test_a_leader_that_is_starved_alone_hands_over_leadership_and_keeps_serving(lab):
    """The pauses are far shorter than the request timeout, so they are no reason to turn clients away."""
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=DEFAULT_TIMEOUTS)
    starved, finished = cluster.leader(), threading.Event()
    with ThreadPoolExecutor() as pool:
        pool.submit(pause_repeatedly, starved, 0.45, finished.is_set)
        try:
            wait_for(lambda: cluster.leader() is not starved, "another member to lead")
            deadline = time.monotonic() + SECONDS
            while time.monotonic() < deadline:
                starved.put("k", "v")
        finally:
            finished.set()
    assert "CPU starvation" in starved.log and "transferring leadership to a healthier member" in starved.log
    assert "turning clients away" not in starved.log
