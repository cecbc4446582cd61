"""With the same flags, variables or config file, Truss and etcd both serve and answer calls alike, or both exit with the same line.

The intended differences are in allowed-differences. TRUSS_RELEASE selects an etcd release other than 3.4.
"""
import collections
import concurrent.futures
import contextlib
import json
import os
import re
import subprocess
from pathlib import Path

import pytest

from e2e.config import cases, flag_table
from e2e.config.servers import Server
from e2e.security.http2 import Http2, field, fields
from e2e.security.protobuf import number, part
from harness import SOURCE, TIMEOUT, Lab, etcd, etcdctl, truss

pytestmark = pytest.mark.isolated  # Some settings make a server fall back to the default ports.
RELEASE = os.environ.get("TRUSS_RELEASE", "3.4")
FLAGS = [flag for flag in flag_table.read(SOURCE) if RELEASE in flag.releases]
COMMON = [case for generate in (cases.numbers, cases.twins, cases.files) for case in generate(FLAGS, RELEASE)]
SHARED_FLAGS = [flag for flag in FLAGS if flag.name != "client-threads"]  # etcd ignores this name in a file or a variable.
RARE = [case for generate in (cases.spellings, cases.places, cases.at_random) for case in generate(SHARED_FLAGS, RELEASE)]
CASES = [pytest.param(case, id=case.name, marks=[pytest.mark.long] * (index % 3 > 0 or index >= len(COMMON)))
         for index, case in enumerate(COMMON + RARE)]

CALLS = [  # Each call has a method, a request, and the equivalent etcdctl arguments.
    *(("Put", part(1, b"a") + part(2, b"%d" % value), ["put", "a", value]) for value in range(3)),
    ("Range", part(1, b"a"), ["get", "a"]),
    ("Txn", b"".join(part(2, part(2, part(1, key) + part(2, b"1"))) for key in (b"b", b"c")), ["txn"]),
    ("Compact", number(1, 3) + number(2, 1), ["compact", 3, "--physical"]),
    ("Range", part(1, b"a"), ["get", "a"]),
]
OLD_LOGGER = re.compile(r"\d{4}-\d\d-\d\d [\d:.]+ ([A-Z]) \| \w+: (?:error verifying flags, )?(.*?)(?:\. See 'etcd --help'\.)?$")
STUCK = "runs and does not serve"

# `code` is None if the server is running. `line` is the reason for its exit, or the results of the calls.
Outcome = collections.namedtuple("Outcome", "serves code line")


def result_of(server, timeout, method, request, words):
    """Returns "ok" or an error text. Only a call that fails is repeated with etcdctl, which can decode the error."""
    with contextlib.suppress(OSError):
        link = Http2(server.port)
        link.link.settimeout(timeout)
        if link.call(fields("/etcdserverpb.KV/" + method) + field("te", "trailers"), request) and b"\x010" in link.trailers.get(link.stream, b""):
            return "ok"  # The trailer with the value 0 is grpc-status.
    try:
        done = etcdctl("--endpoints", server.url, f"--command-timeout={timeout}s", *words, stdin="\nput b 1\nput c 1\n\n\n\n",
                       code=None, timeout=2 * timeout)
    except subprocess.TimeoutExpired:
        return "hangs"
    found = re.search(r'desc = ([^"\n]*)', done.err) or re.search(r"Error: (.*)", done.err)
    return "ok" if done.code == 0 else found[1] if found else done.err.strip()[-100:]


def exit_reason(log):
    """Returns the one line that tells an operator why the server did not start."""
    found = ""
    for line in log.splitlines():
        if old := OLD_LOGGER.match(line):
            found = old[2] if old[1] in "EC" else found
        elif line.startswith('{"'):
            record = json.loads(line)
            if record.get("level") in ("fatal", "panic", "error") or record.get("msg") == "failed to verify flags":
                found = record.get("error") or record.get("msg")
        elif line.startswith("panic: "):
            return line
        elif line.strip() and not found and "[WARNING]" not in line and not line.startswith((" ", "\t")):
            found = line
    return found.removeprefix("member: ")


def outcome(kind, case, timeout):
    call_timeout = 3 if "calls" in allowed_differences(case) else 20  # With some of those settings, etcd never finishes a call.
    with Lab() as lab:
        server = Server(lab, kind, case)
        try:
            serves = server.serves(timeout)
        except AssertionError:
            return Outcome(False, None, STUCK)
        results = [f"{call[0]}: {result_of(server, call_timeout, *call)}" for call in CALLS if serves and server.process.running]
        if server.process.running:  # With some settings, etcd crashes just after it has started to serve.
            return Outcome(True, None, "; ".join(results))
        return Outcome(False, server.process.wait(), exit_reason(server.process.log.replace(str(server.dir), "DIRECTORY")))


def both_outcomes(case):
    real = outcome(etcd(RELEASE), case, 15)
    return real, outcome(truss(RELEASE), case, 15 if real.line == STUCK else TIMEOUT)


@pytest.fixture(scope="module")
def outcomes(request):
    """Runs the selected cases ahead of their tests, several at a time, because most of a server's start is waiting."""
    selected = [item.callspec.params["case"] for item in request.session.items if item.module is request.module]
    pool = concurrent.futures.ThreadPoolExecutor(3)
    yield {id(case): pool.submit(both_outcomes, case) for case in selected}
    pool.shutdown(cancel_futures=True)


def allowed_differences(case):
    rows = (line.split(" | ") for line in Path(__file__).with_name("allowed-differences").read_text().splitlines() if not line.startswith("#"))
    return {difference for name, releases, difference, _ in rows
            if (releases == "*" or RELEASE in releases.split(",")) and re.fullmatch(re.escape(name).replace(r"\*", ".*"), case.name)}


@pytest.mark.parametrize("case", CASES)
def test_same_outcome(outcomes, case):
    real, own = outcomes[id(case)].result()
    if real.line.startswith(("panic: ", "flag provided but not defined", STUCK)):
        assert own.code is None or own.code >= 0, "etcd gives nothing to compare with, but Truss must not crash"
    elif own != real:
        difference = [["line", "member serves"], ["etcd serves", "calls"]][real.serves][own.serves]
        assert difference in allowed_differences(case), f"TRUSS_SEED={cases.SEED}\netcd:  {real}\nTruss: {own}"
