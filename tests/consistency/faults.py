"""The faults of the network and of processes, and maintenance operations.

A fault is a function of the testbed and of `order`, which lists the members in a random order that starts with the leader.
It returns a context manager, and lasts until that context ends. The context may provide a function, which is called repeatedly meanwhile.
"""
import contextlib
import itertools
import random
import signal

from harness.namespaces import configure

from .testbed import ask


@contextlib.contextmanager
def lose_packets(testbed, order, affects, loss=1.0):
    """Drops packets on the links for which `affects(sender, receiver)` holds. Its arguments are positions in `order`."""
    hosts = [testbed.host(member) for member in order]
    links = [(hosts[sender], hosts[receiver]) for sender, receiver in itertools.permutations(range(len(hosts)), 2) if affects(sender, receiver)]
    for link in links:
        testbed.network.impair(*link, loss=loss)
    yield
    for link in links:
        testbed.network.impair(*link)


@contextlib.contextmanager
def delay_packets(testbed, order, round_trip_ms):
    hosts = [testbed.host(member) for member in order]
    testbed.network.link(hosts, hosts, round_trip_ms)
    yield
    testbed.network.link(hosts, hosts, 0)


@contextlib.contextmanager
def block_leaders_peer_port(testbed, order):
    """Blocks the connections that the followers open to the leader, but not those that the leader opens."""
    leader, *followers = order

    def change_rules(verb):
        for follower in followers:
            with testbed.network.on(testbed.host(follower)):
                configure(f"ip rule {verb} to {leader.host} ipproto tcp dport {leader.peer_port} blackhole")
    change_rules("add")
    yield
    change_rules("del")


@contextlib.contextmanager
def send_signal(testbed, order, number, positions):
    """Pauses, stops or kills the members in a slice of `order`."""
    members = [member for member in order[positions] if member not in testbed.being_replaced]
    if number == signal.SIGSTOP:
        for member in members:
            member.pause()
        yield
        for member in members:
            member.resume()
    else:
        testbed.stop(members, number)
        yield
        for member in members:
            member.launch()


@contextlib.contextmanager
def repeat(testbed, order, operation):
    yield lambda: operation(testbed, random.choice(order))


def move_leader(testbed, member):
    if leader := testbed.leader():
        ask(leader, "maintenance/transfer-leadership", targetID=ask(member, "maintenance/status")["header"]["member_id"])


def compact(_, member):
    current = int(ask(member, "maintenance/status")["header"]["revision"])
    ask(member, "kv/compaction", revision=max(current - random.randrange(300), 1), physical=random.random() < 0.5)


def defragment(_, member):
    ask(member, "maintenance/defragment")
