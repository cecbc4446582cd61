"""A link between `peerbench` and `peerbench serve` that limits their rate, and records when it delivers each byte."""
import contextlib
import queue
import re
import socket
import threading
import time

PIECE = 8192


class CountingRelay:
    """Relays to the listener's port, and also relays the listener's connections back to the client.

    Each direction has one token bucket of `bucket` bytes. `rate` maps the bytes that a direction has carried to its bytes per second.
    """

    def __init__(self, lab, listener_port, rate, bucket=4 * PIECE):
        self._rate, self._bucket, self._lock, self._sockets = rate, bucket, threading.Lock(), []
        self._busy_until, self._carried = {"outbound": 0, "inbound": 0}, {"outbound": 0, "inbound": 0}
        self._deliveries = {"outbound": [], "inbound": []}
        lab.defer(self._close)
        self.url = f"http://127.0.0.1:{self._listen(listener_port, 'outbound', 'inbound')}"

    def bytes_per_second(self, row):
        """Returns the rate that the relay counted during a row of a report. Like the row, it excludes the HTTP headers of the pipeline."""
        start = row["rate_from_unix_us"] / 1e6
        return sum(size for at, size in self._deliveries[row["direction"]] if start < at <= start + row["rate_seconds"]) / row["rate_seconds"]

    def _close(self):
        for each in self._sockets:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
            each.close()

    def _listen(self, port, *directions):
        front = socket.create_server(("127.0.0.1", 0))
        self._sockets.append(front)
        _in_background(self._accept, front, port, directions)
        return front.getsockname()[1]

    def _accept(self, front, port, directions):
        while True:
            near = front.accept()[0]
            self._sockets.append(near)
            self._sockets.append(far := socket.create_connection(("127.0.0.1", port)))
            for source, sink, direction in zip((near, far), (far, near), directions, strict=True):
                sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                pieces = queue.Queue(2)
                _in_background(self._receive, source, pieces, direction)
                _in_background(self._deliver, pieces, sink, direction)

    def _redirect_call_back(self, request):
        return re.sub(rb"&port=(\d+)", lambda port: b"&port=%d" % self._listen(int(port[1]), "inbound", "outbound"), request, count=1)

    def _receive(self, source, pieces, direction):
        with contextlib.suppress(OSError):
            while data := source.recv(PIECE):
                if data.startswith(b"GET /peerbench/session"):
                    data = self._redirect_call_back(data)
                with self._lock:
                    rate = self._rate(self._carried[direction])
                    self._carried[direction] += len(data)
                    due = self._busy_until[direction] = max(self._busy_until[direction], time.monotonic() - self._bucket / rate) + len(data) / rate
                pieces.put((due, data))
        pieces.put((0, b""))

    def _deliver(self, pieces, sink, direction):
        while (piece := pieces.get())[1]:
            due, data = piece
            if (delay := due - time.monotonic()) > 0:
                time.sleep(delay)
            payload = data.partition(b"\r\n\r\n")[2] if data.startswith(b"POST /raft ") else data
            self._deliveries[direction].append((time.time(), len(payload)))
            sink.sendall(data)
        sink.shutdown(socket.SHUT_RDWR)


def _in_background(function, *arguments):
    def run():
        with contextlib.suppress(OSError):  # The test has closed the sockets.
            function(*arguments)
    threading.Thread(target=run, daemon=True).start()
