"""A TCP relay that makes a gRPC proxy hide every sign of a member's restart."""
import contextlib
import socket
import threading

PREFACE_BYTES, FRAME_HEADER_BYTES, DATA = 24, 9, 0


class SentinelDropper:
    """Forwards HTTP/2 to `target`, but drops the request of the archiver's sentinel call. That call therefore never ends."""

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
            dropped = set()
            while len(header := requests.read(FRAME_HEADER_BYTES)) == FRAME_HEADER_BYTES:
                payload, stream = requests.read(int.from_bytes(header[:3])), header[5:]
                if header[3] == DATA and (stream in dropped or b"truss-archiver-sentinel" in payload):
                    dropped.add(stream)
                else:
                    server.sendall(header + payload)
            server.shutdown(socket.SHUT_RDWR)

    @staticmethod
    def copy(source, sink):
        with contextlib.suppress(OSError):
            while piece := source.recv(1 << 16):
                sink.sendall(piece)
            sink.shutdown(socket.SHUT_RDWR)
