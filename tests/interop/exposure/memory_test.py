"""Requests that never end, on many connections: together they hold an eighth of --memory-limit."""
import contextlib
import select
import socket
import struct

import wire
from members import MIB, Case, Member, coded, connect, offer, soon
from wire import Http2, head

BOUND, SENT = 16, 32  # requests of about 1 MiB: how many fit at most, and how many come
FILLING = b"x" * 1_000_000
JSON_START = b'{"key":"' + FILLING
LONG = {"Content-Length": 2 * MIB}


class Unfinished(Case):
    def setUp(self):
        self.member = Member(self, f"--memory-limit={8 * BOUND * MIB}", "--raft-read-timeout=10m")

    def check(self, links, refused):
        soon(lambda: refused() >= SENT - BOUND - 1, "refusals")
        self.assertLess(refused(), SENT)
        self.member.put("small", "is served meanwhile")
        for link in links:
            with contextlib.suppress(OSError):  # the member was first
                link.shutdown(socket.SHUT_RDWR)
        large = '{"key":"YQ==","unknown":"%s"}' % coded("x" * MIB)
        soon(lambda: wire.status_of(self.member.port, head("/v3/kv/range", {"Content-Length": len(large)}) + large.encode()) == 200, "room")

    def by_http1(self, port, start, dial=connect):
        links = []
        for _ in range(SENT):
            links.append(dial(port))
            offer(links[-1], start)
        self.check(links, lambda: len(select.select(links, [], [], 0)[0]))

    def by_http2(self, send):
        links = [Http2(self.member.port) for _ in range(SENT)]
        for link in links:
            send(link)
            link.settle()
        self.check([link.link for link in links], lambda: sum(bool(link.ended) for link in links))

    def body_by_http2(self, path, kind, start):
        self.by_http2(lambda link: link.send(wire.data(link.open(wire.fields(path, kind)), start)))

    def to_peer_port(self, path, start):
        self.by_http1(self.member.peer_port, head(path, self.member.peer_headers() | LONG) + start + FILLING)

    def test_http1_headers(self):
        self.by_http1(self.member.port, b"GET / HTTP/1.1\r\n" + b"a: b\r\n" * 15000)

    def test_http1_bodies(self):
        self.by_http1(self.member.port, head("/v3/kv/put", LONG) + JSON_START)

    def test_http1_streams(self):
        self.by_http1(self.member.port, head("/v3/watch", LONG) + JSON_START)

    def test_websockets(self):
        self.by_http1(self.member.port, wire.websocket_message(JSON_START)[:-1], lambda port: wire.websocket(port, "/v3/watch"))

    def test_http2_headers(self):
        self.by_http2(lambda link: [link.open(wire.fields(wire.RANGE) + wire.field("a", "x" * 16000)) for _ in range(62)])

    def test_http2_bodies(self):
        self.body_by_http2("/v3/kv/put", "application/json", JSON_START)

    def test_http2_streams(self):
        self.body_by_http2("/v3/watch", "application/json", JSON_START)

    def test_grpc_messages(self):
        self.body_by_http2(wire.PUT, "application/grpc", wire.message(FILLING)[:-1])

    def test_raft_messages(self):
        self.to_peer_port("/raft", b"")

    def test_snapshot_envelopes(self):
        self.to_peer_port("/raft/snapshot", struct.pack(">Q", MIB))

    def test_snapshot_heads(self):
        self.to_peer_port("/raft/snapshot/chunks", struct.pack(">II", MIB, 0))
