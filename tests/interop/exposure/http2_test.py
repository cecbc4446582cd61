"""Frames and header fields of HTTP/2."""
import re
import socket
import struct

import wire
from members import MIB, PATIENCE, Case, Member, ask, hear
from protobuf import part
from wire import LAST_INDEXED, PUT, RANGE, WATCH, Http2, field, fields, frame

KEY = part(1, b"k")


class Connected(Case):
    def setUp(self):
        self.member = Member(self)
        self.link = Http2(self.member.port)
        self.assertTrue(self.link.call(fields(RANGE), KEY))


class Headers(Connected):
    def repeat(self, link, entry, times, block):
        link.open(block + entry)
        for _ in range(50):
            link.open(block + LAST_INDEXED * times)
        link.settle()

    def test_large_entry_repeated(self):
        self.assert_grows_less(self.member, 6 * MIB, lambda: self.repeat(self.link, field("a", "x" * 4000, True), 250, fields(RANGE)))
        self.assertTrue(self.link.call(fields(RANGE) + LAST_INDEXED, KEY))

    def test_empty_entry_repeated_without_window(self):
        link = Http2(self.member.port, struct.pack(">HI", 4, 0))
        block = fields("/v3/kv/range", "application/json")
        self.assert_grows_less(self.member, 6 * MIB, lambda: self.repeat(link, field("cookie", "", True), 15000, block))

    def test_long_token_on_many_streams_is_fine(self):
        self.link.open(fields(WATCH) + field("a", "x" * 4000, True))
        for _ in range(300):
            self.link.open(fields(WATCH) + LAST_INDEXED + field("b", "y" * 10000))
        self.link.settle()
        self.assertEqual((self.link.resets, self.link.closed), ({}, False))

    def test_endless_continuation(self):
        stream = self.link.open(fields(RANGE), 0)
        self.link.send(frame(wire.CONTINUATION, 0, stream, field("a", "x" * 16000)) * 200)
        self.link.read_until(lambda: self.link.goaway is not None)
        self.assertTrue(self.link.closed or self.link.goaway)

    def test_names_are_not_remembered(self):
        def work():
            for call in range(1000):
                names = b"".join(field(f"n{call}-{name}-" + "x" * 3900, "") for name in range(4))
                self.assertTrue(self.link.call(fields(RANGE) + names, KEY))
        self.assert_grows_less(self.member, 6 * MIB, work)

    def test_path_without_slash(self):
        self.assertFalse(self.link.call(fields(PUT[1:]), KEY + part(2, b"v")))
        self.assertIsNone(self.member.get("k"))

    def test_no_authority(self):
        self.link.call(fields(RANGE, authority=None), KEY)
        self.link.call(fields("/v3/kv/range", "application/json", authority=None), KEY)
        self.assertTrue(self.link.call(fields(RANGE), KEY))


class Frames(Connected):
    def test_provoked_resets(self):
        for kind, flags, content in ((wire.WINDOW_UPDATE, 0, b"\x7f\xff\xff\xff"), (wire.HEADERS, wire.END_HEADERS, field("a", "b"))):
            link = Http2(self.member.port)
            for _ in range(1200):
                link.send(frame(kind, flags, link.open(fields(WATCH)), content))
            link.settle()
            self.assertTrue(link.goaway or link.closed, kind)

    def test_frame_size_of_zero(self):
        self.assertEqual(Http2(self.member.port, struct.pack(">HI", 5, 0)).goaway, wire.PROTOCOL_ERROR)
        self.assertTrue(self.link.call(fields(RANGE), KEY))

    def test_frame_size_of_zero_from_a_server(self):
        with socket.create_server(("127.0.0.1", 0)) as server:
            server.settimeout(PATIENCE)
            Member(self, "--discovery-token=new", f"--discovery-endpoints=http://127.0.0.1:{server.getsockname()[1]}", wait=False)
            link, _ = server.accept()
            link.settimeout(PATIENCE)
            link.sendall(frame(wire.SETTINGS, 0, 0, struct.pack(">HI", 5, 0)))
            goaway = frame(wire.GOAWAY, 0, 0, struct.pack(">II", 0, wire.PROTOCOL_ERROR))[3:]  # of any length
            self.assertIn(goaway, hear(link, goaway))

    def test_message_in_single_bytes(self):
        request = part(1, b"k" * 300_000)
        self.assert_grows_less(self.member, 6 * MIB, lambda: self.assertTrue(self.link.call(fields(RANGE), request, 1)))


class Labels(Case):
    def test_only_versions_become_labels(self):
        member = Member(self, "--compat=3.5")
        for version in ("3.5", "3.7.0-rc.1", "\xff", "x" * 15000, "1" * 15000, '3"}'):
            self.assertTrue(Http2(member.port).call(fields(RANGE) + field("client-api-version", version), KEY))
        labels = set(re.findall('client_api_version="(.*?)",', ask(member.port, "/metrics").body.decode()))
        self.assertEqual(labels - {"unknown"}, {"3.5", "3.7.0-rc.1", "other"})

    def test_clients_add_no_series(self):
        member = Member(self, "--metrics=extensive")

        def series_after(clients):
            for client in clients:
                link = Http2(member.port)
                link.call(fields(RANGE) + field("user-agent", f"a{client}") + field("client-api-version", f"v{client}"), KEY)
                link.call(fields(f"/service{client}/Method"), KEY)
            return len(re.findall(rb"^(grpc_|etcd_server_client_)", ask(member.port, "/metrics").body, re.MULTILINE))
        self.assertEqual(series_after(range(1)), series_after(range(1, 20)))
