"""Speaks HTTP/2 and gRPC frame by frame, as a client or as a server."""
import contextlib
import socket
import ssl
import struct

from e2e.security.plain_http import connect, offer
from e2e.security.protobuf import varint

DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = 0, 1, 3, 4, 6, 7, 8, 9
END_STREAM, ACK, END_HEADERS = 1, 1, 4
INITIAL_WINDOW_SIZE, MAX_FRAME_SIZE = 4, 5
PROTOCOL_ERROR = 1
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
LAST_INDEXED = b"\xbe"  # This refers to the header field that was indexed last.
RANGE, PUT, WATCH = "/etcdserverpb.KV/Range", "/etcdserverpb.KV/Put", "/etcdserverpb.Watch/Watch"


def frame(kind, flags, stream, content=b""):
    return len(content).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + content


def setting(identifier, value):
    return struct.pack(">HI", identifier, value)


def data(stream, content, size=16384):
    return b"".join(frame(DATA, 0, stream, content[at:at + size]) for at in range(0, len(content), size))


def field(name, value, indexed=False):
    def text(content):
        length = bytes([len(content)]) if len(content) < 127 else b"\x7f" + varint(len(content) - 127)
        return length + content.encode("latin-1")
    return (b"\x40" if indexed else b"\x00") + text(name) + text(value)


def fields(path, kind="application/grpc", authority="127.0.0.1"):
    named = field(":authority", authority) if authority else b""
    return field(":method", "POST") + field(":scheme", "http") + field(":path", path) + named + field("content-type", kind)


def message(content, flag=0, length=None):
    """Adds gRPC's prefix to a message. The compression flag and the length may be wrong on purpose."""
    return bytes([flag]) + (len(content) if length is None else length).to_bytes(4, "big") + content


def over_tls(port, context):
    context.set_alpn_protocols(["h2"])
    return Http2(context.wrap_socket(connect(port), server_hostname="127.0.0.1"))


def accepts(port, context):
    """Whether a TLS listener responds to an HTTP/2 client with this ssl.SSLContext."""
    with contextlib.suppress(ssl.SSLError, ConnectionError):
        return over_tls(port, context).ping()
    return False


class Http2:
    """One connection to a port or on an open socket, and what the other end has sent on it."""

    def __init__(self, link, settings=b"", is_client=True):
        self.link = connect(link) if isinstance(link, int) else link
        self.link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.link.makefile("rb")
        self.stream, self.bodies, self.trailers, self.ended, self.resets = -1, {}, {}, set(), {}
        self.goaway, self.closed, self.unacknowledged = None, False, 1
        self.send(PREFACE * is_client + frame(SETTINGS, 0, 0, settings))
        if is_client:
            self.read_until(lambda: self.unacknowledged == 0)  # Go's server acknowledges several pending SETTINGS frames only once.
            self.settle()
        else:
            self.input.read(len(PREFACE))

    def send(self, content):
        offer(self.link, content)

    def widen_windows(self):
        """Grants flow-control windows that no test uses up."""
        self.unacknowledged += 1
        self.send(frame(SETTINGS, 0, 0, setting(INITIAL_WINDOW_SIZE, 1 << 30)) + frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)))
        return self

    def open(self, block, flags=END_HEADERS):
        self.stream += 2
        self.send(frame(HEADERS, flags, self.stream, block))
        return self.stream

    def call(self, block, request, size=16384, count=1):
        """Makes `count` calls at once and returns the body of the last response, which is empty if that call failed."""
        streams = range(self.stream + 2, self.stream + 2 + 2 * count, 2)
        self.stream = streams[-1]
        self.send(b"".join(frame(HEADERS, END_HEADERS, s, block) + data(s, message(request), size) + frame(DATA, END_STREAM, s) for s in streams))
        self.read_until(lambda: self.ended.issuperset(streams))
        return self.bodies.get(self.stream, b"")

    def ping(self):
        """Whether the other end acknowledges a PING instead of sending GOAWAY."""
        self.send(frame(PING, 0, 0, bytes(8)))
        return next((kind == PING for kind, flags, *_ in self.frames() if kind == GOAWAY or (kind, flags) == (PING, ACK)), False)

    def settle(self):
        """Returns when the server has handled everything sent so far. It takes two rounds, because an acknowledgement overtakes other frames."""
        for _ in range(2):
            self.unacknowledged += 1
            self.send(frame(SETTINGS, 0, 0))
            self.read_until(lambda: self.unacknowledged == 0)

    def read_until(self, condition):
        frames = self.frames()
        while not self.closed and not condition():
            next(frames, None)

    def frames(self):
        """Yields the type, flags, stream and payload of each frame until the connection closes."""
        with contextlib.suppress(ConnectionError):
            while len(start := self.input.read(9)) == 9:
                received = *struct.unpack(">BBI", start[3:]), self.input.read(int.from_bytes(start[:3], "big"))
                self._record(*received)
                yield received
        self.closed = True

    def _record(self, kind, flags, stream, content):
        if kind == DATA:
            self.bodies[stream] = self.bodies.get(stream, b"") + content
        elif kind == HEADERS and flags & END_STREAM:
            self.trailers[stream] = content
        elif kind == RST_STREAM:
            self.resets[stream] = int.from_bytes(content, "big")
        elif kind == GOAWAY:
            self.goaway = int.from_bytes(content[4:8], "big")
        elif kind in (SETTINGS, PING) and not flags & ACK:
            self.send(frame(kind, ACK, 0, content if kind == PING else b""))
        elif kind == SETTINGS:
            self.unacknowledged -= 1
        if kind == RST_STREAM or (kind in (DATA, HEADERS) and flags & END_STREAM):
            self.ended.add(stream)
