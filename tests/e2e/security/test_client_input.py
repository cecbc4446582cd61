"""Truncated, oversized and malformed gRPC, JSON and HTTP get the same responses from Truss as from etcd 3.4, and disturb nothing."""
import re

import pytest

from e2e.security.exposure import twins
from e2e.security.http2 import PUT, RANGE, WATCH, message
from e2e.security.plain_http import FORM, RawResponse, connect, request
from e2e.security.protobuf import number, part
from harness import etcd_program, run

pytestmark = pytest.mark.asan
KEY = part(1, b"k")
LIMIT = 2 << 20

GRPC = {
    "range of one key": (RANGE, message(KEY)),
    "empty message": (RANGE, message(b"")),
    "no body": (RANGE, b""),
    "short prefix": (RANGE, bytes(3)),
    "length past the body": (RANGE, message(KEY, 0, 255)),
    "compressed without encoding": (RANGE, message(KEY, 1)),
    "bad compression flag": (RANGE, message(KEY, 7)),
    "unknown encoding": (RANGE, message(KEY, 1), "grpc-encoding: snappy"),
    "gzip": (RANGE, message(KEY, 1), "grpc-encoding: gzip"),
    "bytes that are no message": (RANGE, message(b"\xff" * 3)),
    "truncated field": (RANGE, message(b"\x0a\x7fk")),
    "wrong wire type": (RANGE, message(number(1, 1) + b"a")),
    "two messages": (RANGE, message(KEY) * 2),
    "length of 4 GiB": (RANGE, message(KEY, 0, 0xffffffff)),
    "unknown method": ("/etcdserverpb.KV/Nothing", message(b"")),
    "unknown service": ("/no.Such/Method", message(b"")),
    "no method": ("/etcdserverpb.KV", message(b"")),
    "malformed path": ("/x", message(b"")),
    "empty key": (PUT, message(b"")),
    "bad timeout": (RANGE, message(KEY), "grpc-timeout: 5x"),
    "long timeout": (RANGE, message(KEY), "grpc-timeout: 99999999H"),
    "wrong content type": (RANGE, message(KEY), "content-type: text/plain"),
    "proto content type": (RANGE, message(KEY), "content-type: application/grpc+proto"),
    "stream method as unary": ("/etcdserverpb.Lease/LeaseKeepAlive", message(b"")),
    "watch garbage": (WATCH, message(b"\xff" * 3)),
    "just above the receive limit": (PUT, message(KEY, 0, LIMIT + 1)),
    "at the receive limit, cut short": (PUT, message(KEY, 0, LIMIT)),
}
HTTP = {
    **{name: ("POST", "/v3/kv/range", body) for name, body in {
        "no JSON": b"hello",
        "truncated JSON": b'{"key":"Zm9v"',
        "wrong type": b'{"key":5}',
        "bad base64": b'{"key":"%%%"}',
        "bad number": b'{"key":"Zm9v","limit":"many"}',
        "number too large": b'{"key":"Zm9v","limit":"99999999999999999999"}',
        "bad enum": b'{"key":"Zm9v","sort_order":"SIDEWAYS"}',
        "array": b"[]",
        "null": b"null",
        "unknown field": b'{"key":"Zm9v","nothing":1}',
        "trailing garbage": b'{"key":"Zm9v"} trailing',
    }.items()},
    "GET on a gateway path": ("GET", "/v3/kv/range", None),
    "empty body": ("POST", "/v3/kv/put", b""),
    "unknown path": ("POST", "/v3/nothing", b"{}"),
    "unknown version": ("POST", "/v9/kv/range", b"{}"),
    "method not allowed": ("DELETE", "/version", None),
    "HEAD": ("HEAD", "/version", None),
}
POST = "POST /v3/kv/range HTTP/1.1\r\nHost: x\r\n"
RAW = {
    "no HTTP": "hello\r\n\r\n",
    "bad version": "GET / HTTP/9.9\r\nHost: x\r\n\r\n",
    "no host": "GET /version HTTP/1.1\r\n\r\n",
    "bad header": "GET /version HTTP/1.1\r\nHost: x\r\nbad header\r\n\r\n",
    "two lengths": f"{POST}Content-Length: 2\r\nContent-Length: 3\r\n\r\n{{}}",
    "negative length": f"{POST}Content-Length: -1\r\n\r\n{{}}",
    "bad chunk": f"{POST}Transfer-Encoding: chunked\r\n\r\nzz\r\n",
    "half a preface": "PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n",
}


def grpc_responses(lab, member, names):
    """Returns each name with its status and trailers. The client is curl, because Python's standard library cannot decode HPACK."""
    words = []
    for index, name in enumerate(names):
        path, body, *headers = GRPC[name]
        if not any(header.startswith("content-type") for header in headers):
            headers.append("content-type: application/grpc")
        # A separate host name gives each request its own connection.
        words += ["--next", "--silent", "--http2-prior-knowledge", "--max-time", 60, "--dump-header", "-", "--output", "/dev/null",
                  f"http://host-{index}{path}", "--connect-to", f"::{member.endpoint}", "--data-binary", f"@{lab.write(f'body-{index}', body)}",
                  *(f"-H{header}" for header in [f"host: {member.endpoint}", "te: trailers", *headers]),
                  "--write-out", r"curl %{exitcode}, reply bytes %{size_download}\n"]
    responses = re.findall(r".*?^curl .*?\n", run("curl", "-q", *words[1:], code=None).out, re.DOTALL | re.MULTILINE)
    shown = ("http/", "grpc-status", "grpc-message", "content-type", "curl ")
    return [(name, [line for line in text.splitlines() if line.lower().startswith(shown)]) for name, text in zip(names, responses, strict=True)]


def all_responses(lab, member):
    found = dict(grpc_responses(lab, member, list(GRPC)))
    # When etcd's rejection overtakes the request's body, curl reports a reset stream (exit code 92). Those requests are repeated.
    if reset := [name for name, lines in found.items() if lines[-1].startswith("curl 92")]:
        found |= {name: lines for name, lines in grpc_responses(lab, member, reset * 7) if not lines[-1].startswith("curl 92")}
    for name, (method, path, body) in HTTP.items():
        response = RawResponse(connect(member.client_port, request(method, path, {} if body is None else FORM, body)), method)
        # Truss behaves as the newest patch of etcd 3.4, which orders the fields of an error differently from 3.4.23.
        text = re.sub(r'("message":"(?:[^"\\]|\\.)*"),("code":\d+)', r"\2,\1", response.body.decode())
        found[name] = [response.status, text, response.complete, *(line for line in response.headers if line.lower().startswith("content-type:"))]
    return found | {name: RawResponse(connect(member.client_port, content.encode())).status for name, content in RAW.items()}


@pytest.fixture(scope="module")
def servers(module_lab):
    """Starts etcd and Truss, opens a watch on each, and sends every request to both."""
    servers = {server.kind.name: server for server in twins(module_lab, "3.4")}
    for server in servers.values():
        server.put("kept", "value")
        server.watch = module_lab.spawn(etcd_program("etcdctl"), "--endpoints", server.endpoint, "--dial-timeout=60s", "watch", "kept", "--rev=2")
        server.watch.wait_for_log("value")
        server.hash_before = server.hash_kv(2)
        server.responses = all_responses(module_lab, server)
    return servers


@pytest.mark.parametrize("name", [*GRPC, *HTTP, *RAW])
def test_same_response(servers, name):
    assert servers["truss"].responses[name] == servers["etcd"].responses[name]


@pytest.mark.parametrize("name", ["etcd", "truss"])
def test_the_data_and_an_open_watch_are_unaffected(servers, name):
    server = servers[name]
    server.put("kept", "again")
    server.watch.wait_for_log("again")
    assert server.hash_kv(2) == server.hash_before
