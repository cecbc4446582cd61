"""Runs one test process in namespaces of its own: `command()` builds the command line, and `main()` runs inside the namespaces.

The network has only the loopback interface, so fixed ports do not collide and no other host is reachable. This script is process 1 of the
PID namespace, so every server that a test leaves behind ends with it. The script ends when the test does, or when its standard input
is closed.
"""
import os
import socket
import subprocess
import sys
import threading
from pathlib import Path

# etcd's test framework expects the failpoint endpoint of member N on this port. The robustness tests start at most three members.
FAILPOINT_PORTS = [number * 10000 + 2381 for number in (1, 2, 3)]
NAME_FILES = {"hosts": "127.0.0.1 localhost\n", "resolv.conf": "nameserver 127.0.0.1\n"}


def command(program: list[str], failpoint_endpoint: bool = False) -> list[str]:
    """Returns the command line that runs `program` in new namespaces. The environment must name a private directory in TMPDIR."""
    unshare = ["unshare", "--net", "--mount", "--pid", "--kill-child", "--mount-proc", *(["--map-root-user"] if os.getuid() else [])]
    return [*unshare, sys.executable, "-IS", __file__, "endpoint" if failpoint_endpoint else "plain", *program]


def keep_name_lookups_local() -> None:
    for name, text in NAME_FILES.items():
        replacement = Path(os.environ["TMPDIR"], name)
        replacement.write_text(text)
        if Path("/etc", name).exists():
            subprocess.run(["mount", "--bind", replacement, Path("/etc", name)], check=True)


def serve_no_failpoints(listener: socket.socket) -> None:
    """Answers a request for the list of failpoints with an empty list, and rejects a request to set one."""
    while True:
        with listener.accept()[0] as connection:
            status = b"200 OK" if connection.recv(65536).startswith(b"GET / ") else b"404 Not Found"
            connection.sendall(b"HTTP/1.1 %s\r\nContent-Length: 0\r\nConnection: close\r\n\r\n" % status)


def exit_when_input_ends() -> None:
    os.read(0, 1)
    os._exit(1)


def main(mode: str, *program: str) -> int:
    assert os.getpid() == 1, "this script changes mounts and the network, so it runs only in the namespaces that command() makes"
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    keep_name_lookups_local()
    for port in FAILPOINT_PORTS if mode == "endpoint" else []:
        threading.Thread(target=serve_no_failpoints, args=[socket.create_server(("127.0.0.1", port))], daemon=True).start()
    threading.Thread(target=exit_when_input_ends, daemon=True).start()
    test = subprocess.Popen(program, stdin=subprocess.DEVNULL)
    while True:  # Process 1 also collects the exit status of orphaned processes.
        pid, status = os.wait()
        if pid == test.pid:
            return 0 if status == 0 else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
