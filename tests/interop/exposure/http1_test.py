"""Chunked bodies, and JSON streams in small pieces."""
import threading

import wire
from members import Case, Member, connect, hear
from wire import CHUNKED, chunk, head, status_of

BODY = b'{"key":"YQ=="}'


class Chunks(Case):
    def setUp(self):
        self.member = Member(self)

    def status(self, chunks):
        return status_of(self.member.port, head("/v3/kv/range", CHUNKED) + chunks)

    def test_bare_line_feed(self):
        self.assertEqual(self.status(b"e;a=b\r\n%s\r\n0\r\nA: b\r\n\r\n" % BODY), 200)
        for wrong in (b"e;a\nb\r\n%s\r\n0\r\n\r\n", b"e\n%s\r\n0\r\n\r\n", b"e\r\n%s\n\n0\r\n\r\n", b"e\rx%s\r\n0\r\n\r\n", b"e\r\n%s\r\n0\r\n\n"):
            self.assertEqual(self.status(wrong % BODY), 400, wrong)

    def test_long_extensions(self):
        end = chunk(BODY) + chunk(b"")
        self.assertEqual(self.status(chunk(b" ") * 20000 + end), 200)
        self.assertEqual(self.status(b"1;%s\r\n \r\n" % (b"x" * 5000) + end), 400)
        self.assertEqual(self.status(b"1;%s\r\n \r\n" % (b"x" * 1000) * 20 + end), 400)


class Floods(Case):
    """Requests that come faster than their answers wait, and none is lost."""

    def answers(self, requests, last):
        with connect(Member(self).port) as link:
            threading.Thread(target=link.sendall, args=[requests], daemon=True).start()
            return hear(link, last)

    def test_pipelined_requests(self):
        requests = head("/version", {"A": "x" * 500}, "GET") * 1000 + head("/nothing", {}, "GET")
        self.assertEqual(self.answers(requests, b" 404 ").count(b"etcdcluster"), 1000)

    def test_renewals_on_one_stream(self):
        requests = head("/v3/lease/keepalive", CHUNKED) + chunk(b'{"ID":7}' + b" " * 200) * 3000 + chunk(b'{"ID":8}')
        self.assertEqual(self.answers(requests, b'"ID":"8"').count(b'"ID":"7"'), 3000)


class Pieces(Case):
    """Small pieces cost the same after a long start of a value as before it."""
    LONG = b'"unknown":"%s",' % (b"x" * 500_000)
    SMALL = [b" "] * 200
    END = b'"create_request":%s}' % BODY

    def compare(self, watch):
        member = Member(self)
        before = member.cost(lambda: watch(member.port, [b"{", *self.SMALL, self.LONG, self.END]))
        after = member.cost(lambda: watch(member.port, [b"{", self.LONG, *self.SMALL, self.END]))
        self.assertLess(after, 4 * before + 0.05)

    def test_chunks(self):
        def watch(port, pieces):
            with connect(port) as link:
                link.sendall(head("/v3/watch", CHUNKED) + b"".join(map(chunk, pieces)))
                self.assertIn(b"created", hear(link, b"created"))
        self.compare(watch)

    def test_websocket(self):
        def watch(port, pieces):
            with wire.websocket(port, "/v3/watch") as link:
                for piece in pieces[:-1]:
                    link.sendall(wire.websocket_message(piece) + b"\x89\x80" + bytes(4))
                    hear(link, b"\x8a")  # the pong: each piece is read by itself
                link.sendall(wire.websocket_message(pieces[-1]))
                self.assertIn(b"created", hear(link, b"created"))
        self.compare(watch)

    def test_http2(self):
        def watch(port, pieces):
            link = wire.Http2(port)
            stream = link.open(wire.fields("/v3/watch", "application/json"))
            link.send(b"".join(wire.data(stream, piece) for piece in pieces))
            link.read_until(lambda: stream in link.bodies)
            self.assertIn(b"created", link.bodies[stream])
        self.compare(watch)
