"""Runs a program to completion, in a controlled environment."""
import dataclasses
import json
import os
import shlex
import shutil
import subprocess

from .polling import TIMEOUT
from .programs import BIN, Unavailable, etcd_program

# No etcd, AWS or proxy setting of the user reaches a child process, and no child loads the system's CA certificates.
ENV = {name: value for name, value in os.environ.items() if name in ("PATH", "LD_LIBRARY_PATH", "TMPDIR") or name.endswith("SAN_OPTIONS")}
ENV.update(AWS_EC2_METADATA_DISABLED="true", HOME="/nonexistent", LANG="C.UTF-8", SSL_CERT_FILE="/dev/null", SSL_CERT_DIR="/dev/null")
# The tools suggest other names if the first snapctl or boltctl in PATH belongs to snapd or bolt.
ENV["PATH"] = f"{BIN}:{ENV.get('PATH', os.defpath)}"

# Go programs use a third less CPU on one thread.
GO_ENV = {"GOMAXPROCS": "1"}


def environment(changes=None):
    """Returns ENV with `changes` applied. A value of None removes the variable."""
    return {name: str(value) for name, value in (ENV | (changes or {})).items() if value is not None}


def need(program, env=None):
    """Skips the test if `program` is the name of a system program that this machine lacks. A missing path stays a failure."""
    name = os.fsdecode(program)
    if "/" not in name and not shutil.which(name, path=environment(env).get("PATH")):
        raise Unavailable(f"{name} is not installed")


@dataclasses.dataclass
class Result:
    """The exit code and the output of a program. Bytes that are not UTF-8 are kept as surrogate escapes."""

    code: int
    out: str
    err: str

    @property
    def output(self):
        return self.out + self.err

    @property
    def lines(self):
        return self.out.splitlines()

    @property
    def json(self):
        return json.loads(self.out)

    @property
    def json_lines(self):
        return [json.loads(line) for line in self.out.split("\n") if line]


def run(*command, stdin=b"", env=None, code=0, timeout=TIMEOUT, **options):
    """Runs a command and checks that it exits with `code`. With code=None any exit code is accepted. `options` go to subprocess."""
    command = [word if isinstance(word, bytes) else str(word) for word in command]
    stdin = stdin.encode(errors="surrogateescape") if isinstance(stdin, str) else stdin
    need(command[0], env)
    done = subprocess.run(command, input=stdin, capture_output=True, env=environment(env), timeout=timeout, **options)
    result = Result(done.returncode, *(output.decode(errors="surrogateescape") for output in (done.stdout, done.stderr)))
    assert code in (None, result.code), (
        f"{shlex.join(map(os.fsdecode, command))[:1000]} exited with {result.code}, not {code}:\n{result.out[-2000:]}{result.err[-2000:]}")
    return result


def etcdctl(*words, release="3.4", env=None, **options):
    defaults = GO_ENV | {"ETCDCTL_DIAL_TIMEOUT": None if any(str(word).startswith("--dial-timeout") for word in words) else "20s"}
    return run(etcd_program("etcdctl", release), *words, env=defaults | (env or {}), **options)


def walctl(*words, **options):
    return run(BIN / "walctl", *words, **options)


def snapctl(*words, **options):
    return run(BIN / "snapctl", *words, **options)


def boltctl(*words, **options):
    return run(BIN / "boltctl", *words, **options)


def peerbench(*words, **options):
    return run(BIN / "peerbench", *words, **options)
