"""Speaks HTTP/1 and WebSocket byte by byte to a port on 127.0.0.1, in ways that no library would."""
import contextlib
import socket

from harness import TIMEOUT

CHUNKED = {"Transfer-Encoding": "chunked"}
FORM = {"Content-Type": "application/x-www-form-urlencoded"}
UPGRADE = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "A" * 22 + "=="}


def connect(port, content=b""):
    link = socket.create_connection(("127.0.0.1", port), TIMEOUT)
    offer(link, content)
    return link


def offer(link, content):
    """Sends as much as the server accepts. A server may respond and close the connection before it has read everything."""
    with contextlib.suppress(ConnectionError):
        link.sendall(content)


def receive_until(link, marker):
    """Returns what arrives until it includes `marker`, or until the connection closes."""
    received = b""
    with contextlib.suppress(ConnectionError):
        while marker not in received and (more := link.recv(65536)):
            received += more
    return received


def head(path, headers, method="POST"):
    """Returns a request line and headers. A header whose value is None is left out."""
    lines = "".join(f"{name}: {value}\r\n" for name, value in ({"Host": "127.0.0.1"} | headers).items() if value is not None)
    return f"{method} {path} HTTP/1.1\r\n{lines}\r\n".encode()


def chunk(content):
    return b"%x\r\n%s\r\n" % (len(content), content)


def request(method, path, headers=(), body=None):
    if "Transfer-Encoding" in headers:
        return head(path, headers, method) + chunk(body) + chunk(b"")
    return head(path, dict(headers) | {"Content-Length": None if body is None else len(body)}, method) + (body or b"")


def status_of(port, content):
    with connect(port, content) as link:
        return int(receive_until(link, b"\r\n").split()[1])


def websocket(port, path, headers=()):
    link = connect(port, head(path, UPGRADE | dict(headers), "GET"))
    assert b" 101 " in receive_until(link, b"\r\n\r\n")
    return link


def websocket_message(content):
    """Returns a text message with a zero mask. It must have fewer than 126 bytes, or at least 65536."""
    length = bytes([128 | len(content)]) if len(content) < 126 else b"\xff" + len(content).to_bytes(8, "big")
    return b"\x81" + length + bytes(4) + content


class RawResponse:
    """Reads as much of the status line, the header lines and the body as arrives, and closes the connection."""

    def __init__(self, link, method="GET"):
        self.status, self.headers, self.body, self.complete = "", [], b"", False
        with link, link.makefile("rb") as self._file, contextlib.suppress(ConnectionError, ValueError):
            self._read(method)

    def _read(self, method):
        self.status = self._line()
        self.headers = list(iter(self._line, ""))
        headers = dict(line.lower().split(": ", 1) for line in self.headers if ": " in line)
        if method == "HEAD" or " 204 " in self.status:
            self.complete = True
        elif headers.get("transfer-encoding") == "chunked":
            while size := int(self._line(), 16):
                self.body += self._file.read(size)
                self._line()
            self.complete = True
        else:
            length = int(headers.get("content-length", -1))
            self.body = self._file.read(length)
            self.complete = length in (-1, len(self.body))

    def _line(self):
        return self._file.readline().decode(errors="replace").rstrip("\r\n")
