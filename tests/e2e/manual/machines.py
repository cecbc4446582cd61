"""The machines of the manual's example cluster, on which tests run the manual's blocks unchanged.

Each machine has its own network, processes, /etc, /var/lib and /usr/share. The scripts in stand_ins/ replace systemd.
"""
import os
import re
import shlex
import shutil
import subprocess
from pathlib import Path

from e2e.manual.pages import block
from harness import namespaces
from harness.commands import run
from harness.polling import wait_for
from harness.programs import BIN, SOURCE, etcd_program

STAND_INS = Path(__file__).parent / "stand_ins"
PRIVATE = ["/etc", "/var/lib", "/usr/share"]
# IDs, numbers, sizes, durations, dates, booleans and the width of table rules differ from run to run.
VARIABLE = re.compile(r"\b(?:[0-9a-f]{7,}|true|false|\w{3} +\d+ \d\d:\S+)\b|\d+(?:\.\d+)?(?: ?(?:[nµm]?s|[kKM]i?B|B)\b)?|-{3,}")


def shapes(output):
    """Returns the lines of an output without their variable parts. Lists that come in any order are sorted."""
    lines = VARIABLE.sub("#", output.replace("https:", "http:")).splitlines()
    return {" ".join(sorted(re.split(r'[\s,"]+|(?<=CLUSTER)=', line.strip()))) for line in lines if line.strip()}


def compare(documented, output, lines):
    """Checks that the first `lines` lines of the documented output, or all of them, appear in the real output."""
    missing = shapes("\n".join((documented.output or "").splitlines()[:lines])) - shapes(output)
    assert not missing, f"{documented.page.name} shows this output for {documented.name}:\n{documented.output}\nbut it is:\n{output}"


class Machine:
    """The machine mNUMBER at 10.0.0.NUMBER. Commands run as root in `home`, after the shell code in `profile`."""

    def __init__(self, lab, number):
        self.name, self.ip, self.profile = f"m{number}", f"10.0.0.{number}", ""
        self.root = lab.unique_path(self.name)
        self.home = self.root / "root"
        self._create_files()
        mounts = "".join(f"mount --bind {self.root}{path} {path}; " for path in PRIVATE)
        self.init = lab.spawn("unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc",
                              "bash", "-ec", mounts + "echo booted; sleep infinity & wait")
        self.init.wait_for_log("booted")
        namespaces.configure(f"ip link add {self.name} up master switch type veth peer name eth0 netns {self.init.pid}")
        self.shell(f"ip link set lo up; ip address add {self.ip}/24 dev eth0; ip link set eth0 up")

    def _create_files(self):
        for directory in "root", "etc/default", "var/lib/truss", "var/lib/etcd", "var/lib/units", "usr/share/truss":
            (self.root / directory).mkdir(mode=0o700, parents=True)
        shutil.copy(SOURCE / "packaging/etcd-by-truss.conf", self.path("/usr/share/truss"))
        for path in "/etc/ld.so.cache", "/etc/ssl/openssl.cnf", "/etc/alternatives/awk":
            if os.path.exists(path):
                self.path(path).parent.mkdir(exist_ok=True)
                shutil.copy(path, self.path(path), follow_symlinks=False)
        # A user namespace maps only one user, so truss is another name for root.
        self.path("/etc/passwd").write_text("root:x:0:0::/:/bin/sh\ntruss:x:0:0::/:/bin/sh\n")
        self.path("/etc/hosts").write_text("127.0.0.1 localhost\n")

    def path(self, path):
        """Returns where the test finds a file of this machine. A relative path starts at `home`."""
        return self.root / path[1:] if path.startswith("/") else self.home / path

    def attempt(self, script):
        """Runs shell code, and returns its exit code and its combined output."""
        path = os.pathsep.join(map(str, [STAND_INS, BIN, etcd_program("etcdctl").parent, "/usr/sbin:/usr/bin:/sbin:/bin"]))
        done = run("nsenter", "--target", self.init.pid, "--net", "--mount", f"--pid=/proc/{self.init.pid}/ns/pid_for_children",
                   "bash", "-ec", f"exec 2>&1; cd {self.home}\n{self.profile}\n{script}", code=None,
                   env={"PATH": path, "NAME": self.name, "IP": self.ip, "GOMAXPROCS": "1"})
        return done.code, done.out + done.err

    def shell(self, script, code=0):
        actual, output = self.attempt(script)
        assert actual == code, f"{self.name}: exit code {actual} from:\n{script}\n{output}\n{self.attempt('journalctl -n 8')[1]}"
        return output

    def follow(self, *names, lines=None):
        """Runs blocks of the manual, compares their output with the manual's, and returns the last output."""
        for name in names:
            output = self.shell(block(name).text)
            compare(block(name), output, lines)
        return output

    def follow_on_terminal(self, name):
        """Runs a block whose documented output is that of a terminal with 80 columns."""
        compare(block(name), self.shell(f"NO_COLOR=1 script -qec {shlex.quote('stty cols 80; ' + block(name).text)} /dev/null"), None)

    def repeat(self, name, until=lambda output: True):
        """Runs a block until it succeeds, for the steps at which the manual says to wait or to repeat."""
        attempts = []

        def succeeds():
            attempts.append(self.attempt(block(name).text))
            return attempts[-1][0] == 0 and until(attempts[-1][1])
        try:
            wait_for(succeeds, f"the block {name} to succeed on {self.name}")
        except AssertionError as error:
            raise AssertionError(f"{error}\n{attempts[-1][1]}\n{self.attempt('journalctl -n 8')[1]}") from None
        compare(block(name), attempts[-1][1], None)
        return attempts[-1][1]

    def send(self, other, *paths):
        """Copies files to the same paths on another machine."""
        for path in paths:
            other.path(path).parent.mkdir(exist_ok=True)
            shutil.copy(self.path(path), other.path(path))

    def unpack_tarballs(self, release="3.4"):
        """Gives the machine its own /usr/local, with links to the programs of Truss and of an etcd release."""
        programs = [BIN / "member", BIN / "snapctl", etcd_program("etcd", release), etcd_program("etcdctl", release)]
        self.shell("mount -t tmpfs none /usr/local/bin; mount -t tmpfs none /usr/local/share; cp -r /usr/share/truss /usr/local/share\n"
                   f"ln -s {shlex.join(map(str, programs))} /usr/local/bin")
        self.profile += "PATH=/usr/local/bin:$PATH\n"

    def value(self, key):
        return self.shell(f"etcdctl get {key} --print-value-only").strip()


def machines(lab, *numbers):
    """Creates machines on a new network."""
    namespaces.configure("ip link add switch up type bridge", "no network namespaces here")
    for link in "switch", *(f"m{number}" for number in numbers):
        lab.defer(lambda link=link: subprocess.run(["ip", "link", "delete", link], capture_output=True))
    return [Machine(lab, number) for number in numbers]


def on_each(members, *names):
    for machine in members:
        machine.follow(*names)


def await_health(machine, count=3):
    machine.repeat("health", until=lambda output: output.count("is healthy") == count)


def start_cluster(members, *names):
    """Follows run-a-cluster.md, with further blocks between writing the settings and the first start."""
    on_each(members, "settings", *names, "cluster-restart")
    await_health(members[0])


def rolling(members, name="rolling-restart"):
    """Runs a block on one machine at a time, and waits for a healthy cluster in between."""
    for machine in members:
        machine.follow(name)
        await_health(machine)


def distinct_hashes(output):
    """Returns the hashes in the output of `etcdctl endpoint hashkv`."""
    return {line.split(", ")[1] for line in output.splitlines() if ", " in line}


def prepare_machine(model, machine):
    """Follows the first step for a new machine in membership.md."""
    shutil.copy(model.path("/etc/truss/member.conf"), machine.home)
    machine.follow("new-machine")


def distribute(ca, members):
    """Copies each member's certificate and the client certificate from the CA machine."""
    for machine in members:
        ca.send(machine, *(f"pki/{name}.{kind}" for name in (machine.name, "client") for kind in ("crt", "key")))


def create_certificates(ca, members):
    ca.follow("tls-ca", "tls-script", "certificates")
    distribute(ca, members)
    for machine in members:
        ca.send(machine, "pki/ca.crt")
