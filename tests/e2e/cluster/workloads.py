"""Workloads and checks that the cluster tests share. The C++ programs are built from tests/linearizability."""
import os
import random
import re
import shutil
import tempfile
from pathlib import Path

from harness import BIN, Transient, run
from harness.member import CLIENT_THREADS

SEED = int(os.environ.get("TRUSS_SEED", random.randrange(1 << 15)))
LONG_ROUNDS = int(os.environ.get("TRUSS_ROUNDS", 120))
# A quorum may be without a leader for this many election timeouts. Three are enough on an idle machine.
LEADERLESS_TIMEOUTS = int(os.environ.get("TRUSS_TIMEOUTS", 30))
_seeds = random.Random(SEED)


def _endpoints(cluster):
    return cluster.endpoints.replace("http://", "")  # The programs accept a scheme only for TLS.


def _tls_env(tls):
    return tls and {"ETCDCTL_CACERT": tls.ca.cert, "ETCDCTL_CERT": tls.certificate.cert, "ETCDCTL_KEY": tls.certificate.key}


def mix(cluster, operations):
    """Sends operations of all kinds through all running members, and checks that none fails."""
    print(f"TRUSS_SEED={SEED}")
    # Until the leader has connected to it, an etcd follower queues 64 messages and drops the rest. Each client causes two.
    run(BIN / "truss_cluster_mix", "--endpoints", _endpoints(cluster), "--operations", operations, "--clients", 24,
        "--seed", _seeds.randrange(1 << 15), env=_tls_env(cluster[0].client_tls), timeout=600)


class Load:
    """Clients in the background that record every response."""

    def __init__(self, cluster, tls=None):
        self._history = cluster.lab.unique_path("history")
        command = [BIN / "truss_cluster_load", "--endpoints", _endpoints(cluster), "--out", self._history]
        self._process = cluster.lab.spawn(*command, env=_tls_env(tls))

    def assert_linearizable(self):
        """Stops the clients, and checks that no acknowledged write was lost and that every read was correct."""
        assert self._process.stop() == 0, f"{self._process.log}\nThe history is kept in {_keep(self._history)}."


def run_with_servers(lab, program, *arguments):
    """Runs a C++ program that starts servers itself. If it fails, their data and logs are kept."""
    directory = lab.unique_path(program, in_memory=program != "truss_kill9")
    result = run(BIN / program, "--dir", directory, "--seed", SEED, *arguments, env={"TRUSS_CLIENT_THREADS": CLIENT_THREADS}, code=None, timeout=None)
    print(f"TRUSS_SEED={SEED}\n{result.output}")
    assert result.code == 0, f"{result.output[-2000:]}\nThe data and the logs are kept in {_keep(directory)}."


def _keep(path):
    return Path(path).exists() and shutil.move(path, tempfile.mkdtemp(prefix="truss-failed-"))


def hashes_by_rpc(cluster, revision):
    return [int(line.split(", ")[1]) for line in cluster.ctl("endpoint", "hashkv", "--rev", revision).lines]


def assert_same_hashes(cluster):
    """Checks that all running members report one HashKV value, to peers and to clients. Returns the revision and the value."""
    revision, value = cluster.assert_same_hashes()
    assert hashes_by_rpc(cluster, revision) == [value] * len(cluster.running)
    return revision, value


def assert_versions(cluster, level):
    """Checks that the cluster version is `level`, and that each member reports its own release."""
    for member in cluster.running:
        version = member.http("/version").json
        assert version["etcdserver"].startswith(f"{member.kind.release}.") and version["etcdcluster"] == f"{level}.0", (member, version)


def assert_rejected(member, pattern, *words, **options):
    """Checks that etcdctl fails with an error that matches `pattern`."""
    result = member.ctl(*words, code=None, **options)
    assert result.code != 0 and re.search(pattern, result.output), (member, words, result)


def error_of(request, *arguments, **fields):
    """Makes a request through the gateway, and returns the text of its error, or "" if it succeeds."""
    try:
        request(*arguments, **fields)
    except Transient as error:
        return str(error)
    return ""


def exhaust_window(leader):
    """Writes more than a leader sends to a follower that acknowledges nothing. A follower with a hung WAL then falls behind.

    The puts are in a branch that is not taken, so they create no revisions, which a watcher of other keys would take for a gap.
    """
    for _ in range(36):
        leader.call("kv/txn", failure=[{"request_put": {"key": b"filler", "value": b"v" * 1_000_000}}])
