"""The number of threads of a member, as docs/internals/threads.md describes it."""
import os
from concurrent.futures import ThreadPoolExecutor

from harness import TRUSS, wait_for

MOST_THREADS = 16


def thread_count(member):
    return len(os.listdir(f"/proc/{member.pid}/task"))


def test_a_lightly_loaded_member_has_at_most_16_threads(lab):
    """One client thread is the default on two CPUs. The threads that a burst of requests has started exit again."""
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--client-threads=1", "--listen-metrics-urls=http://127.0.0.1:0"])
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda number: cluster[number % 3].call("auth/user/add", name=f"user{number}", password="secret"), range(8)))

    def few_threads():
        for member in cluster:
            member.put("key", member.name)
            assert member.get("key") == member.name
        return max(thread_count(member) for member in cluster) <= MOST_THREADS

    wait_for(few_threads, f"at most {MOST_THREADS} threads")
