"""TCP relays that withhold some of an archiver's requests."""
import contextlib
import socket
import threading

PREFACE_BYTES, FRAME_HEADER_BYTES, DATA = 24, 9, 0


class Relay:
    """Forwards HTTP/2 to `target`. A subclass decides in passes() about each frame of the requests."""

    def __init__(self, target):
        self.target = ("127.0.0.1", int(target.rpartition(":")[2]))
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, client):
        with contextlib.suppress(OSError), client, socket.create_connection(self.target) as server, client.makefile("rb") as requests:
            for end in client, server:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self.copy, args=(server, client), daemon=True).start()
            server.sendall(requests.read(PREFACE_BYTES))
            dropped = set()  # The streams of this connection that passes() has given up.
            while len(header := requests.read(FRAME_HEADER_BYTES)) == FRAME_HEADER_BYTES:
                payload = requests.read(int.from_bytes(header[:3]))
                if self.passes(header, payload, dropped):
                    server.sendall(header + payload)
            server.shutdown(socket.SHUT_RDWR)

    def on_response(self, piece):
        pass

    def copy(self, source, sink):
        with contextlib.suppress(OSError):
            while piece := source.recv(1 << 16):
                self.on_response(piece)
                sink.sendall(piece)
            sink.shutdown(socket.SHUT_RDWR)


class SentinelDropper(Relay):
    """Drops the request of the archiver's sentinel call. That call therefore never ends, and a gRPC proxy hides a member's restart."""

    def passes(self, header, payload, dropped):
        if header[3] != DATA or (header[5:] not in dropped and b"truss-archiver-sentinel" not in payload):
            return True
        dropped.add(header[5:])
        return False


class RequestHolder(Relay):
    """Holds all requests from the first response that contains `trigger` until `released` is set."""

    def __init__(self, target, trigger):
        self.trigger, self.triggered, self.held, self.released = trigger, False, threading.Event(), threading.Event()
        super().__init__(target)

    def close(self):
        self.released.set()
        super().close()

    def on_response(self, piece):
        self.triggered |= self.trigger in piece

    def passes(self, header, *_):
        if self.triggered and header[3] == DATA:
            self.held.set()
            self.released.wait()
        return True
