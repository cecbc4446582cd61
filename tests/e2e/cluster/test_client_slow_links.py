"""The C++ client leaves a silent address of a name after two seconds, but not an address that is only slow."""
import select
import socket

import pytest

from e2e.cluster.test_client_refusals import DATA, END_HEADERS, END_STREAM, HEADERS, SETTINGS, frame
from harness import BIN, TIMEOUT
from harness.faults import bind_mount

FIRST_PROBE = 1  # its stream ID


@pytest.mark.isolated
def test_a_slow_connection_is_not_replaced(lab):
    bind_mount(lab, lab.write("hosts", "127.0.0.2 members.test\n127.0.0.3 members.test\n"), "/etc/hosts")
    port = lab.port()
    with socket.create_server(("127.0.0.2", port)) as first, socket.create_server(("127.0.0.3", port)) as second:
        def dialed(seconds):
            return select.select([first, second], [], [], seconds)[0]

        lab.spawn(BIN / "client_driver", "write", f"members.test:{port}")
        with dialed(TIMEOUT)[0].accept()[0] as connection:
            for _ in range(25):
                connection.sendall(frame(SETTINGS, 0, 0))
                assert not dialed(0.1), "the client left a member that was sending"
            connection.sendall(frame(HEADERS, END_HEADERS, FIRST_PROBE, b"\x88") + frame(DATA, 0, FIRST_PROBE, bytes(5))
                               + frame(HEADERS, END_HEADERS | END_STREAM, FIRST_PROBE, b"\x00\x0bgrpc-status\x010"))
            assert not dialed(3), "the client left a member that was about as slow as before"
