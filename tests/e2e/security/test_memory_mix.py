"""Ordinary clients see no error, and the member stays within its memory limit, whatever other clients do meanwhile.

A seed chooses the limit, the sizes, and the clients that leak, stall or are greedy. TRUSS_SEED is the first seed of the long test.
"""
import collections
import contextlib
import itertools
import json
import os
import random
import socket
import struct
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from e2e.security import http2
from e2e.security.async_grpc import CANCEL
from e2e.security.exposure import MIB, NOT_SANITIZED
from e2e.security.http2 import DATA, END_HEADERS, END_STREAM, HEADERS, PUT, RANGE, WATCH, Http2, data, fields, frame, message
from e2e.security.memory_clients import FIRST_SEED, IS_SANITIZED, RANGE_STREAM, limited_member, prefix, put, revisions, watch
from e2e.security.plain_http import UPGRADE, head, offer, receive_until, websocket_message
from e2e.security.protobuf import number, parse, part
from harness import TIMEOUT, b64, wait_for

pytestmark = NOT_SANITIZED
LIMITS_MIB = [64, 128, 256, 512, 1024]
MAX_SECONDS = int(os.environ.get("TRUSS_SECONDS", "1800")) / 40  # Greedy clients may keep each other waiting for longer.
OPENING = http2.PREFACE + frame(http2.SETTINGS, 0, 0) + frame(http2.SETTINGS, http2.ACK, 0)
HISTORY = 150  # This many large values are stored, each in its own revision.


class Client(Http2):
    """A connection that queues the messages of each stream."""

    def __init__(self, link):
        self.messages, self.partial = collections.defaultdict(collections.deque), collections.defaultdict(bytearray)
        super().__init__(link)

    def _record(self, kind, flags, stream, content):
        if kind == DATA and content:
            self.send(frame(http2.WINDOW_UPDATE, 0, 0, struct.pack(">I", len(content))))
            partial = self.partial[stream]
            partial += content
            while len(partial) >= (end := 5 + int.from_bytes(partial[1:5], "big")):
                self.messages[stream].append(bytes(partial[5:end]))
                del partial[:end]
        super()._record(kind, flags, stream, b"" if kind == DATA else content)

    def start(self, path, request, end=True):
        self.stream += 2
        ending = frame(DATA, END_STREAM, self.stream) if end else b""
        self.send(frame(HEADERS, END_HEADERS, self.stream, fields(path)) + data(self.stream, message(request)) + ending)
        return self.stream

    def next(self, stream):
        """Returns the next message, or None if the stream has ended."""
        self.read_until(lambda: self.messages[stream] or stream in self.ended)
        return self.messages[stream].popleft() if self.messages[stream] else None

    def must(self, stream):
        response = self.next(stream)
        assert response is not None, f"closed: {self.closed}, reset: {self.resets.get(stream)}, trailers: {self.trailers.get(stream)}"
        return parse(response)


class Mix:
    """Each method with the argument `rng` is a client, which runs on a thread of its own."""

    def __init__(self, lab, limit, rng, in_cgroup=False):
        self.lab, self.limit, self.done, self.peak = lab, limit, threading.Event(), 0
        self.member = limited_member(lab, limit // MIB, in_cgroup)
        self.value_bytes, self.sockets, self.rounds = rng.randrange(200_000, 500_000), [], collections.Counter()
        loader = self.dial().widen_windows()
        for index in range(HISTORY):
            loader.must(loader.start(PUT, put(b"history/%03d" % (index % 100), self.value_bytes)))

    def connect(self, host="127.0.0.1"):
        link = socket.create_connection((self.member.host, self.member.client_port), TIMEOUT, (host, 0))
        self.sockets.append(link)
        return link

    def dial(self, host="127.0.0.1"):
        return Client(self.connect(host))

    def stall(self, host, path, request, window=65535, missing=0):
        """Sends a request on a new connection, except for its last `missing` bytes, and never reads."""
        windows = frame(http2.SETTINGS, 0, 0, http2.setting(http2.INITIAL_WINDOW_SIZE, window))
        windows += frame(http2.WINDOW_UPDATE, 0, 0, struct.pack(">I", window)) + frame(http2.SETTINGS, http2.ACK, 0)
        body = data(1, message(request)[:-missing or None])
        offer(self.connect(host), http2.PREFACE + windows + frame(HEADERS, END_HEADERS, 1, fields(path)) + body)

    def repeat(self, pause=0.0, most=None):
        for count in itertools.islice(itertools.count(), most):
            if self.done.wait(pause):
                return
            yield count

    def crowd(self, most):
        """Scales a number of clients to the limit, as far as descriptors allow."""
        return min(most * self.limit // (64 * MIB), 2500)

    # The ordinary clients. Each gets a connection that was established before the others began.

    def application(self, rng, client):
        for _ in self.repeat(0.1):
            key, size = b"app/%d" % rng.randrange(4), rng.choice([100, 5_000, 100_000, 300_000])
            client.must(client.start(PUT, put(key, size)))
            assert len(parse(client.must(client.start(RANGE, part(1, key)))[2][0])[5][0]) == size
            assert client.must(client.start(rng.choice([RANGE, RANGE_STREAM]), prefix(b"app")))
            self.rounds["application"] += 1

    def proxy(self, rng, client):
        """Replaces some of its 1,000 watches, and receives each of its own writes."""
        stream, watches = client.start(WATCH, watch(prefix(b"proxy")), end=False), collections.deque()
        client.must(stream)
        for count in self.repeat(0.1):
            canceled = [part(2, number(1, watches.popleft())) for _ in range(20 if count else 0)]
            created = [watch(part(1, b"service/%d/%d" % (count, index))) for index in range(20 if count else 1000)]
            client.send(data(stream, b"".join(map(message, canceled + created))))
            for response in [client.must(stream) for _ in canceled + created][len(canceled):]:
                assert not response[4], response[6]
                watches.append(response[2][0])
            written = client.must(client.start(PUT, put(b"proxy/key", rng.choice([10, 200_000]))))
            assert revisions(client.must(stream)) == parse(written[1][0])[3]
            self.rounds["proxy"] += 1

    def replayer(self, rng, client):
        for _ in self.repeat(0.5):
            self.replayer_round(client, rng.randrange(HISTORY - 20, HISTORY), rng.random() < 0.5)
            self.rounds["replayer"] += 1

    def replayer_round(self, client, first, previous):
        stream, received = client.start(WATCH, watch(prefix(b"history"), first, previous), end=False), []
        while received[-1:] != [HISTORY + 1]:
            received += revisions(client.must(stream))
        assert received == list(range(first, HISTORY + 2))
        client.send(frame(http2.RST_STREAM, 0, stream, CANCEL))

    def health_check(self, rng, client):
        for _ in self.repeat(0.3):
            assert self.member.http("/health").status == 200
            self.rounds["health_check"] += 1

    # The other clients. They ignore every rejection.

    def leaks_streams(self, rng, host):
        clients = [self.dial(host).widen_windows() for _ in range(rng.choice([1, 5, 100]))]
        for count in self.repeat(most=self.limit // 400_000):
            client = rng.choice(clients)
            streams = [client.start(WATCH, watch(part(1, b"leak/%d/%d" % (count, index))), end=False) for index in range(50)]
            client.next(streams[-1])

    def leaks_watches(self, rng, host):
        client, size = self.dial(host).widen_windows(), rng.choice([1_000, 10_000])
        stream = client.start(WATCH, b"", end=False)
        for count in self.repeat(most=self.limit // size // 40):
            client.send(data(stream, b"".join(message(watch(part(1, b"%0*d" % (size, 20 * count + index)))) for index in range(20))))
            for _ in range(20):
                client.next(stream)

    def leaks_connections(self, rng, host):
        for _ in self.repeat(most=2500):
            self.stall(host, WATCH, watch(part(1, b"leak")))

    def stalls_replays(self, rng, host):
        window, previous = rng.choice([65535, 1 << 30]), rng.random() < 0.5
        for _ in self.repeat(most=self.crowd(300)):
            self.stall(host, WATCH, watch(prefix(b"history"), rng.randrange(2, HISTORY), previous), window)

    def stalls_json_replays(self, rng, host):
        for _ in self.repeat(most=self.crowd(60)):
            create = {"key": b64("history/"), "range_end": b64("history0"), "start_revision": rng.randrange(2, HISTORY)}
            body = json.dumps({"create_request": create}).encode()
            self.connect(host).sendall(head("/v3/watch", {"Content-Length": len(body)}) + body)

    def stalls_live_watches(self, rng, host):
        count, writer = self.crowd(200), self.dial(host).widen_windows()
        for index in self.repeat(most=count):
            self.stall(host, WATCH, watch(part(1, b"live/%d" % index)))
        for index in self.repeat(most=min(3 * count, 2000)):
            writer.next(writer.start(PUT, put(b"live/%d" % (index % count), 200_000)))

    def stalls_lists(self, rng, host):
        clients = [self.dial(host) for _ in range(rng.choice([1, 50]))]
        for _ in self.repeat(most=200):
            rng.choice(clients).start(rng.choice([RANGE, RANGE_STREAM]), prefix(b"history") + number(3, rng.choice([1, 10, 100])))

    def stalls_requests(self, rng, host):
        for _ in self.repeat(most=self.crowd(60)):
            self.stall(host, PUT, put(b"unfinished", 1_000_000), missing=1)

    def floods_lists(self, rng, host):
        client = self.dial(host).widen_windows()
        for _ in self.repeat(most=2):
            for stream in [client.start(RANGE, prefix(b"history") + number(3, rng.randrange(1, 100))) for _ in range(8)]:
                client.next(stream)

    def floods_puts(self, rng, host):
        client, size = self.dial(host).widen_windows(), rng.choice([30_000, 1_000_000])
        for _ in self.repeat(most=4):
            for stream in [client.start(PUT, put(b"flood", size)) for _ in range(40_000_000 // size)]:
                client.next(stream)

    def run(self, rng, others, seconds):
        def run_other(client, seed, delay):
            own = random.Random(seed)
            with contextlib.suppress(OSError, ValueError):  # The member or the test may close its connections.
                if not self.done.wait(delay):
                    client(own, own.choice(["127.0.0.1", "127.0.0.2"]))

        ordinary = [self.application, self.proxy, self.replayer, self.health_check]
        with ThreadPoolExecutor(len(ordinary) + len(others)) as pool:
            results = [pool.submit(client, random.Random(rng.random()), self.dial().widen_windows()) for client in ordinary]
            try:
                self.measure_until(lambda: len(self.rounds) == len(ordinary), results)
                workers = [pool.submit(run_other, getattr(self, name), rng.random(), rng.random()) for name in others]
                # The other clients do a fixed amount of work, so a busy machine does not weaken the test.
                end = time.monotonic() + seconds
                self.measure_until(lambda: all(other.done() for other in workers) or time.monotonic() > end, results)
                before = self.rounds.copy()  # Each ordinary client must still make progress.
                self.measure_until(lambda: len(self.rounds - before) == len(ordinary), results)
                self.done.set()
                for result in results:
                    result.result()
            finally:
                self.done.set()
                for link in list(self.sockets):
                    with contextlib.suppress(OSError):
                        link.shutdown(socket.SHUT_RDWR)
        for link in self.sockets:
            link.close()
        for worker in workers:
            worker.result()

    def measure_until(self, condition, results):
        while not condition() and not any(result.done() for result in results):
            self.peak = max(self.peak, self.member.memory("RssAnon"))
            time.sleep(0.005)


OTHERS = [name for name in vars(Mix) if name.startswith(("leaks_", "stalls_", "floods_"))]


def check_mix(lab, rng, limit_mib, others, seconds, in_cgroup=False):
    mix = Mix(lab, limit_mib * MIB, rng, in_cgroup)
    try:
        mix.run(rng, others, seconds)
    finally:
        metrics = mix.member.metrics()
        print(f"peak {mix.peak // MIB} of {limit_mib} MiB; {metrics['truss_memory_delayed_requests_total']:.0f} waits, "
              f"{metrics['truss_memory_rejections_total']:.0f} rejections; {dict(mix.rounds)}; {others}")
    assert IS_SANITIZED or mix.peak < mix.limit


def test_one_client_of_each_sort(lab):
    check_mix(lab, random.Random(1), 64, ["leaks_watches", "stalls_replays", "floods_lists"], 3)


def stall_replays(lab, limit_mib):
    """Returns a Mix in which 115 clients replay from different revisions, and do not read."""
    mix = Mix(lab, limit_mib * MIB, random.Random(1))
    before = mix.member.memory("RssAnon")
    for start in range(2, 117):
        mix.stall("127.0.0.2", WATCH, watch(prefix(b"history"), start), 1 << 30)
    return mix, before


def test_stalled_replays_hold_little_without_a_limit(lab):
    mix, before = stall_replays(lab, 0)
    wait_for(lambda: all(len(link.recv(2000, socket.MSG_PEEK)) == 2000 for link in mix.sockets[1:]), "every replay to begin")
    mix.replayer_round(mix.dial().widen_windows(), HISTORY - 40, False)
    growth = mix.member.memory("RssAnon") - before
    print(f"{growth // MIB} MiB for 115 replays")
    assert growth < 115 * 2 * MIB  # A full response has 4 MiB.


def test_stalled_replays_do_not_reorder_live_watches(lab):
    mix, _ = stall_replays(lab, 64)
    wait_for(lambda: mix.member.metrics()["truss_memory_delayed_requests_total"] > 0, "replays to wait for memory")
    reader, writer = mix.dial().widen_windows(), mix.dial().widen_windows()
    stream = reader.start(WATCH, watch(part(1, b"live/0")), end=False)
    reader.send(data(stream, b"".join(message(watch(part(1, b"live/%d" % index))) for index in (1, 2, 3))))
    for _ in range(4):
        reader.must(stream)
    for _ in range(10):
        puts = [writer.start(PUT, put(b"live/%d" % (index % 4), 10 if index % 4 else 20_000)) for index in range(16)]
        written = sorted(parse(writer.must(one)[1][0])[3] for one in puts)
        assert [revisions(reader.must(stream)) for _ in puts] == written


@pytest.mark.parametrize("protocol", ["grpc", "http"])
def test_large_uploads_that_have_begun_do_not_crowd_out_a_smaller_one(lab, protocol):
    mix = Mix(lab, 64 * MIB, random.Random(1))
    client = mix.dial().widen_windows()
    for _ in range(250):
        if protocol == "grpc":
            mix.stall("127.0.0.1", PUT, put(b"unfinished", 1_000_000), missing=750_000)
        else:
            offer(mix.connect(), head("/v3/kv/put", {"Content-Length": 1_000_000}) + b" " * 250_000)
    wait_for(lambda: mix.member.metrics()["truss_memory_rejections_total"] > 0, "the uploads to fill the memory")
    client.must(client.start(PUT, put(b"ordinary", 300_000)))


def large_header(path, size):
    """Returns the frames that open stream 1 with `size` bytes of metadata."""
    block = fields(path) + http2.field("large", "m" * size)
    frames = [frame(http2.CONTINUATION if at else HEADERS, 0, 1, block[at:at + 16384]) for at in range(0, len(block), 16384)]
    return b"".join(frames) + frame(http2.CONTINUATION, END_HEADERS, 1)


# Each function returns what a client sends before it stalls: about `sent` of `announced` bytes.
UPLOADS = {
    "grpc": lambda announced, sent: OPENING + large_header(PUT, 0) + data(1, message(put(b"unfinished", announced))[:sent]),
    "grpc-header": lambda announced, sent: OPENING + large_header(PUT, sent),
    "http": lambda announced, sent: head("/v3/kv/put", {"Content-Length": announced}) + b" " * sent,
    "http-header": lambda announced, sent: head("/v3/kv/put", {"Large": "m" * sent})[:-4],
    "websocket": lambda announced, sent: websocket_message(b" " * (65536 + announced))[:sent],
}


@pytest.mark.parametrize(("kind", "most"), [("grpc", 1_300_000), *((kind, 60_000) for kind in UPLOADS)])
def test_stalled_uploads_of_all_sizes_give_way_to_a_call(lab, kind, most):
    mix, rng = Mix(lab, 64 * MIB, random.Random(1)), random.Random(1)
    client, idle = mix.dial().widen_windows(), mix.dial().widen_windows()
    idle.send(large_header(WATCH, 60_000) + data(1, message(watch(part(1, b"ordinary")))))
    idle.must(1)
    for _ in range(1200):
        announced, link = int(30_000 * 40 ** rng.random()), mix.connect()
        if kind == "websocket":
            offer(link, head("/v3/watch", UPGRADE, "GET"))
            receive_until(link, b"\r\n\r\n")
        offer(link, UPLOADS[kind](announced, rng.randrange(20_000, min(announced, most))))
    assert mix.member.metrics()["truss_memory_rejections_total"] > 0
    wait_for(lambda: client.next(client.start(PUT, put(b"ordinary", 1_000_000))) is not None, "the stalled uploads to give way")
    assert revisions(idle.must(1))


@pytest.mark.long
@pytest.mark.parametrize("seed", range(FIRST_SEED, FIRST_SEED + 30))
def test_seeded_mix(lab, seed):
    rng = random.Random(seed)
    others = [rng.choice([name for name in OTHERS if name.startswith(sort)]) for sort in ("leaks_", "stalls_", "floods_", "")]
    check_mix(lab, rng, LIMITS_MIB[seed % len(LIMITS_MIB)], others, MAX_SECONDS, in_cgroup=seed % 3 == 0 and not IS_SANITIZED)
