"""What a member holds for one client's streams, watches and transactions is bounded, or linear in what the client asked for."""
import struct

import pytest

from e2e.security.exposure import MIB, NOT_SANITIZED, grows_less_than
from e2e.security.http2 import INITIAL_WINDOW_SIZE, SETTINGS, WATCH, WINDOW_UPDATE, Http2, data, fields, message
from e2e.security.plain_http import request, status_of
from e2e.security.protobuf import number, part
from harness import TRUSS, wait_for

pytestmark = NOT_SANITIZED
UNREAD = {"lease renewals": ("/etcdserverpb.Lease/LeaseKeepAlive", message(number(1, 7))),
          "watches": (WATCH, message(part(1, part(1, b"k") + number(7, 1))) + message(part(2, number(1, 1))))}


class Sender(Http2):
    """Obeys flow control on one stream, and never returns the window for that stream's responses."""

    def __init__(self, port, path):
        self.windows = {0: 65535, 1: 65535}
        super().__init__(port)
        self.open(fields(path))

    def _record(self, kind, flags, stream, content):
        if kind == WINDOW_UPDATE:
            self.windows[stream] += struct.unpack(">I", content)[0]
        elif kind == SETTINGS:
            self.windows[1] += dict(struct.iter_unpack(">HI", content)).get(INITIAL_WINDOW_SIZE, 65535) - 65535
        super()._record(kind, flags, stream, content)

    def offer(self, content):
        """Sends `content` and returns True, unless the windows are too small."""
        if min(self.windows.values()) < len(content):
            return False
        self.windows = {stream: window - len(content) for stream, window in self.windows.items()}
        self.send(data(1, content))
        return True


@pytest.mark.parametrize("path, requests", UNREAD.values(), ids=UNREAD)
def test_a_client_that_does_not_read_is_stopped(lab, path, requests):
    member = lab.member(TRUSS)
    sender, batch, sent, refusals = Sender(member.client_port, path), requests * (8000 // len(requests)), 0, 0
    with grows_less_than(member, 40 * MIB):
        while refusals < 20:
            accepted = sender.offer(batch)
            sent, refusals = (sent + len(batch), 0) if accepted else (sent, refusals + 1)
            assert sent < 4 * MIB
            if not accepted:
                member.put("other", "clients are served")
                sender.settle()
    assert not sender.ended


def test_overlapping_watches_take_linear_memory(lab):
    member = lab.member(TRUSS)
    watcher = Http2(member.client_port).widen_windows()
    with grows_less_than(member, 40 * MIB):
        stream = watcher.open(fields(WATCH))
        watcher.send(data(stream, b"".join(message(part(1, part(1, b"k%07d" % n) + part(2, b"l"))) for n in range(5000))))
        watcher.read_until(lambda: number(2, 4999) + number(3, 1) in watcher.bodies.get(stream, b"")[-16:])
        assert member.metrics()["etcd_debugging_mvcc_watcher_total"] == 5000
    watcher.input.close()
    watcher.link.close()
    member.put("k9", "v")
    wait_for(lambda: member.metrics()["etcd_debugging_mvcc_watcher_total"] == 0, "the watches to be removed")


def test_operations_are_counted_before_a_transaction_is_built(lab):
    member = lab.member(TRUSS)
    with grows_less_than(member, 40 * MIB):
        link = Http2(member.client_port)
        for start in b"", number(99, 1):  # An unknown field makes the member encode the request again.
            assert link.call(fields("/etcdserverpb.KV/Txn"), start + part(2, b"") * 450_000) == b""
        assert member.metrics()['grpc_server_handled_total{grpc_code="InvalidArgument",grpc_method="Txn",'
                                'grpc_service="etcdserverpb.KV",grpc_type="unary"}'] == 2
        assert status_of(member.client_port, request("POST", "/v3/kv/txn", body=b'{"success":[%s{}]}' % (b"{}," * 450_000))) == 400
