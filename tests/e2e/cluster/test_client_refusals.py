"""The C++ client repeats a refused write only if it cannot have been processed. HAProxy also refuses requests that it has forwarded."""
import struct

import pytest

from e2e.cluster.scripted_http2 import GOAWAY, HEADERS, LOGIN, PING, RST_STREAM, SETTINGS, WRITE, Connection, frame, listen
from harness import BIN

REFUSED_STREAM, INITIAL_WINDOW_SIZE = 7, 4


def goaway(last_stream=2**31 - 1):
    return frame(GOAWAY, 0, 0, struct.pack(">II", last_stream, 0))


def refusal(stream):
    return frame(RST_STREAM, 0, stream, struct.pack(">I", REFUSED_STREAM))


@pytest.fixture
def listener(lab):
    return listen(lab, "127.0.0.1", lab.port())


@pytest.fixture
def writer(lab, listener):
    return lab.spawn(BIN / "client_driver", "write", f"127.0.0.1:{listener.getsockname()[1]}")


def refuse_next_write(lab, listener, notice):
    connection = Connection(lab, listener).greet()
    stream, write = connection.serve_until(WRITE)
    connection.send(notice(stream) + refusal(stream))
    return write


@pytest.mark.parametrize("notice", [lambda _: b"", goaway, lambda _: goaway()], ids=["no GOAWAY", "an accepted stream", "HAProxy's reload"])
def test_a_refusal_alone_leaves_the_outcome_unknown(lab, listener, writer, notice):
    refuse_next_write(lab, listener, notice)
    assert writer.wait_for_log(".*\n")[0].startswith("unknown 0 stream terminated by RST_STREAM")


@pytest.mark.parametrize("notice", [lambda stream: goaway(stream - 2), lambda _: frame(PING, 0, 0, b"trussbye") + goaway()],
                         ids=["an excluded stream", "a draining member"])
@pytest.mark.usefixtures("writer")
def test_an_unprocessed_write_is_repeated(lab, listener, notice):
    assert refuse_next_write(lab, listener, notice) == refuse_next_write(lab, listener, notice)


def test_a_write_that_is_refused_before_its_body_is_repeated(lab, listener, writer):
    connection = Connection(lab, listener).greet()
    login, _ = connection.serve_until(LOGIN)
    connection.send(frame(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SIZE, 0)))
    connection.respond(login)
    connection.send(refusal(connection.skip_to(HEADERS)) + frame(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SIZE, 1000)))
    connection.serve_until(WRITE)
    assert "RST_STREAM" not in writer.log
