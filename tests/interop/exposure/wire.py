"""HTTP/1, WebSocket and HTTP/2 byte by byte, as no library would send them."""
import socket

from members import connect, hear, offer
from protobuf import varint

DATA, HEADERS, RST_STREAM, SETTINGS, GOAWAY, WINDOW_UPDATE, CONTINUATION = 0, 1, 3, 4, 7, 8, 9
END_STREAM, END_HEADERS = 1, 4
PROTOCOL_ERROR = 1
RANGE, PUT, WATCH = "/etcdserverpb.KV/Range", "/etcdserverpb.KV/Put", "/etcdserverpb.Watch/Watch"
CHUNKED = {"Transfer-Encoding": "chunked"}
UPGRADE = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "A" * 22 + "=="}


def head(path, headers, method="POST"):
    lines = "".join(f"{name}: {value}\r\n" for name, value in ({"Host": "127.0.0.1"} | headers).items())
    return f"{method} {path} HTTP/1.1\r\n{lines}\r\n".encode()


def status_of(port, content):
    with connect(port) as link:
        offer(link, content)
        return int(hear(link, b"\r\n").split()[1])


def chunk(content):
    return b"%x\r\n%s\r\n" % (len(content), content)


def websocket(port, path):
    link = connect(port)
    link.sendall(head(path, UPGRADE, "GET"))
    assert b" 101 " in hear(link, b"\r\n\r\n")
    return link


def websocket_message(content):
    """Of less than 126 bytes or at least 65536, masked by zeros."""
    length = bytes([128 | len(content)]) if len(content) < 126 else b"\xff" + len(content).to_bytes(8, "big")
    return b"\x81" + length + bytes(4) + content


def frame(kind, flags, stream, content=b""):
    return len(content).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + content


def data(stream, content, size=16384):
    return b"".join(frame(DATA, 0, stream, content[at:at + size]) for at in range(0, len(content), size))


def field(name, value, indexed=False):
    def text(content):
        length = bytes([len(content)]) if len(content) < 127 else b"\x7f" + varint(len(content) - 127)
        return length + content.encode("latin-1")
    return (b"\x40" if indexed else b"\x00") + text(name) + text(value)


LAST_INDEXED = b"\xbe"  # stands for the field that was indexed last


def fields(path, kind="application/grpc", authority="127.0.0.1"):
    named = field(":authority", authority) if authority else b""
    return field(":method", "POST") + field(":scheme", "http") + field(":path", path) + named + field("content-type", kind)


def message(content):
    return b"\0" + len(content).to_bytes(4, "big") + content


class Http2:
    """One connection, and what the server has said on it."""

    def __init__(self, port, settings=b""):
        self.link = connect(port)
        self.link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.link.makefile("rb")
        self.stream, self.bodies, self.ended, self.resets = -1, {}, set(), {}
        self.goaway, self.closed, self.unacknowledged = None, False, 1
        self.send(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0, settings))
        self.settle()

    def send(self, content):
        offer(self.link, content)

    def open(self, block, flags=END_HEADERS):
        self.stream += 2
        self.send(frame(HEADERS, flags, self.stream, block))
        return self.stream

    def call(self, block, request, size=16384):
        """The body of the answer; empty if the call failed."""
        stream = self.open(block)
        self.send(data(stream, message(request), size) + frame(DATA, END_STREAM, stream))
        self.read_until(lambda: stream in self.ended)
        return self.bodies.get(stream, b"")

    def settle(self):
        """Returns when the server has dealt with all that was sent. Twice, as an acknowledgement overtakes other frames."""
        for _ in range(2):
            self.unacknowledged += 1
            self.send(frame(SETTINGS, 0, 0))
            self.read_until(lambda: self.unacknowledged == 0)

    def read_until(self, holds):
        try:
            while not self.closed and not holds():
                start = self.input.read(9)
                self.closed = len(start) < 9
                if not self.closed:
                    self.take(start[3], start[4], int.from_bytes(start[5:], "big"), self.input.read(int.from_bytes(start[:3], "big")))
        except ConnectionError:
            self.closed = True

    def take(self, kind, flags, stream, content):
        if kind == DATA:
            self.bodies[stream] = self.bodies.get(stream, b"") + content
        elif kind == RST_STREAM:
            self.resets[stream] = int.from_bytes(content, "big")
        elif kind == GOAWAY:
            self.goaway = int.from_bytes(content[4:8], "big")
        elif kind == SETTINGS and flags:
            self.unacknowledged -= 1
        elif kind == SETTINGS:
            self.send(frame(SETTINGS, 1, 0))
        if kind == RST_STREAM or (kind in (DATA, HEADERS) and flags & END_STREAM):
            self.ended.add(stream)
