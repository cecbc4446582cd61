"""Helpers for the tests that show that an unauthenticated client can change no data, see no secret and cause little work."""
import contextlib
import os

import pytest

from harness import TRUSS, etcd, run, truss
from harness.certificates import NEW_KEY

MIB = 1 << 20

# The allocators and the speed of sanitizer builds say nothing about what a request costs. Those builds deselect the tests with this marker.
NOT_SANITIZED = [pytest.mark.long] if os.environ.get("TRUSS_SANITIZE") else []


def member_with_metrics(lab, *flags):
    """Returns a member and the URL of its separate metrics listener."""
    url = f"http://127.0.0.1:{lab.port()}"
    return lab.member(TRUSS, f"--listen-metrics-urls={url}", *flags), url


def twins(lab, release):
    """Returns an etcd and a Truss server that advertise the same unused URL, and therefore have the same member and cluster IDs."""
    url = f"http://127.0.0.1:{lab.port()}"
    flags = f"--initial-advertise-peer-urls={url}", f"--initial-cluster=s1={url}", f"--advertise-client-urls={url}"
    return lab.member(etcd(release), *flags), lab.member(truss(release), *flags)


def peer_headers(member):
    cluster = member.peer_http("/members").headers["X-Etcd-Cluster-Id"]
    return {"X-Etcd-Cluster-Id": cluster, "X-Server-Version": "3.6.0", "X-Min-Cluster-Version": "3.0.0", "X-Server-From": "7"}


@contextlib.contextmanager
def grows_less_than(member, limit):
    before = member.memory()
    yield
    assert member.http("/health").status == 200
    assert member.memory() - before < limit


def cpu_cost(member, work, *arguments):
    """Returns the CPU time that a function makes the member use. Tests compare it only with another such cost."""
    before = member.cpu_seconds()
    work(*arguments)
    return member.cpu_seconds() - before


def certificate(lab, name, subject, issuer=None):
    """Creates a certificate that has any subject and may sign others."""
    made, signer = lab.certificates[name], ["-CA", issuer.cert, "-CAkey", issuer.key] if issuer else []
    run("openssl", "req", "-x509", *NEW_KEY, "-subj", subject, "-keyout", made.key, "-out", made.cert, *signer)
    return made
