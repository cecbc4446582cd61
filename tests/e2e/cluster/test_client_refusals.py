"""The C++ client repeats a refused write only if the server has announced the refusal. HAProxy also refuses requests that it has forwarded."""
import collections
import socket
import struct

import pytest

from harness import BIN, TIMEOUT

DATA, HEADERS, RST_STREAM, SETTINGS, GOAWAY = 0, 1, 3, 4, 7
END_STREAM, END_HEADERS, REFUSED_STREAM = 1, 4, 7


def frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


def refuse_next_write(lab, listener, goaway):
    """Accepts a connection, and gives empty responses until a write arrives. Returns that write."""
    connection = listener.accept()[0]
    lab.defer(connection.close)
    connection.settimeout(TIMEOUT)
    connection.sendall(frame(SETTINGS, 0, 0))
    bodies = collections.defaultdict(bytes)
    with connection.makefile("rb") as frames:
        frames.read(24)
        while True:
            size, kind, flags, stream = struct.unpack(">3sBBI", frames.read(9))
            payload = frames.read(int.from_bytes(size, "big"))
            if kind != DATA:
                continue
            bodies[stream] += payload
            if b"number" in bodies[stream]:
                notice = frame(GOAWAY, 0, 0, struct.pack(">II", goaway(stream), 0)) if goaway else b""
                connection.sendall(notice + frame(RST_STREAM, 0, stream, struct.pack(">I", REFUSED_STREAM)))
                return bodies[stream]
            if flags & END_STREAM:
                connection.sendall(frame(HEADERS, END_HEADERS, stream, b"\x88") + frame(DATA, 0, stream, bytes(5))
                                   + frame(HEADERS, END_HEADERS | END_STREAM, stream, b"\x00\x0bgrpc-status\x010"))


@pytest.fixture
def listener(lab):
    with socket.create_server(("127.0.0.1", lab.port())) as server:
        server.settimeout(TIMEOUT)
        yield server


def start_writer(lab, listener):
    return lab.spawn(BIN / "client_driver", "write", f"127.0.0.1:{listener.getsockname()[1]}")


@pytest.mark.parametrize("goaway", [None, lambda stream: stream], ids=["no GOAWAY", "a GOAWAY that accepts the stream"])
def test_an_unannounced_refusal_has_an_unknown_outcome(lab, listener, goaway):
    writer = start_writer(lab, listener)
    refuse_next_write(lab, listener, goaway)
    assert writer.wait_for_log(".*\n")[0].startswith("unknown 0 stream terminated by RST_STREAM")


@pytest.mark.parametrize("goaway", [lambda stream: stream - 2, lambda _: 2**31 - 1], ids=["an earlier stream", "a shutdown notice"])
def test_an_announced_refusal_is_repeated(lab, listener, goaway):
    start_writer(lab, listener)
    assert refuse_next_write(lab, listener, goaway) == refuse_next_write(lab, listener, goaway)
