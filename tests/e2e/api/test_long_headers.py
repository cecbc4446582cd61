"""A gRPC call can carry one header value of almost 1 MiB, as with etcd."""
import pytest

from e2e.proxy.proxies import start_proxy
from e2e.security import http2
from e2e.security.http2 import RANGE, Http2, field, fields, frame
from e2e.security.protobuf import part
from harness import ETCD, TRUSS


def read_with_header(link, name, value):
    """Returns the body of the response, which is empty if the call failed."""
    block, stream = field(name, value), link.open(fields(RANGE), flags=0)
    link.send(b"".join(frame(http2.CONTINUATION, 0, stream, block[at:at + 16384]) for at in range(0, len(block), 16384))
              + frame(http2.CONTINUATION, http2.END_HEADERS, stream) + frame(http2.DATA, http2.END_STREAM, stream, http2.message(part(1, b"k"))))
    link.read_until(lambda: stream in link.ended)
    return link.bodies.get(stream, b"")


@pytest.mark.parametrize("kind", [ETCD, TRUSS], ids=str)
def test_a_long_value_is_accepted(lab, kind):
    member = lab.member(kind)
    member.put("k", "the value")
    link = Http2(member.client_port)
    for size in 100_000, 1_000_000, 10:
        assert b"the value" in read_with_header(link, "x", "v" * size), size


def test_the_proxy_forwards_a_long_value(lab):
    member = lab.member()
    member.put("k", "the value")
    proxy = start_proxy(lab, TRUSS, "grpc-proxy", f"--endpoints={member.endpoint}")
    assert b"the value" in read_with_header(Http2(proxy.port), "token", "v" * 1_000_000)
