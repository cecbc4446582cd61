"""Chunked bodies, pipelined requests, and JSON streams that arrive in small pieces."""
import threading

import pytest

from e2e.security import http2
from e2e.security.exposure import NOT_SANITIZED, cpu_cost
from e2e.security.plain_http import CHUNKED, chunk, connect, head, receive_until, status_of, websocket, websocket_message

BODY = b'{"key":"YQ=="}'
END = chunk(BODY) + chunk(b"")
CHUNKS = {
    "extension and trailer": (b"e;a=b\r\n%s\r\n0\r\nA: b\r\n\r\n" % BODY, 200),
    "bare line feed in an extension": (b"e;a\nb\r\n%s\r\n0\r\n\r\n" % BODY, 400),
    "bare line feed after the size": (b"e\n%s\r\n0\r\n\r\n" % BODY, 400),
    "bare line feed after the data": (b"e\r\n%s\n\n0\r\n\r\n" % BODY, 400),
    "bare line feed at the end": (b"e\r\n%s\r\n0\r\n\n" % BODY, 400),
    "bare carriage return": (b"e\rx%s\r\n0\r\n\r\n" % BODY, 400),
    "many small chunks": (chunk(b" ") * 20000 + END, 200),
    "one long extension": (b"1;%s\r\n \r\n" % (b"x" * 5000) + END, 400),
    "many long extensions": (b"1;%s\r\n \r\n" % (b"x" * 1000) * 20 + END, 400),
}


@pytest.fixture(scope="module")
def member(module_lab):
    return module_lab.member()


@pytest.mark.asan
@pytest.mark.parametrize("chunks, status", CHUNKS.values(), ids=CHUNKS)
def test_chunks(member, chunks, status):
    assert status_of(member.client_port, head("/v3/kv/range", CHUNKED) + chunks) == status


@pytest.mark.asan
class TestFloods:
    """Requests that arrive faster than their responses leave are queued, and none is lost."""

    def responses(self, member, requests, last):
        with connect(member.client_port) as link:
            threading.Thread(target=link.sendall, args=[requests], daemon=True).start()
            return receive_until(link, last)

    def test_pipelined_requests(self, member):
        requests = head("/version", {"A": "x" * 500}, "GET") * 1000 + head("/nothing", {}, "GET")
        assert self.responses(member, requests, b" 404 ").count(b"etcdcluster") == 1000

    def test_renewals_on_one_stream(self, member):
        requests = head("/v3/lease/keepalive", CHUNKED) + chunk(b'{"ID":7}' + b" " * 200) * 3000 + chunk(b'{"ID":8}')
        assert self.responses(member, requests, b'"ID":"8"').count(b'"ID":"7"') == 3000


def in_chunks(port, pieces):
    with connect(port, head("/v3/watch", CHUNKED) + b"".join(map(chunk, pieces))) as link:
        assert b"created" in receive_until(link, b"created")


def by_websocket(port, pieces):
    with websocket(port, "/v3/watch") as link:
        for piece in pieces[:-1]:
            link.sendall(websocket_message(piece) + b"\x89\x80" + bytes(4))
            receive_until(link, b"\x8a")  # Waiting for the pong makes the member read each piece separately.
        link.sendall(websocket_message(pieces[-1]))
        assert b"created" in receive_until(link, b"created")


def by_http2(port, pieces):
    link = http2.Http2(port)
    stream = link.open(http2.fields("/v3/watch", "application/json"))
    link.send(b"".join(http2.data(stream, piece) for piece in pieces))
    link.read_until(lambda: stream in link.bodies)
    assert b"created" in link.bodies[stream]


class TestPieces:
    pytestmark = NOT_SANITIZED

    @pytest.mark.parametrize("watch", [in_chunks, by_websocket, by_http2])
    def test_small_pieces_cost_no_more_after_a_long_value(self, member, watch):
        long, small, end = b'"unknown":"%s",' % (b"x" * 500_000), [b" "] * 200, b'"create_request":%s}' % BODY
        before = cpu_cost(member, watch, member.client_port, [b"{", *small, long, end])
        assert cpu_cost(member, watch, member.client_port, [b"{", long, *small, end]) < 4 * before + 0.05
