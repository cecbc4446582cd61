"""A TCP relay that puts a member behind a slow link."""
import contextlib
import socket
import threading
import time


class SlowLink:
    """Takes over the peer URL of a member that has not started, and delays what the member sends through it by `seconds`."""

    def __init__(self, lab, member):
        self.seconds, self._target = 0, (member.host, lab.port())
        member.flags.append(f"--listen-peer-urls=http://{member.host}:{self._target[1]}")
        self._listener = socket.create_server((member.host, member.peer_port))
        lab.defer(self._listener.close)
        lab.defer(self._listener.shutdown, socket.SHUT_RDWR)
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=(self._listener.accept()[0],), daemon=True).start()

    def _serve(self, peer):
        with contextlib.suppress(OSError), peer, socket.create_connection(self._target) as member:
            threading.Thread(target=self._copy, args=(peer, member, False), daemon=True).start()
            self._copy(member, peer, True)

    def _copy(self, source, sink, delayed):
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while piece := source.recv(1 << 20):
                time.sleep(self.seconds * delayed)
                sink.sendall(piece)
            sink.shutdown(socket.SHUT_RDWR)
