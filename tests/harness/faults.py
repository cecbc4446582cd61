"""Disk and network faults. Except for the file helpers, they need a test that is marked `isolated`."""
import errno
import json
import os
import subprocess
import sys
from pathlib import Path

from .namespaces import configure, require
from .programs import Unavailable


def overwrite(path, offset, data):
    with open(path, "r+b", buffering=0) as file:
        os.pwrite(file.fileno(), data, offset)


def flip_bit(path, offset, mask=1):
    with open(path, "r+b", buffering=0) as file:
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, offset)[0] ^ mask]), offset)


def bind_mount(lab, source, target):
    """Shows `source` in place of `target`, such as a test's own /etc/hosts."""
    configure(["mount", "--bind", source, target], "can't mount in a namespace")
    lab.defer(configure, ["umount", "--lazy", target])


class SmallDisk:
    """A tmpfs of a fixed size, mounted at `path`."""

    def __init__(self, lab, path, megabytes):
        self.path = Path(path)
        self.path.mkdir(parents=True, exist_ok=True)
        configure(["mount", "-t", "tmpfs", "-o", f"size={megabytes}m,mode=700", "none", path], "can't mount in a namespace")
        lab.defer(configure, ["umount", "--lazy", path])

    def fill(self, leave=0):
        """Takes all free space except `leave` bytes, as another program would."""
        with open(self.path / "filler", "ab", buffering=0) as filler:
            try:
                while True:
                    filler.write(bytes(1 << 20))
            except OSError as error:
                assert error.errno == errno.ENOSPC, error
            filler.truncate(max(0, filler.tell() - leave))

    def free(self):
        (self.path / "filler").unlink()


class FaultyDisk:
    """A FUSE file system, mounted at `path`, whose syncs can be slow or fail and whose reads can fail."""

    def __init__(self, lab, path):
        require()
        self.path, self.backing = Path(path), lab.unique_path("backing")
        for directory in self.path, self.backing:
            directory.mkdir(0o700, exist_ok=True)
        script = Path(__file__).with_name("fuse_disk.py")
        self._server = lab.spawn(sys.executable, script, self.backing, self.path, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        if not self._server.child.stdout.readline():
            raise Unavailable(f"no FUSE here: {self._server.last_line}")
        lab.defer(configure, ["umount", "--lazy", self.path])

    def slow_syncs(self, seconds, suffix=""):
        """Delays each sync of a file whose name ends with `suffix`. Each fault replaces the previous one."""
        self._set(delay=seconds, suffix=suffix)

    def hang_syncs(self, suffix=""):
        self.slow_syncs(1e6, suffix)

    def fail_syncs(self, suffix=""):
        self._set(fail_syncs=True, suffix=suffix)

    def fail_reads(self, offset, suffix=""):
        """Returns EIO for reads that include `offset`. Pages that are already cached are not affected until the file is reopened."""
        self._set(bad_offset=offset, suffix=suffix)

    def heal(self):
        self._set()

    def _set(self, **faults):
        self._server.child.stdin.write(json.dumps(faults).encode() + b"\n")
        assert self._server.child.stdout.readline(), self._server.log


class Network:
    """Gives each member its own network namespace and address on one bridge. The test itself reaches all members."""

    def __init__(self, lab, members):
        configure("mount -t tmpfs none /run", "can't mount in a namespace")
        lab.defer(configure, "umount --lazy /run")
        configure("ip link add br0 type bridge", "the kernel has no bridge")
        lab.defer(configure, "ip link del br0")
        configure("ip addr add 10.99.0.254/24 dev br0")
        configure("ip link set br0 up")
        self._members, self._cuts = list(members), set()
        for number, member in enumerate(self._members, 1):
            member.host, member.wrapper = f"10.99.0.{number}", ["nsenter", f"--net=/run/netns/{member.name}"]
            configure(f"ip netns add {member.name}")
            configure(f"ip link add v{number} type veth peer name eth0 netns {member.name}", "no veth pairs here")
            lab.defer(configure, f"ip link del v{number}")
            configure(f"ip link set v{number} master br0 up")
            for command in f"addr add {member.host}/24 dev eth0", "link set eth0 up", "link set lo up":
                configure(f"ip -n {member.name} {command}")

    def cut(self, sender, receiver):
        """Drops every packet from `sender` to `receiver`, including TCP acknowledgements. The other direction is not affected."""
        configure(f"ip -n {sender.name} route add blackhole {receiver.host}/32")
        self._cuts.add((sender, receiver))

    def isolate(self, member):
        for other in self._members:
            if other is not member:
                self.cut(member, other)
                self.cut(other, member)

    def heal(self):
        while self._cuts:
            sender, receiver = self._cuts.pop()
            configure(f"ip -n {sender.name} route del blackhole {receiver.host}/32")
