"""Clients reach Truss in the ways that they reach etcd: plain text and TLS on one port, ALPN, HTTP/2, gzip, WebSockets and IPv6."""
import contextlib
import gzip
import re
import socket

import pytest

from harness import TIMEOUT, ClientTls, etcd, etcdctl, http, truss
from harness.plugin import EVERY_RELEASE
from harness.programs import build_newer_releases
from harness.transcripts import HEADER_MASKS, PATCH_MASKS, QUIET, Step, comparison, curl, mask

HANDSHAKE = ("GET {} HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
             "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")


def share_a_port(lab, member):
    """Makes the member accept plain text and TLS on one more port, and returns that port and the CA. One URL is listed twice."""
    port, ca = lab.port(), lab.certificates.ca("ca")
    urls = [member.client_url, *(f"{scheme}://127.0.0.1:{port}" for scheme in ("http", "https", "http"))]
    member.flags += [*lab.certificates.issue("server", ca).flags(), f"--listen-client-urls={','.join(urls)}"]
    return port, ca


def prepare(session):
    session.port, session.ca = share_a_port(session.lab, session.member)
    session.ctl_flags = [f"--endpoints=https://127.0.0.1:{session.port}", f"--cacert={session.ca.cert}"]


def fetch(paths, *options, keep="", scheme="https", expect=""):
    """A step that requests `paths` over one connection, and compares the lines that match `keep`."""
    def action(session):
        urls = [f"{scheme}://127.0.0.1:{session.port}{path}" for path in paths.split()]
        lines = curl("--cacert", session.ca.cert, "-w", r"\nHTTP/%{http_version} %{http_code} %{content_type}\n", *options, *urls).out.split("\n")
        return "\n".join(line for line in lines if re.search(keep, line))
    return Step(f"{scheme} {paths} {' '.join(options)}", action, expect)


def compressed_metrics(session):
    response = http(f"https://127.0.0.1:{session.port}/metrics", headers={"Accept-Encoding": "gzip"}, tls=ClientTls(session.ca).context)
    return response.headers["Content-Encoding"], b"has_leader 1" in gzip.decompress(response.body)


def negotiate(offer):
    def action(session):
        context = ClientTls(session.ca).context
        context.set_alpn_protocols(offer.split(","))
        try:
            with context.wrap_socket(socket.create_connection(("127.0.0.1", session.port), TIMEOUT), server_hostname="127.0.0.1") as stream:
                return stream.selected_alpn_protocol()
        except OSError:
            return None
    return Step(f"ALPN {offer}", action)


def web_socket(path, message, replies):
    """A step that sends one message, and compares the handshake and the messages that come back."""
    def action(session):
        with socket.create_connection(("127.0.0.1", session.member.client_port), TIMEOUT) as connection, connection.makefile("rb") as reader:
            connection.sendall(HANDSHAKE.format(path).encode())
            head = [line.decode() for line in iter(lambda: reader.readline().strip(), b"") if line.startswith((b"HTTP", b"Sec-"))]
            connection.sendall(bytes([0x81, 0x80 | len(message), 0, 0, 0, 0]) + message.encode())
            received = []
            with contextlib.suppress(TimeoutError):
                while frame := reader.read(2):
                    payload = reader.read(frame[1] if frame[1] < 126 else int.from_bytes(reader.read(2), "big"))
                    received += [payload.decode().strip()] if payload.startswith(b"{") else []
                    connection.settimeout(TIMEOUT if len(received) < replies else QUIET)
        return "\n".join(head + received)
    return Step(f"WebSocket {path}", action, "HTTP/1.1 101")


test_same_as_etcd = comparison([
    fetch("/health", "--http2", expect="HTTP/2 200"), fetch("/version", "--http2"), fetch("/nothing", "--http2"),
    fetch("/health /version /nothing /health", "--http2"), fetch("/health", "--http1.1"), fetch("/health", "-d", "x"),
    fetch("/v3/kv/put", "--http2", "-d", '{"key":"YQ==","value":"MQ=="}'), fetch("/v3/kv/range", "--http2", "-d", '{"key":"YQ=="}'),
    fetch("/v3/kv/nothing", "--http2", "-d", "{}"), fetch("/v3/lease/keepalive", "--http2", "-d", '{"ID":"7"}'),
    fetch("/metrics", "--http2", keep="has_leader 1|^HTTP"),
    fetch("/metrics", "-H", "Accept-Encoding: gzip", "--compressed", "-i", keep=r"has_leader 1|^HTTP/2 \d+ \w|^content-encoding"),
    Step("gzip over HTTP/1.1", compressed_metrics),
    [negotiate(offer) for offer in ("h2,http/1.1", "http/1.1,h2", "h2", "none")],
    fetch("/health", scheme="http"), "get a",
    web_socket("/v3/watch", '{"create_request":{"key":"YQ==","start_revision":"2"}}', 2), web_socket("/v3/lease/keepalive", '{"ID":"7"}', 1),
], EVERY_RELEASE, masks=PATCH_MASKS + HEADER_MASKS, prepare=prepare)


@pytest.fixture(scope="module", params=EVERY_RELEASE)
def shared(request, module_lab):
    member = module_lab.member(truss(request.param), start=False)
    return share_a_port(module_lab, member)[0], member.start()


def test_plain_grpc_on_a_port_that_also_serves_tls(shared):
    """etcd 3.4 sometimes hangs here, so it is not compared."""
    port, member = shared
    member.put("a", "1")
    assert etcdctl(f"--endpoints=127.0.0.1:{port}", "get", "a").lines == ["a", "1"]


def test_health_over_plain_http2_which_etcd_lacks(shared):
    assert curl("--http2-prior-knowledge", "-w", r"\n%{http_version} %{http_code}", f"{shared[1].client_url}/health").lines[-1] == "2 200"


@pytest.mark.isolated(fetch=build_newer_releases)
@pytest.mark.parametrize("release", EVERY_RELEASE)
def test_the_ipv4_wildcard_address_accepts_ipv6(lab, release):
    def version(kind):
        member = lab.member(kind, start=False)
        member.start(f"--listen-peer-urls=http://0.0.0.0:{member.peer_port}")
        return mask(curl("--globoff", f"http://[::1]:{member.peer_port}/version", code=None).out, PATCH_MASKS + HEADER_MASKS)
    if not (expected := version(etcd(release))):
        pytest.skip("no IPv6 here")
    assert version(truss(release)) == expected
