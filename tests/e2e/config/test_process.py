"""The member treats signals, closed standard descriptors and a small stack limit as etcd does."""
import os
import signal

import pytest

from e2e.security import http2
from harness import ETCD, TRUSS

IGNORED = [signal.SIGUSR1, signal.SIGUSR2, signal.SIGALRM, signal.SIGVTALRM, signal.SIGPROF, signal.SIGIO, signal.SIGPWR, signal.SIGXCPU,
           signal.SIGRTMIN + 1, signal.SIGRTMAX]


@pytest.mark.parametrize("kind", [ETCD, TRUSS], ids=str)
def test_unused_signals_are_ignored(lab, kind):
    member = lab.member(kind)
    for number in IGNORED:
        member.send(number)
        member.put("signal", str(int(number)))
    assert member.stop() == -signal.SIGTERM


def test_no_file_takes_the_place_of_a_closed_standard_descriptor(lab):
    log = lab.dir / "log"
    member = lab.member(TRUSS, start=False)
    member.launch(f"--log-outputs={log}", preexec_fn=lambda: os.closerange(0, 3)).wait_serving()
    assert [os.readlink(f"/proc/{member.pid}/fd/{number}") for number in range(3)] == ["/dev/null"] * 3


def nested(number, content):
    """Encodes a protobuf field of 16 KiB at most. Its length always takes two bytes."""
    return bytes([number << 3 | 2, len(content) & 127 | 128, len(content) >> 7]) + content


def test_a_small_stack_limit_does_not_crash_a_member_that_applies_a_deep_transaction(lab):
    kib = 2048 if os.environ.get("TRUSS_SANITIZE") else 256  # A sanitizer enlarges the frames, and the main thread keeps this limit.
    member = lab.member(TRUSS, "--max-txn-ops=2000", wrapper=["prlimit", f"--stack={kib << 10}"])
    transaction = nested(2, nested(2, nested(1, b"deep") + nested(2, b"value")))
    for _ in range(490):
        transaction = nested(2, nested(4, transaction))
    assert http2.Http2(member.client_port).call(http2.fields("/etcdserverpb.KV/Txn"), transaction)
    assert member.get("deep") == "value"
    member.kill()
    assert member.start().get("deep") == "value"
