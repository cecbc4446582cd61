"""Disk and network faults. Except for the file helpers, they need a test that is marked `isolated`."""
import errno
import json
import os
import shutil
import subprocess
import sys
import tempfile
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
    """A file system of a fixed size, mounted at `path`. Any other than tmpfs needs a loop device, and therefore root."""

    def __init__(self, lab, path, megabytes, file_system="tmpfs", mount_options="", mkfs_options=""):
        self.path = Path(path)
        self.path.mkdir(parents=True, exist_ok=True)
        if file_system == "tmpfs":
            source, options = "none", f"size={megabytes}m,mode=700"
        else:
            source, options = _make_image(lab, megabytes, file_system, mkfs_options), "loop"
        configure(["mount", "-t", file_system, "-o", f"{options},{mount_options}", source, path], "can't mount in a namespace")
        lab.defer(configure, ["umount", "--lazy", path])

    def fill(self, leave=0):
        """Takes all free space except `leave` bytes, as another program would."""
        with open(self.path / "filler", "ab", buffering=0) as filler:
            for block in bytes(1 << 20), bytes(1024):
                try:
                    while True:
                        filler.write(block)
                except OSError as error:
                    assert error.errno == errno.ENOSPC, error
            if leave:
                filler.truncate(max(0, filler.tell() - leave))

    def free(self):
        (self.path / "filler").unlink()

    def fill_inodes(self):
        """Creates empty files until no inode is left, and returns their paths."""
        files = []
        try:
            while True:
                descriptor, name = tempfile.mkstemp(dir=self.path)
                os.close(descriptor)
                files.append(Path(name))
        except OSError as error:
            assert error.errno == errno.ENOSPC, error
        return files


def _make_image(lab, megabytes, file_system, options):
    if not shutil.which(f"mkfs.{file_system}"):
        raise Unavailable(f"can't mount in a namespace: mkfs.{file_system} is not installed")
    image = lab.unique_path(file_system, ".image")
    with open(image, "wb") as file:
        file.truncate(max(megabytes, 300 if file_system == "xfs" else 0) << 20)  # XFS needs at least 300 MiB.
    configure([f"mkfs.{file_system}", "-q", *options.split(), image])
    return image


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
