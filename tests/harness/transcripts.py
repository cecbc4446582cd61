"""Runs the same steps against etcd and against Truss, and makes each step a test that compares the two outputs."""
import contextlib
import dataclasses
import difflib
import functools
import json
import re
import shlex
import shutil
import signal
import string
import subprocess
import time
import traceback
from collections.abc import Callable
from http.client import HTTPConnection

import pytest

from . import ETCD, TIMEOUT, Lab, b64, etcd, etcd_program, etcdctl, run, truss, wait_for
from .commands import GO_ENV

# A stream cannot show that nothing more will arrive. After the expected output, a step waits this many seconds for more.
QUIET = 0.5

# A mask is a regular expression and its replacement. These masks hide what differs between two servers that behave the same.
MASKS = [
    (r'"ts":"?[0-9TZ:.+-]+"?', '"ts":<time>'),
    (r'(endpoint://client-|etcd-endpoints://0x)[0-9a-f-]+', r"\1<random>"),
    (r"LocalAddr: '127\.0\.0\.1:\d+'", "LocalAddr: <random>"),
    (r'(took = |took |"took":"?)[0-9.]+(ms|µs|s)|"took":"?[0-9.]+"?|"now","took":"[^"]*"', "<duration>"),
    (r'remaining\(\d+s\)|"TTL" : \d+$|"ttl":\d+(?=,"granted-ttl")', "<remaining TTL>"),
    (r'(?<=[ ,])[0-9.]+ [kM]?B(?=[ ,|]|$)|"size":"[0-9.]+ [kM]?B"', "<size>"),
    (r'"(dbSize|dbSizeInUse|totalSize|size|DBSize|DBSizeInUse)"(:| : )"?\d+"?', r'"\1":<size>'),
    (r"<size>, \d+%,", "<size>, <share in use>,"),
    (r'^\{".*', lambda line: re.sub(r'([,:]) (["{\[])', r"\1\2", line[0])),  # protojson inserts spaces that vary by build.
    (r"^\+[-+]+\+$|^\|.*", lambda line: re.sub(r"([- ])\1+", r"\1", line[0])),  # Column widths depend on the masked values.
]
# Debian's etcd is 3.4.23. Truss follows the last patch of 3.4, which orders error fields differently and returns 400 instead of 412.
PATCH_MASKS = [(r"3\.4\.(23|45)", "3.4.<patch>"), (r'("message":"(?:[^"\\]|\\.)*"),("code":\d+)', r"\2,\1")]
STATUS_MASKS = [(r"(^status|=>) 412 ", r"\1 400 ")]
HEADER_MASKS = [(r'"(cluster_id|member_id|raft_term|revision)":"\d+"', r'"\1":""'), (r', "', ',"')]


def mask(text, masks=PATCH_MASKS + MASKS):
    for pattern, replacement in masks:
        text = re.sub(pattern, replacement, text, flags=re.MULTILINE)
    return text


def assert_same(expected, actual):
    """Compares the lines that etcd produced with those that Truss produced."""
    difference = list(difflib.unified_diff(expected, actual, "etcd", "Truss", lineterm=""))
    if difference:
        pytest.fail("\n".join(line[:1000] for line in difference[:100]), pytrace=False)


@dataclasses.dataclass(frozen=True)
class Step:
    """`action` takes a Session and returns the output to compare. etcd's output must match `expect`, so that equal failures do not pass."""

    name: str
    action: Callable
    expect: str = ""
    newer_only: bool = False


class Session:
    """The server that the steps run against. `values` holds their variables, which a command refers to as $NAME."""

    def __init__(self, lab, release):
        self.lab, self.release, self.member = lab, release, lab.member(etcd(release), "--initial-cluster-token=compared", start=False)
        self.ctl_flags, self.ctl_release = [f"--endpoints={self.member.endpoint}"], "3.4"
        self.values, self.masks = {"DIR": lab.dir}, []

    def words(self, command):
        return [*self.ctl_flags, *shlex.split(string.Template(command).substitute(self.values))]

    def ctl(self, command, stdin=""):
        result = etcdctl(*self.words(command), stdin=stdin, code=None, release=self.ctl_release, env={"ETCDCTL_COMMAND_TIMEOUT": "60s"})
        return f"{result.out}-- stderr\n{result.err}-- exit {result.code}"


class Call:
    """An HTTP request with curl's default headers, whose response is read later, in parts or not at all."""

    def __init__(self, member, path, body=None, headers=None, method="POST"):
        body = json.dumps(body, default=b64) if isinstance(body, dict) else body
        form = {"Content-Type": "application/x-www-form-urlencoded", "Content-Length": len(body)} if body else {}
        self.connection = HTTPConnection(member.endpoint, timeout=TIMEOUT)
        self.connection.putrequest(method, path, skip_accept_encoding=True)
        for name, value in ({"Accept": "*/*"} | form | (headers or {})).items():
            self.connection.putheader(name, value)
        self.connection.endheaders(body and body.encode())
        self.socket = self.connection.sock

    @functools.cached_property
    def response(self):
        return self.connection.getresponse()

    def finish(self, endless=False):
        """Returns the body, the status and the content type. An endless stream is read until it is quiet."""
        with contextlib.closing(self.connection):
            try:
                body = self.response.readline() if endless else self.response.read()
            except TimeoutError:
                body = b"(the response did not end)"
            if endless and not self.response.isclosed():
                self.socket.settimeout(QUIET)
                with contextlib.suppress(TimeoutError):
                    while part := self.response.read1():
                        body += part
            return f"{body.decode()}\nstatus {self.response.status} {self.response.getheader('Content-Type', '')}"


def curl(*words, code=0):
    """Runs curl, for requests over HTTP/2, which Python's standard library does not implement."""
    return run("curl", "--silent", "--show-error", *words, code=code)


def ctl(command, stdin="", expect=""):
    """A step that runs etcdctl. In a list of steps, a plain string means the same."""
    return Step(command, lambda session: session.ctl(command, stdin), expect)


def request(path, body=None, headers=None, method="POST", endless=False, name=None):
    return Step(name or f"{method} {path} {body or ''}", lambda session: Call(session.member, path, body, headers, method).finish(endless))


def grant(variable, arguments):
    """A step that grants a lease. The lease's ID is stored in `variable`, and is masked in all output."""
    def action(session):
        output = session.ctl(f"lease grant {arguments}")
        if found := re.search(r"lease ([0-9a-f]{16})", output):
            session.values[variable] = found[1]
            session.masks.append((f"{found[1]}|{int(found[1], 16)}", f"<lease {variable}>"))
        return output
    return Step(f"lease grant {arguments}", action)


def watch(arguments, lines=None, stdin=""):
    """A step that stops `etcdctl watch` after it has printed `lines` lines. Without `lines`, the watch must end by itself."""
    def action(session):
        out = session.lab.unique_path("watch")
        with open(out, "wb") as file:
            words = etcd_program("etcdctl"), "--dial-timeout=20s", *session.words(f"watch {arguments}")
            watcher = session.lab.spawn(*words, env=GO_ENV, stdin=subprocess.PIPE, stdout=file, bufsize=0)
        with watcher.child.stdin as pipe:
            if stdin:
                pipe.write(stdin.encode())
            wait_for(lambda: not watcher.running or lines is not None and out.read_text().count("\n") >= lines, f"{lines} lines of the watch")
            time.sleep(QUIET * watcher.running)
            code = watcher.stop()
        return f"{out.read_text()}-- stderr\n{watcher.log}-- exit {code}"
    return Step(f"watch {arguments}", action)


def newer_only(*steps):
    """Omits steps for etcd 3.4.23, where it differs from the later patches and from Truss."""
    return [dataclasses.replace(step, newer_only=True) for step in _flatten(steps)]


def comparison(steps, releases=("3.4",), flags=(), masks=PATCH_MASKS + MASKS, prepare=None):
    """Returns a test function with one case for each step and release. The first case of a release runs all steps on both servers.

    `prepare` is called with the Session before any server starts. If it creates the data directory, each server gets a copy.
    """
    steps, outcomes = list(_flatten(steps)), {}
    cases = [pytest.param(release, step, id=f"{release}-{number:03}-" + re.sub(r"[^\w./=-]+", "_", step.name, flags=re.ASCII)[:60].strip("_"),
                          marks=[pytest.mark.long] * (release != "3.4"))
             for release in (getattr(each, "values", [each])[0] for each in releases)
             for number, step in enumerate(steps, 1) if release != "3.4" or not step.newer_only]

    @pytest.mark.parametrize(("release", "step"), cases)
    def test(release, step):
        if release not in outcomes:
            etcd_program("etcd", release)  # Skips the case if this release is not available.
            outcomes[release] = None
            outcomes[release] = _record_both(release, [case.values[1] for case in cases if case.values[0] == release], flags, masks, prepare)
        if not outcomes[release]:
            pytest.fail("not run, because a server failed in the first case", pytrace=False)
        expected, actual = (outputs.get(id(step), "not run, because an earlier step failed") for outputs in outcomes[release])
        for server, output in ("etcd", expected), ("Truss", actual):
            if output.startswith(("Traceback", "not run")):
                pytest.fail(f"{server}: {output}", pytrace=False)
        assert re.search(step.expect, expected, re.MULTILINE), f"etcd's output does not match {step.expect!r}:\n{expected[:2000]}"
        assert_same(expected.split("\n"), actual.split("\n"))
    return test


def _flatten(steps):
    for step in steps:
        yield from _flatten(step) if isinstance(step, list) else [ctl(step) if isinstance(step, str) else step]


def _record_both(release, steps, flags, masks, prepare):
    """The servers run one after the other on the same ports, so that their member and cluster IDs must be equal too."""
    with Lab() as lab:
        session = Session(lab, release)
        member, template, transcripts = session.member, session.member.data, []
        if prepare:
            prepare(session)
        for member.kind in etcd(release), truss(release):
            member.data, outputs = lab.unique_path("data"), {}
            if template.exists():
                shutil.copytree(template, member.data)
            member.start(*flags)
            for step in steps:
                try:
                    outputs[id(step)] = mask(str(step.action(session)), [*session.masks, *STATUS_MASKS * (member.kind == ETCD), *masks])
                except Exception:
                    outputs[id(step)] = f"{traceback.format_exc()}{member.log[-2000:]}"
                    break
            code = member.stop()
            assert not member.kind.is_truss or code in (0, -signal.SIGTERM), f"Truss exited with {code}:\n{member.log[-2000:]}"
            transcripts.append(outputs)
        return transcripts
