"""Starts etcd or member with given settings and says what became of it."""
import json
import os
import random
import re
import shutil
import socket
import subprocess
import tempfile
import time
import urllib.request
from dataclasses import dataclass, field


@dataclass
class Case:
    """One configuration. `{client}`, `{peer}` and `{dir}` in any text stand for URLs and a folder of its own."""
    name: str
    flags: list = field(default_factory=list)
    variables: dict = field(default_factory=dict)
    config: str | None = None  # text of a config file, which then replaces the usual flags
    usual: bool = True  # with the flags that choose name, ports and folder


@dataclass
class Outcome:
    serves: bool
    code: int  # exit code of a refusal
    line: str  # its reason, or how the calls went
    log: str


def free_ports():
    """Two neighbours below the ephemeral range, above those of the shell scripts."""
    while True:
        port = 21000 + random.randrange(5500) * 2
        try:
            for p in (port, port + 1):
                with socket.socket() as s:
                    s.bind(("127.0.0.1", p))
            return port, port + 1
        except OSError:
            continue


def usual_flags(values):
    return ["--name=s1", "--data-dir={dir}/data".format(**values),
            "--listen-client-urls={client}".format(**values), "--advertise-client-urls={client}".format(**values),
            "--listen-peer-urls={peer}".format(**values), "--initial-advertise-peer-urls={peer}".format(**values),
            "--initial-cluster=s1={peer}".format(**values)]


# The old logger of 3.4.
CAPNSLOG = re.compile(r"\d{4}-\d\d-\d\d [\d:.]+ ([A-Z]) \| \w+: (?:error verifying flags, )?(.*?)(?:\. See 'etcd --help'\.)?$")


def reason_of(text):
    """The one line that tells an operator why it didn't start."""
    found = ""
    for line in text.splitlines():
        if old := CAPNSLOG.match(line):
            found = old[2] if old[1] in "EC" else found
            continue
        try:
            record = json.loads(line)
        except ValueError:
            record = None
        if isinstance(record, dict):
            if record.get("level") in ("fatal", "panic", "error") or record.get("msg") == "failed to verify flags":
                found = record.get("error") or record.get("msg")
        elif line.startswith("panic: "):
            return line
        elif line.strip() and not found and "[WARNING]" not in line and not line.startswith((" ", "\t")):
            found = line
    return found.removeprefix("member: ")


def fill(text, values):
    for key, value in values.items():
        text = text.replace("{" + key + "}", value)
    return text


class Server:
    """One run in a folder of its own, gone when the block ends."""

    def __init__(self, program, case, extra=()):
        client, peer = free_ports()
        self.dir = tempfile.mkdtemp(prefix="settings-")
        self.values = {"client": f"http://127.0.0.1:{client}", "peer": f"http://127.0.0.1:{peer}", "dir": self.dir,
                       "client_port": str(client), "peer_port": str(peer)}
        self.endpoint = f"127.0.0.1:{client}"
        words = [program]
        if case.config is not None:
            path = os.path.join(self.dir, "etcd.yml")
            with open(path, "wb") as f:
                f.write(fill(case.config, self.values).encode("utf-8", "surrogateescape"))
            words += ["--config-file", path]
        else:
            words += list(extra) + (usual_flags(self.values) if case.usual else [])
        words += [fill(w, self.values) for w in case.flags]
        env = {k: v for k, v in os.environ.items() if not k.startswith("ETCD")}
        env |= {k: fill(v, self.values) for k, v in case.variables.items()}
        if case.config is not None and extra:
            env["ETCD_COMPAT"] = ""  # a config file has it inside
        self.out = open(os.path.join(self.dir, "out"), "w+b")
        self.process = subprocess.Popen(words, env=env, cwd=self.dir, stdin=subprocess.DEVNULL, stdout=self.out,
                                        stderr=subprocess.STDOUT)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        self.out.close()
        shutil.rmtree(self.dir, ignore_errors=True)

    def text(self):
        with open(self.out.name, errors="replace") as f:
            return f.read()

    def healthy(self):
        try:
            with urllib.request.urlopen(self.values["client"] + "/health", timeout=2) as answer:
                return b'"true"' in answer.read()
        except (OSError, ValueError):
            return False

    def wait(self, seconds):
        """True when it serves, False when it has ended or never will."""
        until = time.monotonic() + seconds
        while time.monotonic() < until:
            if self.process.poll() is not None:
                return False
            if self.healthy():
                return True
            time.sleep(0.05)
        return False


def run(program, case, calls, extra=(), patience=15):
    """`calls(server)` is what is asked of one that serves; its answer is compared."""
    with Server(program, case, extra) as server:
        if server.wait(patience):
            line = calls(server)
            return Outcome(True, 0, line, server.text())
        code = server.process.poll()
        text = server.text().replace(server.dir, "FOLDER")
        if code is None:
            return Outcome(False, -1, "runs and doesn't serve", text)
        return Outcome(False, code, reason_of(text), text)
