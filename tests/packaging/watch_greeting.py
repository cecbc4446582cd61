"""watch_greeting.py PORT: watches the key `greeting` by WebSocket from the first revision, and prints up to its first event."""
import socket
import sys

REQUEST = b'{"create_request":{"key":"Z3JlZXRpbmc=","start_revision":1}}'

with socket.create_connection(("127.0.0.1", int(sys.argv[1])), timeout=60) as member:
    member.sendall(b"GET /v3/watch HTTP/1.1\r\nHost: 127.0.0.1\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                   b"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n")
    heard = member.recv(4096)
    member.sendall(bytes([0x81, 0x80 | len(REQUEST), 0, 0, 0, 0]) + REQUEST)  # one text frame, masked by zeros
    while b"}]" not in heard and (more := member.recv(4096)):
        heard += more
    print(heard)
