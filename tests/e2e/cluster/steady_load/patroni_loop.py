"""Uses etcd through Patroni's own client, as Patroni's main loop does, but without PostgreSQL.

usage: patroni_loop.py ENDPOINTS     It starts on the first endpoint. Each line of input begins a phase, and the results are printed as JSON.
"""
import json
import select
import sys
import time

from patroni.dcs.etcd3 import Etcd3
from patroni.postgresql.mpp import Null

WATCH_SECONDS = 10


def connect(name, urls):
    hosts = [url.removeprefix("http://") for url in urls]
    config = {"namespace": "/service", "scope": "test", "name": name, "ttl": 30, "retry_timeout": 10, "loop_wait": 1, "hosts": hosts[:1]}
    store = Etcd3(config, Null())
    store._client.set_base_uri(urls[0])  # Patroni chooses at random among the members that it has discovered.
    return store


def writes(primary, turn):
    """After a connection error, as from a dead member, Patroni moves to the next member and leaves the write to its next loop."""
    return any(primary.touch_member({"turn": turn}) and primary.set_config_value(json.dumps({"turn": turn})) for _ in range(2))


def sees(standby, turn):
    """Whether the standby's cache, which a watch keeps current, shows this turn and the primary's lock."""
    deadline = time.monotonic() + WATCH_SECONDS
    while time.monotonic() < deadline:
        cluster = standby.get_cluster()
        if cluster.config and cluster.config.data.get("turn") == turn:
            return cluster.leader is not None and cluster.leader.name == "primary"
        time.sleep(0.05)
    return False


def main(urls):
    primary, standby = connect("primary", urls), connect("standby", urls)
    assert primary.attempt_to_acquire_leader()
    print("ready", flush=True)
    results, phase, turn = {}, None, 0
    with open(0, "rb", buffering=0) as phases:
        while True:
            if select.select([phases], [], [], 0.1)[0]:
                if not (name := phases.readline().decode().strip()):
                    return results
                phase = results[name] = {"requests": 0, "failed": 0, "watches_stuck": 0}
            if phase is not None:
                turn += 1
                phase["requests"] += 1
                phase["failed"] += not writes(primary, turn)
                phase["watches_stuck"] += not sees(standby, turn)


if __name__ == "__main__":
    print(json.dumps(main(sys.argv[1].split(","))), flush=True)
