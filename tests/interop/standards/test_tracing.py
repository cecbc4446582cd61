import collections
import contextlib
import socket
import threading
import unittest

import frames
from protobuf import number, part
from subject import PATIENCE, releases, serving, soon

UNAVAILABLE = 14


class Collector:
    """Keeps the bytes of what it accepts, after it has refused so many exports."""

    def __init__(self, listener, refusals):
        self.refusals, self.accepted, self.heads = refusals, b"", b""
        threading.Thread(target=self.serve, args=[listener], daemon=True).start()

    def serve(self, listener):
        bodies = collections.defaultdict(bytes)
        with contextlib.suppress(OSError), listener.accept()[0] as connection:
            for kind, flags, stream, body in frames.End(connection, is_client=False).frames():
                if kind == frames.HEADERS:
                    self.heads += body
                elif kind == frames.DATA:
                    bodies[stream] += body
                    if flags & frames.END_STREAM:
                        connection.sendall(self.answer(stream, bodies.pop(stream)))

    def answer(self, stream, export):
        head = {":status": "200", "content-type": "application/grpc"}
        if self.refusals > 0:
            self.refusals -= 1
            return frames.fields(stream, frames.END_STREAM, head | {"grpc-status": str(UNAVAILABLE)})
        self.accepted += export
        return (frames.fields(stream, 0, head) + frames.message(stream, 0, b"") +
                frames.fields(stream, frames.END_STREAM, {"grpc-status": "0"}))

    def spans(self, method):
        return self.accepted.count(part(5, method[1:].encode()))


@releases("3.6", "3.7")
class Tracing(unittest.TestCase):
    LIST = "/etcdserverpb.Cluster/MemberList"

    def begin(self, refusals=0, **variables):
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.collector = Collector(listener, refusals)
        server = self.enterContext(serving("--enable-distributed-tracing", "--distributed-tracing-sampling-rate=1000000",
                                           f"--distributed-tracing-address=127.0.0.1:{listener.getsockname()[1]}", variables=variables))
        self.client = frames.End(self.enterContext(socket.create_connection(("127.0.0.1", server.port), PATIENCE)))

    def lists(self, count, at_least):
        """Makes so many calls, and waits for spans of them. 512 fill a batch, which then goes at once."""
        for _ in range(count // 100):
            self.client.call(self.LIST, b"", 100)
        soon(lambda: self.collector.spans(self.LIST) >= at_least)
        return self.collector.spans(self.LIST)

    def test_a_burst_arrives_whole(self):
        self.begin()
        self.assertEqual(self.lists(8000, 8000), 8000)

    def test_a_batch_is_sent_again_after_unavailable(self):
        self.begin(refusals=1)
        self.assertEqual(self.lists(600, 600), 600)

    def test_streams_have_spans(self):
        self.begin()
        self.client.call("/etcdserverpb.Lease/LeaseKeepAlive", number(1, 7))
        self.lists(600, 1)
        self.assertEqual(self.collector.spans("/etcdserverpb.Lease/LeaseKeepAlive"), 1)

    def test_a_failure_is_an_error_unless_it_is_the_clients(self):
        self.begin()
        self.client.call("/etcdserverpb.KV/Put", b"")
        self.client.call("/v3electionpb.Election/Leader", part(1, b"nobody"))
        self.lists(600, 1)
        self.assertTrue(part(15, part(2, b"election: no leader") + number(3, 2)) in self.collector.accepted)
        self.assertFalse(b"key is not provided" in self.collector.accepted)

    def test_variables_of_opentelemetry_count(self):
        # Huffman's code would make this value longer, so HPACK leaves it readable.
        self.begin(OTEL_EXPORTER_OTLP_HEADERS="Api-Key={^%20^}", OTEL_RESOURCE_ATTRIBUTES="service.name=other, zone = a%2Cb")
        self.lists(600, 1)
        self.assertIn(b"{^ ^}", self.collector.heads)
        for key, value in ((b"zone", b"a,b"), (b"service.name", b"etcd")):
            self.assertTrue(part(1, key) + part(2, part(1, value)) in self.collector.accepted, key)
