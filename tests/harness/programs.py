"""Finds the programs under test, and the releases of etcd that they are compared with."""
import atexit
import dataclasses
import fcntl
import functools
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
BIN = Path(os.environ.get("TRUSS_BIN", SOURCE / "build/release/bin")).resolve()
ORACLE = Path(os.environ.get("TRUSS_ORACLE", SOURCE / "build/oracle/root/usr/bin"))

# The scripts unpack etcd 3.4.23 from Debian. Go 1.27 or later builds these releases when a test first needs them.
ETCD_VERSIONS = {"3.5": "3.5.37", "3.6": "3.6.18", "3.7": "3.7.5"}


class Unavailable(Exception):
    """This machine lacks something that a test needs. The test is skipped, with this text as the reason."""


@dataclasses.dataclass(frozen=True)
class Kind:
    """A server implementation. For Truss, `release` is the compatibility level of a new cluster, or None for the default.

    For an artifact, which is Truss as `scripts/archive --as-etcd` packs it, `release` is the level that is built into the program.
    """

    name: str
    release: str | None = None

    def __str__(self):
        return f"{self.name}-{self.release}" if self.release else self.name

    @property
    def is_truss(self):
        return self.name in ("truss", "artifact")

    @property
    def program(self):
        if self.name == "artifact":
            return _stamped_member(self.release)
        return BIN / "member" if self.is_truss else etcd_program("etcd", self.release)


def truss(level):
    return Kind("truss", level)


def artifact(release):
    return Kind("artifact", release)


def etcd(release):
    return Kind("etcd", release)


TRUSS = truss(None)
ETCD = etcd("3.4")


def etcd_program(name, release="3.4"):
    """Returns the path of `etcd`, `etcdctl` or `etcdutl` of a release."""
    if release != "3.4":
        return go_tool(name, f"go.etcd.io/etcd/{'server' if name == 'etcd' else name}/v3", "v" + ETCD_VERSIONS[release])
    if not (ORACLE / name).exists():
        raise Unavailable(f"etcd 3.4 is not unpacked in {ORACLE}")
    return ORACLE / name


def build_newer_releases():
    for release in ETCD_VERSIONS:
        for name in "etcd", "etcdctl":
            etcd_program(name, release)


@functools.cache
def _stamped_member(release):
    """Returns a copy of `member` with a built-in level. The copy is next to BIN, so that it finds the same shared libraries."""
    directory = tempfile.mkdtemp(prefix="stamped-", dir=BIN.parent)
    atexit.register(shutil.rmtree, directory)
    subprocess.run([SOURCE / "packaging/stamp-level", release, BIN / "member", f"{directory}/etcd"], check=True)
    return Path(directory, "etcd")


def go_tool(name, package, version):
    """Builds a published Go program once, below build/oracle, and returns its path."""
    program = SOURCE / f"build/oracle/tools/{name}-{version}/{name}"
    module = [] if (program.parent / "go.mod").exists() else [["mod", "init", "tools"]]
    return _go_build(program, program.parent, [*module, ["get", f"{package}@{version}"], ["build", "-o", program, package]], cached=True)


def go_program(directory, name=None):
    """Builds a Go module of this repository, and returns the path of the program."""
    program = SOURCE / "build/oracle/tools" / (name or Path(directory).name)
    return _go_build(program, directory, [["list", "-deps", "."], ["build", "-o", program, "."]], cached=False)


def _go_build(program, directory, steps, cached):
    if cached and program.exists():
        return program
    if not shutil.which("go"):
        raise Unavailable(f"no Go to build {program.name} with")
    program.parent.mkdir(parents=True, exist_ok=True)
    with open(program.with_name(program.name + ".log"), "a") as log:
        fcntl.flock(log, fcntl.LOCK_EX)  # Another test may be building the same program.
        if cached and program.exists():
            return program
        env = os.environ | {"GOTOOLCHAIN": "local", "GOFLAGS": "-mod=mod"}
        for step in steps:
            if subprocess.run(["go", *step], cwd=directory, env=env, stdout=log, stderr=log).returncode != 0:
                assert cached or step[0] != "build", f"{program.name} does not compile; see {log.name}"
                raise Unavailable(f"{program.name} cannot be built: the Go module proxy is unreachable or Go is too old (see {log.name})")
    return program
