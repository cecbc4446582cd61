"""Kills and partitions the processes of the counters in examples/. TRUSS_EXAMPLES names the directory of another build."""
import contextlib
import itertools
import os
import random
import re
import select
import shutil
import socket
import subprocess
import time
from pathlib import Path

import pytest

from harness.polling import TIMEOUT, wait_for
from harness.programs import BIN

NODES = (1, 2, 3)
PIPES = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 0}
EXAMPLES = Path(os.environ.get("TRUSS_EXAMPLES", BIN))
BOTH = pytest.mark.parametrize("name", ["example-counter", "example-durable-counter"], ids=["memory", "bolt"])


def first_start(lab, name, flag, node, urls, **options):
    """Returns a process whose later launches omit the flag."""
    command = [EXAMPLES / name, node, lab.unique_path("counter"), *urls]
    process = lab.spawn(*command, flag, env={"COUNTER_SMALL_LIMITS": "1"}, **options)
    process.command = command
    if flag == "--new":
        wait_for(lambda: list(command[2].glob("*.snap")), "the first snapshot")
    return process


class Links:
    """Relays the connections between the nodes. The data from and to the `isolated` node waits until the partition ends."""

    def __init__(self, lab):
        self.isolated, self._listeners, self._ends = None, {}, {}
        self._ports = {pair: lab.port() for pair in itertools.product(NODES, NODES)}
        for pair in itertools.permutations(NODES, 2):
            self._listeners[socket.create_server(("127.0.0.1", self._ports[pair]))] = pair
        lab.defer(lambda: [end.close() for end in [*self._listeners, *self._ends]])

    def urls(self, node):
        return [f"http://127.0.0.1:{self._ports[node, peer]}" for peer in NODES]

    def sockets(self):
        return [*self._listeners, *(end for end, (_, pair) in self._ends.items() if self.isolated not in pair)]

    def serve(self, ready):
        if ready in self._listeners:
            self._connect(ready.accept()[0], self._listeners[ready])
        elif ready in self._ends:
            other = self._ends[ready][0]
            with contextlib.suppress(OSError):
                if data := ready.recv(1 << 16):
                    return other.sendall(data)
            for end in ready, other:
                del self._ends[end]
                end.close()

    def _connect(self, near, pair):
        far = socket.socket()
        if self.isolated in pair or far.connect_ex(("127.0.0.1", self._ports[pair[1], pair[1]])):
            near.close()
            far.close()
            return
        for end, other in (near, far), (far, near):
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._ends[end] = other, pair


class Counters:
    """Checks each response against the values that had been returned when its request was sent."""

    def __init__(self, lab, name):
        self.links = Links(lab)
        self.nodes = {n: first_start(lab, name, "--new", n, self.links.urls(n), **PIPES) for n in NODES}
        self.unread = dict.fromkeys(NODES, b"")  # It has the nodes that are up.
        self.acknowledged, self.readers = set(), set()
        self.highest = self.adds = self.kills = 0

    def kill(self, node):
        process = self.nodes[node]
        assert process.running, process.last_line
        process.child.kill()
        self._read(node, process.child.communicate()[0])
        del self.unread[node]
        self.kills += 1

    def restart(self):
        for node in self.nodes.keys() - self.unread.keys():
            self.nodes[node].launch(**PIPES)
            self.unread[node] = b""

    def send(self, adds):
        for node in self.unread:
            self.nodes[node].child.stdin.write((f"add {self.highest}\n" * adds + f"get {self.highest}\n").encode())
            self.adds += adds

    def relay(self, seconds):
        end = time.monotonic() + seconds
        outputs = {self.nodes[node].child.stdout: node for node in self.unread}
        while (left := end - time.monotonic()) > 0:
            for ready in select.select([*outputs, *self.links.sockets()], [], [], left)[0]:
                if ready in outputs:
                    data = ready.read(1 << 16)
                    assert data, self.nodes[outputs[ready]].last_line
                    self._read(outputs[ready], data)
                else:
                    self.links.serve(ready)

    def load_until(self, condition, adds=8):
        deadline = time.monotonic() + TIMEOUT
        while not condition():
            assert time.monotonic() < deadline, "the counter makes no progress"
            self.send(adds)
            self.relay(0.05)

    def add(self, count):
        goal = len(self.acknowledged) + count
        self.load_until(lambda: len(self.acknowledged) >= goal)

    def _read(self, node, data):
        *lines, self.unread[node] = (self.unread[node] + data).split(b"\n")
        for line in lines:
            request, response = line.decode().split(": ", 1)
            if response.isdigit():
                verb, floor = request.split()
                self._check(node, verb, int(floor), int(response))

    def _check(self, node, verb, floor, value):
        assert floor <= value <= self.adds, f"node {node} has lost or invented an increment"
        if verb == "add":
            assert value > floor and value not in self.acknowledged, f"the increment to {value} was lost"
            self.acknowledged.add(value)
        else:
            self.readers.add((node, floor))
        self.highest = max(self.highest, value)


@pytest.mark.parametrize("kills", [6, pytest.param(300, marks=pytest.mark.long)])
@BOTH
def test_no_acknowledged_increment_is_lost(lab, name, kills):
    dice, counters, partitions = random.Random(kills), Counters(lab, name), 0
    for fault in itertools.cycle(["partition", "one down", "all down", "one down", "one down"]):
        if counters.kills >= kills:
            break
        counters.add(1)
        victim = dice.choice(NODES)
        if fault == "partition":
            counters.links.isolated = victim
            counters.add(100)  # The isolated node then needs a snapshot.
            counters.links.isolated, partitions = None, partitions + 1
            victim = dice.choice(NODES)
        counters.send(30)
        counters.relay(dice.uniform(0, 0.01))
        for node in NODES if fault == "all down" else [victim]:
            counters.kill(node)
        if fault != "all down":
            counters.add(dice.choice([1, 100]))
        counters.restart()
    counters.add(1)
    counters.load_until(lambda: all((node, counters.highest) in counters.readers for node in NODES), adds=0)
    transfers = sum(process.full_log.count('"restored snapshot"') for process in counters.nodes.values())
    print(f"{counters.kills} kills, {partitions} partitions, {transfers} snapshot transfers, {len(counters.acknowledged)} acknowledged")
    assert transfers > kills // 10
    for process in counters.nodes.values():
        process.child.communicate(timeout=TIMEOUT)
        assert process.child.returncode == 0, process.last_line


@BOTH
def test_a_wiped_node_does_not_start(lab, name):
    node = first_start(lab, name, "--new", 1, [f"http://127.0.0.1:{lab.port()}" for _ in NODES], stdin=subprocess.PIPE)
    node.kill()
    shutil.rmtree(node.command[2])
    assert node.launch().wait() == 1 and "has no raft log" in node.log


def test_the_urls_of_added_members_survive_a_restart(lab):
    urls, options = [f"http://127.0.0.1:{lab.port()}" for _ in NODES], {"stdin": subprocess.PIPE, "bufsize": 0}

    def repeat(node, request, pattern):
        wait_for(lambda: node.child.stdin.write(f"{request}\n".encode()) and re.search(pattern, node.log), pattern)

    nodes = [first_start(lab, "example-durable-counter", "--new", n, urls[:2], **options) for n in (1, 2)]
    repeat(nodes[0], f"join 3 {urls[2]}", '"voters":3')
    added = first_start(lab, "example-durable-counter", "--join", 3, urls, **options)
    for node in added, *nodes:
        repeat(node, "add", r"add: \d")
    for node in added, *nodes:
        node.kill()
    for node in nodes:
        node.launch(**options)
    repeat(nodes[0], "add\n" * 200 + "add last", r"add last: \d{3}")
    repeat(added.launch(**options), "get", r"get: \d{3}")
    assert "restored snapshot" in added.log
