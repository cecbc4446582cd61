"""Runs clusters of tests/libs/replica/node_service.cc, whose nodes reach each other through relays."""
import contextlib
import itertools
import queue
import re
import socket
import subprocess
import threading
import time
from dataclasses import dataclass, field

from harness.commands import run
from harness.polling import TIMEOUT, wait_for
from harness.programs import BIN

PROGRAM = BIN / "node-service"


def background(function, *arguments):
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


@dataclass
class Call:
    """`code` is `ok`, `unknown`, the name of another error code, or `killed` if the process ended without a response."""
    words: list
    began: float = field(default_factory=time.monotonic)
    ended: float = float("inf")
    code: str = ""
    text: str = ""
    done: threading.Event = field(default_factory=threading.Event, repr=False)

    def finish(self, code, text=""):
        assert not self.code, f"{self} has got a second result: {code} {text}"
        self.code, self.text, self.ended = code, text, time.monotonic()
        self.done.set()

    def wait(self, timeout=TIMEOUT):
        assert self.done.wait(timeout), f"{self} has no result"
        return self

    @property
    def ok(self):
        return self.wait().code == "ok"


class Relay:
    """Forwards the connections to one node. A partition discards their data, and closes them when it ends."""

    def __init__(self, cluster, node, port):
        self.cluster, self.node = cluster, node
        self.listener = socket.create_server(("127.0.0.1", port))
        cluster.lab.defer(self._close, self.listener)
        background(self._accept)

    @staticmethod
    def _close(*ends):
        for end in ends:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
            end.close()

    @staticmethod
    def _sender(near):
        """A raft request names its sender in a header, and a query in the first field of its body."""
        while (request := near.recv(4096, socket.MSG_PEEK)).startswith(b"POST /members") and request.endswith(b"\r\n\r\n") \
                and b"length: 0" not in request.lower():
            time.sleep(0.001)
        header, field = re.search(rb"(?i)x-server-from: (\w+)", request), re.search(rb"(?s)\r\n\r\n\x08(.)", request)
        return int(header[1], 16) if header else field[1][0] if field else 0

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                background(self._serve, self.listener.accept()[0])

    def _serve(self, near):
        far = socket.socket()
        with contextlib.suppress(OSError):
            far.connect(("127.0.0.1", self.node.port))
            pair = {self.node.id, self._sender(near)}
            for end in near, far:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            background(self._copy, far, near, pair)
            self._copy(near, far, pair)
        self._close(near, far)

    def _copy(self, source, target, pair):
        chunks = queue.Queue(64)
        background(self._deliver, chunks, source, target, pair)
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                chunks.put((time.monotonic() + self.cluster.delay, data))
        chunks.put(None)
        chunks.join()

    def _deliver(self, chunks, source, target, pair):
        while chunk := chunks.get():
            time.sleep(max(0, chunk[0] - time.monotonic()))
            try:
                if self.cluster.isolated in pair:
                    wait_for(lambda: self.cluster.isolated not in pair, "the end of the partition", 1e6)
                    raise OSError
                target.sendall(chunk[1])
            except OSError:
                self._close(source, target)
            chunks.task_done()
        self._close(source, target)
        chunks.task_done()


class Node:
    def __init__(self, cluster, number):
        self.cluster, self.id, self.port = cluster, number, cluster.lab.port()
        self.dir = cluster.lab.unique_path(f"node{number}", in_memory=cluster.in_memory)
        port = cluster.lab.port() if cluster.relayed else self.port
        self.url = f"{'https' if cluster.env else 'http'}://127.0.0.1:{port}"
        if cluster.relayed:
            Relay(cluster, self, port)
        self.process, self.events, self.errors, self._calls, self._reader = None, [], [], {}, None
        self._lock, self._input, self._tags = threading.Lock(), threading.Lock(), itertools.count()

    def prepare(self, verb, *arguments):
        """Runs create, join or reset, and returns the error or an empty string."""
        return run(PROGRAM, verb, self.dir, *arguments, env=self.cluster.env, code=None).out.strip().removeprefix("open ")

    def reset(self, *url):
        return self.prepare("reset", f"127.0.0.1:{self.port}", *url)

    def launch(self):
        """Returns the error of Node::open(), or an empty string."""
        cluster, pipes = self.cluster, {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 0}
        with self._input:
            if self.process:
                self._reader.join()
                self.process.child.stdin.close()
                self.process.wait()  # A process closes its output shortly before it has exited.
                self.process.launch(**pipes)
            else:
                self.process = cluster.lab.spawn(PROGRAM, cluster.state, self.dir, f"127.0.0.1:{self.port}", cluster.election_ms,
                                                 cluster.log_bytes, env=cluster.env, **pipes)
            self.events, self._calls = [], {}
        self._reader = background(self._read, self.process.child.stdout)
        return self.wait_for_event("open").removeprefix("ok").strip()

    def start(self):
        error = self.launch()
        assert not error, error
        return self

    def kill(self):
        self.process.kill()
        self._reader.join()

    def close(self):
        """Destroys the Node, which must answer every call."""
        with self._input, self._lock:
            calls = list(self._calls.values())
            self.process.child.stdin.close()
        assert self.process.wait() == 0, self.process.last_line
        self._reader.join()
        assert all(call.code != "killed" for call in calls)

    def _read(self, output):
        with open(output.fileno(), errors="replace", closefd=False) as lines:
            for line in filter(lambda line: line.endswith("\n"), lines):
                tag, code, text = line[:-1].split(" ", 2)
                if not tag.isdigit():
                    self.events.append((tag, f"{code} {text}"))
                    continue
                with self._lock:
                    call = self._calls.pop(int(tag), None)
                call.finish(code, text) if call else self.errors.append(f"a second result: {line}")
        output.close()
        with self._lock:
            calls, self._calls = self._calls, None
        for call in calls.values():
            call.finish("killed")

    def wait_for_event(self, name):
        return wait_for(lambda: next((text for tag, text in self.events if tag == name), None), f"the event {name} of node {self.id}")

    def send(self, *words, timeout=TIMEOUT / 2):
        call, tag = Call(list(words)), next(self._tags)
        with self._input:
            with self._lock:
                if self._calls is None:
                    call.finish("killed")
                    return call
                self._calls[tag] = call
            with contextlib.suppress(OSError, ValueError):
                self.process.child.stdin.write(f"{tag} {int(timeout * 1000)} {' '.join(map(str, words))}\n".encode())
        return call

    def call(self, *words, **options):
        return self.send(*words, **options).wait()

    def insist(self, *words):
        """Repeats a call until it succeeds, because a busy machine can cause an election at any time."""
        return wait_for(lambda: (call := self.call(*words)).ok and call, f"{words} on node {self.id}").text

    def refusal(self, *words):
        """Repeats a call until it has a definite result."""
        return wait_for(lambda: (call := self.call(*words)).code not in ("unknown", "Unavailable") and call, f"the result of {words}")

    def get(self, key):
        return self.insist("get", key).partition(":")[2]

    def write(self, count, size=100, keys=50):
        """Writes at least `count` values."""
        def attempt():
            nonlocal count
            count -= int(self.call("load", "k", count, keys, size, 16).text.split()[0])
            return count <= 0
        wait_for(attempt, f"the writes of node {self.id}", 10 * TIMEOUT)

    def write_until_purged(self):
        """Writes until the node has two snapshots, and has removed the start of its log."""
        wait_for(lambda: self.write(400) or not list(self.dir.glob("0000000000000000-*.wal")), "the purge of the log")

    @property
    def leader(self):
        return int(self.call("status").text.split()[0])

    @property
    def members(self):
        return self.call("status").text.split()[3:]

    @property
    def restores(self):
        return self.process.log.count("restoring the state")


class Cluster:
    def __init__(self, lab, size=3, state="memory", election_ms=300, log_bytes=64 << 10, relayed=False, in_memory=True, env=None, start=True):
        self.lab, self.state, self.election_ms, self.log_bytes, self.env = lab, state, election_ms, log_bytes, env or {}
        self.relayed, self.in_memory, self.isolated, self.delay = relayed, in_memory, None, 0
        self._ids = itertools.count(1)
        self.nodes = [Node(self, next(self._ids)) for _ in range(size)]
        self.first_urls = [node.url for node in self.nodes]
        lab.defer(setattr, self, "isolated", None)
        if start:
            self.start()

    def start(self):
        for node in self.nodes:
            assert not self.create(node)
            node.start()
        for node in self.nodes:
            node.insist("put", "started", node.id)

    def create(self, node):
        return node.prepare("create", node.id, *self.first_urls)

    def new_node(self):
        return Node(self, next(self._ids))

    def join(self, through):
        """Returns a running node that is not a member yet."""
        node = self.new_node()
        assert not node.prepare("join", node.id, node.url, through.url)
        self.nodes.append(node.start())
        return node

    def add(self, through):
        node = self.join(through)
        through.insist("add", node.id, node.url)
        return node

    def roles(self):
        """Returns the leader, and then the other running nodes."""
        def agreed():
            running = [node for node in self.nodes if node.process.running]
            leaders = {node.leader for node in running}
            ordered = sorted(running, key=lambda node: node.id not in leaders)
            return leaders == {ordered[0].id} and ordered
        return wait_for(agreed, "a leader")
