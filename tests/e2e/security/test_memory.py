"""Unfinished requests on many connections stay within --memory-limit, and within half of it on the peer port."""
import contextlib
import select
import socket
import struct

import pytest

from e2e.security.exposure import MIB, NOT_SANITIZED, peer_headers
from e2e.security.http2 import DATA, END_STREAM, PUT, RANGE, Http2, data, field, fields, frame, message
from e2e.security.plain_http import connect, head, offer, request, status_of, websocket, websocket_message
from e2e.security.protobuf import part
from harness import TRUSS, b64, wait_for

pytestmark = NOT_SANITIZED
FITTING, SENT = 64, 80  # These are numbers of requests, each of about 1 MiB.
FILLING = b"x" * 1_000_000
JSON_START = b'{"key":"' + FILLING
LONG = {"Content-Length": 2 * MIB}
HTTP1 = {"headers": b"GET / HTTP/1.1\r\n" + b"a: %s\r\n" % FILLING[:16000] * 62, "bodies": head("/v3/kv/put", LONG) + JSON_START,
         "streams": head("/v3/watch", LONG) + JSON_START}
HTTP2 = {"headers": ([fields(RANGE) + field("a", "x" * 16000)] * 62, b""), "bodies": ([fields("/v3/kv/put", "application/json")], JSON_START),
         "streams": ([fields("/v3/watch", "application/json")], JSON_START), "grpc messages": ([fields(PUT)], message(FILLING)[:-1])}
PEER = {"raft messages": ("/raft", b""), "snapshot envelopes": ("/raft/snapshot", struct.pack(">Q", MIB)),
        "snapshot headers": ("/raft/snapshot/chunks", struct.pack(">II", MIB, 0))}


@pytest.fixture
def member(lab):
    return lab.member(TRUSS, f"--memory-limit={FITTING * MIB}")


def assert_bounded(member, sockets, rejected):
    # A request counts with 15/16 MiB, because the rest is within the allowance of its connection.
    wait_for(lambda: rejected() >= SENT - FITTING * 16 // 15, "the requests that do not fit to be rejected")
    assert rejected() < SENT
    assert member.memory("RssAnon") < member.metrics()["truss_memory_limit_bytes"]
    member.put("small", "is served meanwhile")
    for link in sockets:
        with contextlib.suppress(OSError):  # The member may have closed it first.
            link.shutdown(socket.SHUT_RDWR)
    large = request("POST", "/v3/kv/range", body=b'{"key":"YQ==","unknown":"%s"}' % b64("x" * MIB).encode())
    wait_for(lambda: status_of(member.client_port, large) == 200, "the memory to be released")


def assert_http1_bounded(member, dial, start):
    sockets = []
    for _ in range(SENT):
        sockets.append(dial())
        offer(sockets[-1], start)
    assert_bounded(member, sockets, lambda: len(select.select(sockets, [], [], 0)[0]))


@pytest.mark.parametrize("start", HTTP1.values(), ids=HTTP1)
def test_http1(member, start):
    assert_http1_bounded(member, lambda: connect(member.client_port), start)


def test_websockets(member):
    assert_http1_bounded(member, lambda: websocket(member.client_port, "/v3/watch"), websocket_message(JSON_START)[:-1])


def test_many_small_headers(member):
    """These take much less memory than they are charged for, so more of them fit."""
    sockets = [connect(member.client_port, b"GET / HTTP/1.1\r\n" + b"a: b\r\n" * 15000) for _ in range(5 * SENT)]
    poll = select.poll()
    for link in sockets:
        poll.register(link, select.POLLIN)
    wait_for(lambda: poll.poll(0), "the requests that do not fit to be rejected")
    assert member.memory("RssAnon") < FITTING * MIB


@pytest.mark.parametrize("path, start", PEER.values(), ids=PEER)
def test_peer_port(lab, path, start):
    member = lab.member(TRUSS, f"--memory-limit={2 * FITTING * MIB}", "--raft-read-timeout=10m")
    assert_http1_bounded(member, lambda: connect(member.peer_port), head(path, peer_headers(member) | LONG) + start + FILLING)


@pytest.mark.parametrize("blocks, start", HTTP2.values(), ids=HTTP2)
def test_http2(member, blocks, start):
    links = [Http2(member.client_port) for _ in range(SENT)]
    for link in links:
        for block in blocks:
            link.send(data(link.open(block), start))
        link.settle()

    def rejected():  # An earlier request may be dropped in favor of a later one, once it has stalled.
        for link in links:
            link.settle()
        return sum(bool(link.ended) for link in links)
    assert_bounded(member, [link.link for link in links], rejected)


@pytest.mark.parametrize("piece", [16384, len(FILLING), MIB], ids=["interleaved", "ends last", "in order"])
def test_bursts_that_fit_are_served_in_any_order(lab, piece):
    member = lab.member(TRUSS, f"--memory-limit={256 * MIB}")
    link, put = Http2(member.client_port), message(part(1, b"key") + part(2, FILLING))
    for _ in range(2):
        streams = [link.open(fields(PUT)) for _ in range(64)]
        for at in range(0, len(put), piece):
            for stream in streams:
                link.send(data(stream, put[at:at + piece]) + frame(DATA, END_STREAM, stream) * (at + piece >= len(put)))
        link.read_until(lambda streams=streams: link.ended.issuperset(streams))
        assert [stream for stream in streams if not link.bodies.get(stream)] == []


def test_a_member_serves_small_requests_under_the_smallest_limit(lab):
    member = lab.member(TRUSS, "--memory-limit=4MiB")
    member.put("key", "value")
    assert member.get("key") == "value"
