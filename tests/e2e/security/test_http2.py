"""Abusive HTTP/2 frames and header fields. Each test has its own member, because the peak memory of a process never falls."""
import re
import socket
import struct

import pytest

from e2e.security import http2
from e2e.security.exposure import MIB, NOT_SANITIZED, grows_less_than
from e2e.security.http2 import LAST_INDEXED, PUT, RANGE, WATCH, Http2, field, fields, frame, setting
from e2e.security.plain_http import receive_until
from e2e.security.protobuf import part
from harness import TIMEOUT, TRUSS, truss

pytestmark = NOT_SANITIZED
KEY = part(1, b"k")


@pytest.fixture
def member(lab):
    return lab.member()


@pytest.fixture
def link(member):
    link = Http2(member.client_port)
    assert link.call(fields(RANGE), KEY)
    return link


def repeat(member, link, entry, times, block):
    with grows_less_than(member, 6 * MIB):
        link.open(block + entry)
        for _ in range(50):
            link.open(block + LAST_INDEXED * times)
        link.settle()


def test_large_entry_repeated(member, link):
    repeat(member, link, field("a", "x" * 4000, True), 250, fields(RANGE))
    assert link.call(fields(RANGE) + LAST_INDEXED, KEY)


def test_empty_entry_repeated_without_window(member, link):
    stalled = Http2(member.client_port, setting(http2.INITIAL_WINDOW_SIZE, 0))
    repeat(member, stalled, field("cookie", "", True), 15000, fields("/v3/kv/range", "application/json"))


def test_long_token_on_many_streams_is_fine(link):
    link.open(fields(WATCH) + field("a", "x" * 4000, True))
    for _ in range(300):
        link.open(fields(WATCH) + LAST_INDEXED + field("b", "y" * 10000))
    link.settle()
    assert (link.resets, link.closed) == ({}, False)


def test_endless_continuation(link):
    link.send(frame(http2.CONTINUATION, 0, link.open(fields(RANGE), 0), field("a", "x" * 16000)) * 200)
    link.read_until(lambda: link.goaway is not None)
    assert link.closed or link.goaway


def test_names_are_not_remembered(member, link):
    with grows_less_than(member, 6 * MIB):
        for call in range(1000):
            assert link.call(fields(RANGE) + b"".join(field(f"n{call}-{name}-" + "x" * 3900, "") for name in range(4)), KEY)


def test_path_without_slash(member, link):
    assert not link.call(fields(PUT[1:]), KEY + part(2, b"v"))
    assert member.get("k") is None


def test_no_authority(link):
    link.call(fields(RANGE, authority=None), KEY)
    link.call(fields("/v3/kv/range", "application/json", authority=None), KEY)
    assert link.call(fields(RANGE), KEY)


@pytest.mark.parametrize("kind, flags, content", ids=["window overflow", "second headers"],
                         argvalues=[(http2.WINDOW_UPDATE, 0, b"\x7f\xff\xff\xff"), (http2.HEADERS, http2.END_HEADERS, field("a", "b"))])
def test_provoked_resets(link, kind, flags, content):
    for _ in range(1200):
        link.send(frame(kind, flags, link.open(fields(WATCH)), content))
    link.settle()
    assert link.goaway or link.closed


def test_frame_size_of_zero(member, link):
    assert Http2(member.client_port, setting(http2.MAX_FRAME_SIZE, 0)).goaway == http2.PROTOCOL_ERROR
    assert link.call(fields(RANGE), KEY)


def test_frame_size_of_zero_from_a_server(lab):
    with socket.create_server(("127.0.0.1", port := lab.port())) as server:
        server.settimeout(TIMEOUT)
        lab.member(start=False).launch("--initial-cluster=", "--discovery-token=new", f"--discovery-endpoints=http://127.0.0.1:{port}")
        link, _ = server.accept()
        link.settimeout(TIMEOUT)
        link.sendall(frame(http2.SETTINGS, 0, 0, setting(http2.MAX_FRAME_SIZE, 0)))
        goaway = frame(http2.GOAWAY, 0, 0, struct.pack(">II", 0, http2.PROTOCOL_ERROR))[3:]  # The frame may have any length.
        assert goaway in receive_until(link, goaway)


def test_message_in_single_bytes(member, link):
    with grows_less_than(member, 6 * MIB):
        assert link.call(fields(RANGE), part(1, b"k" * 300_000), size=1)


def test_only_versions_become_labels(lab):
    member = lab.member(truss("3.5"))
    for version in "3.5", "3.7.0-rc.1", "\xff", "x" * 15000, "1" * 15000, '3"}':
        assert Http2(member.client_port).call(fields(RANGE) + field("client-api-version", version), KEY)
    assert set(re.findall('client_api_version="(.*?)",', member.http("/metrics").text)) - {"unknown"} == {"3.5", "3.7.0-rc.1", "other"}


def test_clients_add_no_series(lab):
    member = lab.member(TRUSS, "--metrics=extensive")

    def series_after(clients):
        for client in clients:
            link = Http2(member.client_port)
            link.call(fields(RANGE) + field("user-agent", f"a{client}") + field("client-api-version", f"v{client}"), KEY)
            link.call(fields(f"/service{client}/Method"), KEY)
        return {name for name in member.metrics() if name.startswith(("grpc_", "etcd_server_client_"))}
    assert series_after(range(1)) == series_after(range(1, 20))
