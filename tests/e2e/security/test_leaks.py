"""A client that leaks what it opens is stopped within the memory limit, and other clients keep working."""
import contextlib
import socket
from http.client import HTTPConnection

import pytest

from e2e.security.exposure import MIB, NOT_SANITIZED
from e2e.security.http2 import END_HEADERS, HEADERS, RANGE, WATCH, Http2, data, fields, frame, message
from e2e.security.protobuf import number, part
from harness import TIMEOUT, TRUSS, wait_for

pytestmark = NOT_SANITIZED
LIMIT = 20 * MIB
OTHER_HOST = "127.0.0.2"
REJECTED = b"too many requests"


@pytest.fixture
def member(lab):
    return lab.member(TRUSS, f"--memory-limit={LIMIT}")


def dial(member, host):
    return Http2(socket.create_connection((member.host, member.client_port), TIMEOUT, (host, 0)))


def create(key):
    return message(part(1, part(1, key)))


def open_streams(link, count, path, request):
    """Opens `count` streams, and waits until each has a response or has ended."""
    streams = range(link.stream + 2, link.stream + 2 + 2 * count, 2)
    link.stream = streams[-1]
    link.send(b"".join(frame(HEADERS, END_HEADERS, stream, fields(path)) + data(stream, request) for stream in streams))
    for stream in streams:
        link.read_until(lambda stream=stream: stream in link.bodies or stream in link.ended)


def assert_only_the_leak_is_stopped(member, kind):
    assert member.memory("RssAnon") < LIMIT
    wait_for(lambda: any(record.get("too-many") == kind for record in member.records), "the rejection in the log")
    assert member.metrics()["truss_memory_rejections_total"] > 0
    member.put("other", "x" * 100_000)
    other = Http2(member.client_port)
    open_streams(other, 50, WATCH, create(b"other"))
    assert not other.ended and REJECTED not in b"".join(other.bodies.values())


@pytest.mark.parametrize(("host", "path", "content"), [
    pytest.param("127.0.0.1", WATCH, create(b"key"), id="watch"),
    pytest.param("127.0.0.1", "/etcdserverpb.Lease/LeaseKeepAlive", message(number(1, 7)), id="renewal"),
    pytest.param(OTHER_HOST, "/grpc.health.v1.Health/Watch", message(part(1, b"s" * 60_000)), id="large request"),
])
def test_streams(member, host, path, content):
    leaker = dial(member, host).widen_windows()
    while not leaker.ended and len(leaker.bodies) < 8_000:
        open_streams(leaker, 20, path, content)
    assert len(leaker.bodies) > 50 and leaker.ended
    assert leaker.call(fields(RANGE), part(1, b"key"))
    assert_only_the_leak_is_stopped(member, "streams")


def test_watches_on_one_stream_count_until_they_are_canceled(member):
    leaker = Http2(member.client_port).widen_windows()
    stream = leaker.open(fields(WATCH))

    def ask(request):
        leaker.send(data(stream, request))
        leaker.read_until(lambda: stream in leaker.bodies)
        return leaker.bodies.pop(stream)

    accepted = next(count for count in range(2_000) if REJECTED in ask(create(b"%010000d" % count)))
    assert accepted > 100
    assert_only_the_leak_is_stopped(member, "watches")
    for watch in range(accepted // 2):
        ask(message(part(2, number(1, watch))))
    assert REJECTED not in ask(create(b"k" * 10_000))


def test_connections(member):
    with contextlib.ExitStack() as links:
        leaked = [dial(member, OTHER_HOST) for _ in range(900)]
        for leaker in leaked:
            links.enter_context(leaker.link)
            links.enter_context(leaker.input)
        assert leaked[0].ping() and not leaked[-100].ping()
        probe = HTTPConnection(member.endpoint, timeout=TIMEOUT, source_address=(OTHER_HOST, 0))
        links.callback(probe.close)
        probe.request("GET", "/health")
        assert probe.getresponse().status == 200
        assert_only_the_leak_is_stopped(member, "connections")
