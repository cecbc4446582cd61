"""Just enough of HTTP/2 for either end of gRPC calls."""
import struct

from calls import ACK, DATA, END_HEADERS, END_STREAM, HEADERS, PING, SETTINGS, frame, text

GOAWAY, WINDOW_UPDATE = 7, 8
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
WIDE = 1 << 30  # a window that no test uses up


def fields(stream, flags, pairs):
    return frame(HEADERS, END_HEADERS | flags, stream, b"".join(b"\0" + text(k.encode()) + text(v.encode()) for k, v in pairs.items()))


def message(stream, flags, content):
    return frame(DATA, flags, stream, struct.pack(">BI", 0, len(content)) + content)


class End:
    def __init__(self, connection, is_client=True):
        self.connection, self.file, self.next_stream = connection, connection.makefile("rb"), 1
        if is_client:
            connection.sendall(PREFACE)
        else:
            self.file.read(len(PREFACE))
        connection.sendall(frame(SETTINGS, 0, 0, struct.pack(">HI", 4, WIDE)) + frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", WIDE)))

    def frames(self):
        """Kind, flags, stream and body of each, until the connection ends."""
        while len(head := self.file.read(9)) == 9:
            kind, flags, stream = struct.unpack(">BBI", head[3:])
            body = self.file.read(int.from_bytes(head[:3], "big"))
            if kind in (SETTINGS, PING) and not flags & ACK:
                self.connection.sendall(frame(kind, ACK, 0, body if kind == PING else b""))
            yield kind, flags, stream, body

    def call(self, method, request, count=1):
        """Makes so many calls at once, and waits until they are over."""
        head = {":method": "POST", ":scheme": "http", ":path": method, ":authority": "127.0.0.1",
                "content-type": "application/grpc", "te": "trailers"}
        streams = range(self.next_stream, self.next_stream + 2 * count, 2)
        self.next_stream = streams.stop
        self.connection.sendall(b"".join(fields(s, 0, head) + message(s, END_STREAM, request) for s in streams))
        for _ in streams:
            next(True for kind, flags, *_ in self.frames() if kind == HEADERS and flags & END_STREAM)

    def ping(self):
        """False if the other end sends us away instead of answering."""
        try:
            self.connection.sendall(frame(PING, 0, 0, bytes(8)))
            return next((kind == PING for kind, flags, *_ in self.frames() if kind == GOAWAY or (kind, flags) == (PING, ACK)), False)
        except ConnectionError:
            return False
