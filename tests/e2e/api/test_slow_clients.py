"""A client that reads late, or in an order of its own, gets complete responses."""
import json
import signal
import struct
import time

import pytest

from e2e.security.http2 import DATA, END_STREAM, PUT, RANGE, WATCH, WINDOW_UPDATE, Http2, data, fields, frame, message
from e2e.security.plain_http import RawResponse, connect, request
from e2e.security.protobuf import part
from harness import TRUSS, b64, wait_for

MB = 1_000_000
GET = part(1, b"large")
WIDE = struct.pack(">I", 1 << 30)


@pytest.fixture
def member(lab):
    member = lab.member(TRUSS, "--unsafe-no-fsync")
    member.put("large", b"v" * MB)
    return member


def start_call(link, path, content):
    stream = link.open(fields(path))
    link.send(data(stream, message(content)) + frame(DATA, END_STREAM, stream))
    return stream


def with_narrow_streams(member):
    """Returns a connection on which each response stops after 64 KiB, until read() is called."""
    link = Http2(member.client_port)
    link.send(frame(WINDOW_UPDATE, 0, 0, WIDE))
    return link


def read(link, stream):
    link.send(frame(WINDOW_UPDATE, 0, stream, WIDE))
    link.read_until(lambda: stream in link.ended)
    return link.bodies[stream]


def post(member, path, body, headers=()):
    return connect(member.client_port, request("POST", path, headers, json.dumps(body).encode()))


def test_the_last_of_many_large_responses_can_be_read_first(member):
    link = with_narrow_streams(member)
    streams = [start_call(link, RANGE, GET) for _ in range(80)]
    assert len(read(link, streams[-1])) > MB


def test_requests_are_served_while_the_socket_is_full_of_responses(member):
    link = Http2(member.client_port).widen_windows()
    for _ in range(20):
        start_call(link, RANGE, GET)
    for number in range(20):
        start_call(link, PUT, part(1, b"k%d" % number))
        wait_for(lambda count=number + 2: member.count() == count, "the put")


def test_a_shutdown_ends_watches_and_locks_but_completes_a_response(member):
    lock = {"name": b64("lock"), "lease": member.call("lease/grant", TTL=600)["ID"]}
    member.put("lock/holder")
    waiter = post(member, "/v3/lock/lock", lock)
    wait_for(lambda: member.count() == 3, "the lock request to wait")
    link = with_narrow_streams(member)
    get, watch = start_call(link, RANGE, GET), start_call(link, WATCH, part(1, GET))
    json_watch = link.open(fields("/v3/watch", "application/json"))
    link.send(frame(DATA, END_STREAM, json_watch, b'{"create_request":{"key":"aw=="}}'))
    link.read_until(lambda: len(link.bodies) == 3)
    member.send(signal.SIGTERM)
    link.read_until(lambda: link.ended >= {watch, json_watch})
    assert len(read(link, get)) > MB
    assert set(link.trailers) == {get, watch} and not link.resets
    assert b"the server is stopping" in link.bodies[json_watch]
    assert " 503 " in RawResponse(waiter).status
    assert member.wait() == -signal.SIGTERM


@pytest.mark.long
def test_the_last_response_of_a_connection_waits_for_its_reader(member):
    """One of these sizes leaves only the end of the response outside the kernel's buffers."""
    links = []
    for size in range(100_000, 700_000, 5_000):
        member.put(f"k{size}", b"v" * size)
        links.append(post(member, "/v3/kv/range", {"key": b64(f"k{size}")}, {"Connection": "close"}))
    time.sleep(7)
    assert all(RawResponse(link).complete for link in links)
