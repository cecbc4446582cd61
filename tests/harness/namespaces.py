"""Moves this process into mount and network namespaces of its own, where it may mount file systems and drop packets."""
import contextlib
import ctypes
import os
import shutil
import subprocess
from pathlib import Path

from .programs import Unavailable

CLONE_NEWNS, CLONE_NEWUSER, CLONE_NEWNET = 0x20000, 0x10000000, 0x40000000
OWN_NETWORK = "/proc/thread-self/ns/net"
_entered = False


def enter():
    """Enters new namespaces for the rest of this process's life. Only the loopback interface exists in them."""
    global _entered
    uid, gid = os.getuid(), os.getgid()
    if not shutil.which("ip") or ctypes.CDLL(None).unshare(CLONE_NEWNS | CLONE_NEWNET | (CLONE_NEWUSER if uid else 0)) != 0:
        raise Unavailable("no network namespaces here")
    if uid:
        for name, text in ("setgroups", "deny"), ("uid_map", f"0 {uid} 1"), ("gid_map", f"0 {gid} 1"):
            Path("/proc/self", name).write_text(text)
    _entered = True
    configure("mount --make-rprivate /", "no mount namespaces here")
    configure("ip link set lo up", "no network namespaces here")


@contextlib.contextmanager
def other_network(descriptor=None):
    """Runs the block in the network namespace of a file descriptor, or else in a new one, which lasts while an open file refers to it."""
    require()
    libc = ctypes.CDLL(None)
    with open(OWN_NETWORK) as own:
        if (libc.unshare(CLONE_NEWNET) if descriptor is None else libc.setns(descriptor, CLONE_NEWNET)) != 0:
            raise Unavailable("no network namespaces here")
        try:
            yield
        finally:
            if libc.setns(own.fileno(), CLONE_NEWNET) != 0:
                raise OSError("cannot return to the test's network namespace")


def configure(command, reason=None):
    """Runs a command that changes mounts or the network. If it fails and `reason` is given, the test is skipped for that reason."""
    require()
    done = subprocess.run(command.split() if isinstance(command, str) else [*map(str, command)], capture_output=True, text=True)
    if done.returncode != 0 and reason:
        raise Unavailable(f"{reason}: {done.stderr.strip()}")
    assert done.returncode == 0, f"{command}: {done.stderr}"


def require():
    """Protects the host: no fault is injected outside the namespaces that enter() made."""
    assert _entered, "this fault needs namespaces: mark the test with pytest.mark.isolated, or call namespaces.enter()"
