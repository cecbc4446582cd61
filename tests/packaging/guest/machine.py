"""An emulated amd64 machine without a network device. The host reaches it only through serial ports."""
import json
import os
import shlex
import shutil
import socket
import time
from pathlib import Path

from deploy.artifacts import ARCH, TRUSS_VERSION
from e2e.manual.pages import block
from harness import SOURCE, Result, Unavailable, run, wait_for

HERE = Path(__file__).parent
SYSTEM = SOURCE / "build/oracle/guest"
TIMEOUT = 900  # Emulation on a busy machine can be a hundred times slower than the hardware.
KERNEL_ARGUMENTS = ("console=ttyS0 quiet mitigations=off apparmor=0 selinux=0 audit=0 norandmaps init_on_alloc=0 cryptomgr.notests no_timer_check "
                    f"systemd.default_timeout_start_sec={TIMEOUT}")


def built(name):
    path = SOURCE / "build" / name
    assert path.exists(), f"{path} is missing; run scripts/soak guest"
    return path


def package(name):
    return built(f"static-amd64/packages/truss-{name}_{TRUSS_VERSION}_amd64.deb")


def build_system():
    if ARCH != "amd64" or os.getuid() != 0 or not all(map(shutil.which, ("qemu-system-x86_64", "mmdebstrap"))):
        raise Unavailable("the guest needs root on amd64, QEMU and mmdebstrap")
    run(HERE / "build-system", SYSTEM, env=dict(os.environ), timeout=3600)


def drive(name, options, sector=512):
    """Returns QEMU's arguments for one more disk."""
    return ["-drive", f"id={name},if=none,format=raw,{options}",
            "-device", f"virtio-blk-pci,drive={name},logical_block_size={sector},physical_block_size={sector}"]


class Guest:
    """A machine that has `files` in /media. Changes to its root disk last until it is killed.

    `profile` runs before each command. `data_port` is a Unix socket that leads to the guest's /dev/vport*p2.
    """

    def __init__(self, lab, files, *, megabytes, systemd=False):
        build_system()
        self.lab, self.megabytes, self.systemd, self.profile = lab, megabytes, systemd, ""
        self.dir = lab.unique_path("guest")
        self.data_port = self.dir / "data"
        (self.dir / "media").mkdir(parents=True)
        for file in HERE / "init", *files:
            shutil.copy(file, self.dir / "media")
        run("mke2fs", "-q", "-t", "ext4", "-O", "^has_journal", "-d", self.dir / "media", self.dir / "media.img", "1G")

    def boot(self, *devices):
        self._launch(*devices)
        assert self._receive() == "ready"
        return self

    def reboot(self):
        self._commands.sendall(b"systemctl reboot; sleep infinity\0")
        while self._receive() != "ready":
            pass

    def suspend(self):
        """Saves the machine's memory, and kills it. resume() returns to this moment any number of times, much faster than a boot."""
        self.shell("mount -o remount,ro /")
        self.monitor("stop")
        self.monitor("migrate", uri=f"exec:cat >{shlex.quote(str(self.dir / 'memory'))}")
        wait_for(lambda: self.monitor("query-migrate")["status"] == "completed", "QEMU to save the memory", TIMEOUT)
        self.monitor("quit")
        self.qemu.wait()

    def resume(self, *devices):
        self._launch(*devices, "-incoming", f"exec:cat {shlex.quote(str(self.dir / 'memory'))}")
        wait_for(lambda: self.monitor("query-status")["status"] == "paused", "QEMU to load the memory", TIMEOUT)
        self.monitor("cont")
        self.shell(f"date -s @{time.time()}")

    def attempt(self, command):
        """Runs commands with `bash -e`, and returns the Result. Standard error is part of `out`."""
        self._commands.sendall(f"{self.profile}\n{command}\0".encode())
        out = self._receive()
        return Result(int(self._receive()), out, "")

    def shell(self, command):
        result = self.attempt(command)
        assert result.code == 0, f"{command}\nexited with {result.code}:\n{result.out[-4000:]}"
        return result.out

    def repeat(self, command, until=lambda output: True):
        """Runs a command until it succeeds with an output that `until` accepts. The pause leaves the guest's only CPU to other work."""
        deadline = time.monotonic() + TIMEOUT
        while (result := self.attempt(command)).code != 0 or not until(result.out):
            assert time.monotonic() < deadline, f"{command}\ntimed out; its last exit code was {result.code}:\n{result.out[-4000:]}"
            time.sleep(4)
        return result.out

    def follow(self, *names):
        """Runs blocks of the manual."""
        return "\n".join(self.shell(block(name).text) for name in names)

    def write(self, path, text):
        self.shell(f"mkdir -p {Path(path).parent}; printf %s {shlex.quote(text)} >{path}")

    def monitor(self, command, **arguments):
        self._monitor.write(json.dumps({"execute": command, "arguments": arguments}).encode())
        self._monitor.flush()
        while "return" not in (reply := json.loads(self._monitor.readline())):
            assert "error" not in reply, reply
        return reply["return"]

    def _launch(self, *devices):
        (self._commands, commands), (monitor, qmp) = socket.socketpair(), socket.socketpair()
        self._commands.settimeout(TIMEOUT)
        monitor.settimeout(TIMEOUT)
        self._monitor, self._received = monitor.makefile("rwb"), b""
        with commands, qmp, monitor:
            self.qemu = self.lab.spawn(
                "qemu-system-x86_64", "-accel", "tcg,tb-size=512", "-cpu", "Westmere", "-m", self.megabytes,
                "-nodefaults", "-nic", "none", "-display", "none", "-serial", "stdio",
                "-kernel", SYSTEM / "vmlinuz", "-initrd", SYSTEM / "initrd", "-append", KERNEL_ARGUMENTS + " -- systemd" * self.systemd,
                "-chardev", f"socket,id=qmp,fd={qmp.fileno()}", "-mon", "qmp,mode=control",
                "-device", "virtio-rng-pci", "-device", "virtio-serial-pci,max_ports=3",
                "-chardev", f"socket,id=commands,fd={commands.fileno()}", "-device", "virtserialport,chardev=commands,nr=1",
                "-chardev", f"socket,id=data,path={self.data_port},server=on,wait=off", "-device", "virtserialport,chardev=data,nr=2",
                *drive("root", f"file={SYSTEM}/root.img,snapshot=on"), *drive("media", f"file={self.dir}/media.img,readonly=on"), *devices,
                pass_fds=[commands.fileno(), qmp.fileno()], env={"TMPDIR": self.dir})
        self.monitor("qmp_capabilities")

    def _receive(self):
        while b"\0" not in self._received:
            data = self._commands.recv(1 << 16)
            assert data, f"QEMU has exited:\n{self.qemu.log[-2000:]}"
            self._received += data
        text, _, self._received = self._received.partition(b"\0")
        return text.decode(errors="replace")
