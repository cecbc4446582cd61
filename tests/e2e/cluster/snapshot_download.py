"""A snapshot download whose pace the test controls."""
from e2e.security.http2 import DATA, END_STREAM, WINDOW_UPDATE, Http2, fields, frame, message


class SnapshotDownload:
    """Stalls after the first 64 KiB, until the test calls advance() or finish()."""

    def __init__(self, member):
        self.connection = Http2(int(member.endpoint.rpartition(":")[2]))
        self.stream = self.connection.open(fields("/etcdserverpb.Maintenance/Snapshot"))
        self.connection.send(frame(DATA, END_STREAM, self.stream, message(b"")))
        self.connection.read_until(lambda: self.stream in self.connection.bodies)

    def advance(self, size):
        """Lets the member send `size` more bytes."""
        self.connection.send(b"".join(frame(WINDOW_UPDATE, 0, stream, size.to_bytes(4, "big")) for stream in (0, self.stream)))

    def finish(self):
        """Receives the rest, and returns the number of bytes received in all."""
        self.advance(1 << 30)
        self.connection.read_until(lambda: self.stream in self.connection.ended)
        return len(self.connection.bodies[self.stream])
