"""A member exports its spans to an OpenTelemetry collector."""
import contextlib
import socket
import threading

from e2e.config.servers import FAST_ELECTION, ON_NEWER_RELEASES
from e2e.security.http2 import DATA, END_HEADERS, END_STREAM, HEADERS, PUT, Http2, data, field, fields, frame, message
from e2e.security.protobuf import number, part
from harness import wait_for

pytestmark = ON_NEWER_RELEASES
LIST, KEEP_ALIVE = "/etcdserverpb.Cluster/MemberList", "/etcdserverpb.Lease/LeaseKeepAlive"
UNAVAILABLE = "14"


class Tracing:
    """A member, a client, and a collector that rejects the first `rejections` exports and keeps the bytes of the others."""

    def __init__(self, lab, kind, rejections=0, **env):
        self.rejections, self.accepted, self.headers = rejections, b"", b""
        listener = socket.create_server(("127.0.0.1", port := lab.port()))
        lab.defer(listener.close)
        threading.Thread(target=self._collect, args=[listener], daemon=True).start()
        member = lab.member(kind, *FAST_ELECTION, "--enable-distributed-tracing", "--distributed-tracing-sampling-rate=1000000",
                            f"--distributed-tracing-address=127.0.0.1:{port}", env=env)
        self.client = Http2(member.client_port).widen_windows()

    def spans(self, method):
        return self.accepted.count(part(5, method[1:].encode()))

    def list_members(self, count=600, wanted=1):
        """Makes `count` calls, waits for `wanted` spans, and returns their number. A batch of 512 spans is exported immediately."""
        for _ in range(count // 100):
            self.client.call(fields(LIST), b"", count=100)
        wait_for(lambda: self.spans(LIST) >= wanted, f"{wanted} spans")
        return self.spans(LIST)

    def _collect(self, listener):
        with contextlib.suppress(OSError), listener.accept()[0] as connection:
            link = Http2(connection, is_client=False).widen_windows()
            for kind, flags, stream, content in link.frames():
                if kind == HEADERS:
                    self.headers += content
                elif kind == DATA and flags & END_STREAM:
                    link.send(self._respond(stream, link.bodies.pop(stream)))

    def _respond(self, stream, export):
        start = field(":status", "200") + field("content-type", "application/grpc")
        if self.rejections > 0:
            self.rejections -= 1
            return frame(HEADERS, END_HEADERS | END_STREAM, stream, start + field("grpc-status", UNAVAILABLE))
        self.accepted += export
        return (frame(HEADERS, END_HEADERS, stream, start) + data(stream, message(b"")) +
                frame(HEADERS, END_HEADERS | END_STREAM, stream, field("grpc-status", "0")))


def test_a_burst_arrives_whole(lab, kind):
    assert Tracing(lab, kind).list_members(8000, 8000) == 8000


def test_a_batch_is_sent_again_after_unavailable(lab, kind):
    assert Tracing(lab, kind, rejections=1).list_members(600, 600) == 600


def test_streams_have_spans(lab, kind):
    tracing = Tracing(lab, kind)
    tracing.client.call(fields(KEEP_ALIVE), number(1, 7))
    tracing.list_members()
    assert tracing.spans(KEEP_ALIVE) == 1


def test_a_failure_is_an_error_unless_the_client_caused_it(lab, kind):
    tracing = Tracing(lab, kind)
    tracing.client.call(fields(PUT), b"")
    tracing.client.call(fields("/v3electionpb.Election/Leader"), part(1, b"nobody"))
    tracing.list_members()
    assert tracing.accepted.count(part(15, part(2, b"election: no leader") + number(3, 2))) > 0
    assert tracing.accepted.count(b"key is not provided") == 0


def test_opentelemetry_variables_apply(lab, kind):
    # Huffman coding would make this header value longer, so HPACK leaves it readable.
    tracing = Tracing(lab, kind, OTEL_EXPORTER_OTLP_HEADERS="Api-Key={^%20^}", OTEL_RESOURCE_ATTRIBUTES="service.name=other, zone = a%2Cb")
    tracing.list_members()
    assert b"{^ ^}" in tracing.headers
    for key, value in (b"zone", b"a,b"), (b"service.name", b"etcd"):
        assert tracing.accepted.count(part(1, key) + part(2, part(1, value))) > 0, key
