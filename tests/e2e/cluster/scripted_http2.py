"""The server's side of an HTTP/2 connection, for tests that choose each frame that the C++ client receives."""
import collections
import socket
import struct

from harness import TIMEOUT

DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY = 0, 1, 3, 4, 6, 7
END_STREAM, END_HEADERS = 1, 4
LOGIN, WRITE = b"secret", b"number"  # These words occur in the requests of `client_driver write`.


def frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


def listen(lab, host, port):
    listener = socket.create_server((host, port))
    lab.defer(listener.close)
    listener.settimeout(TIMEOUT)
    return listener


class Connection:
    def __init__(self, lab, listener):
        connection = listener.accept()[0]
        connection.settimeout(TIMEOUT)
        self.input, self.send = connection.makefile("rb"), connection.sendall
        lab.defer(connection.close)
        lab.defer(self.input.close)
        self.input.read(24)

    def frames(self):
        while header := self.input.read(9):
            size, kind, flags, stream = struct.unpack(">3sBBI", header)
            yield kind, flags, stream, self.input.read(int.from_bytes(size, "big"))
        raise AssertionError("the client closed the connection")

    def greet(self):
        self.send(frame(SETTINGS, 0, 0))
        return self

    def respond(self, stream):
        self.send(frame(HEADERS, END_HEADERS, stream, b"\x88") + frame(DATA, 0, stream, bytes(5))
                  + frame(HEADERS, END_HEADERS | END_STREAM, stream, b"\x00\x0bgrpc-status\x010"))

    def reject_token(self, stream):
        message = b"etcdserver: invalid auth token"
        self.send(frame(HEADERS, END_HEADERS | END_STREAM, stream,
                        b"\x88\x00\x0bgrpc-status\x0216\x00\x0cgrpc-message" + bytes([len(message)]) + message))

    def serve_until(self, word=b""):
        """Gives empty responses until a request contains the word. Returns the stream ID and the body of that request."""
        bodies = collections.defaultdict(bytes)
        for kind, flags, stream, payload in self.frames():
            if kind == DATA:
                bodies[stream] += payload
                if word in bodies[stream]:
                    return stream, bodies[stream]
                if flags & END_STREAM:
                    self.respond(stream)

    def skip_to(self, wanted):
        """Returns the stream ID of the next frame of a kind."""
        return next(stream for kind, _, stream, _ in self.frames() if kind == wanted)
