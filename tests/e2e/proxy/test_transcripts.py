"""etcdctl prints the same output through Truss's gateway and gRPC proxy as through etcd's, in front of either server."""
import concurrent.futures
import functools
import re
import shlex
import subprocess
import time

import pytest

from e2e.proxy.proxies import start_proxy
from harness import Lab, etcd, etcd_program, etcdctl, truss, wait_for
from harness.plugin import EVERY_RELEASE

WATCH, GRANT, RENEW = "watch --prefix w/", "lease grant 60", "lease keep-alive --once {lease}"
TXN_INPUT = 'value("a/9") = "x"\n\nput a/9 y\n\nput a/9 x\nget a/9\n\n'
KEYS = ["put a/1 one", "put a/2 two --prev-kv", "put a/2 TWO --prev-kv -w json", "get a/1", "get a/1 --consistency=s", "put a/1 ONE",
        "get a/1 --consistency=s", "get a/ --prefix -w json", "get a/1 --from-key --keys-only", "get a/ --prefix --limit=1 -w json",
        "get missing", "get a/1 --rev=99", "put '' v", "del a/1 --prev-kv", "del a/ --prefix", "txn -i", "compact 3", "get a/1 --rev=2", WATCH]
LEASES = [GRANT, "put l/1 v --lease={lease}", RENEW, "lease timetolive {lease} --keys", "lease list", "lease revoke {lease}", RENEW,
          "lease revoke {lease}", "get l/1"]
OTHERS = ["lock name -- echo held", "endpoint health", "alarm list", "snapshot save snapshot", "defrag", "check perf --load=none"]
USERS = ["user add root:pw", "user add ann:pw", "role add reader", "role grant-permission reader read r/ --prefix", "user grant-role ann reader",
         "user grant-role root root", "put r/1 seen", "put s/1 secret", "auth enable", "get r/1 --user ann:pw",
         "get s/1 --user root:pw --consistency=l", "get s/1 --user ann:pw --consistency=l", "put r/1 x --user ann:pw", "get r/1",
         "auth disable --user root:pw"]

# Each setup has the proxy's command, its namespace and the steps.
SETUPS = {
    "grpc-proxy": ("grpc-proxy", "", KEYS + LEASES + OTHERS),
    "users": ("grpc-proxy", "", USERS),  # etcd's proxy lets some of these steps time out, so the reference is a direct connection.
    "gateway": ("gateway", "", ["put a/1 one", "get a/1 -w json", WATCH, *LEASES]),
    "namespace": ("grpc-proxy", "app/", KEYS + LEASES),
}
STEPS = [pytest.param(server, setup, index, id=f"{server.__name__}-{setup}-{index}-{step}") for server in (etcd, truss) for setup in SETUPS
         if (server, setup) != (truss, "namespace") for index, step in enumerate(SETUPS[setup][2])]
MASKS = {
    r'"ts":"?[0-9TZ:.+-]+"?': '"ts":<time>',
    r"endpoint://client-[0-9a-f-]+": "endpoint://<random>",
    r'(took = |"took":"?|took )[0-9.]+(ms|µs|s)?': r"\1<duration>",
    r"remaining\(\d+s\)": "remaining(<seconds>)",
    r'"size":"[0-9.]+ [kM]?B"': '"size":<size>',
    r"127\.0\.0\.1:\d+": "<address>",
    r'"(cluster|member)_id":\d+': r'"\1_id":<id>',
    r"code = [A-Za-z]+ desc": "code = <code> desc",  # etcd's proxy turns every code into Unknown.
}


def watch(lab, server, address, namespace, merges_watches):
    """Returns the lines that a watch prints for two puts and a deletion."""
    watcher = lab.spawn(etcd_program("etcdctl"), "--endpoints", address, "--dial-timeout=60s", *WATCH.split())
    wait_for(lambda: watcher.log or not server.put(namespace + "w/probe", "x"), "the watch to start")
    if merges_watches:
        time.sleep(1)  # etcd's proxy loses events while it merges watches, and nothing shows when it has finished.
    server.put(namespace + "w/1", "a")
    server.put(namespace + "w/2", "b")
    etcdctl("--endpoints", address, "del", "w/1")
    watcher.wait_for_log("DELETE\nw/1\n\n")
    watcher.kill()
    return watcher.log.replace("PUT\nw/probe\nx\n", "").splitlines()


def transcript(server_kind, proxy_kind, setup):
    """Returns the exit code and the masked output of each step."""
    command, namespace, steps = SETUPS[setup]
    with Lab() as lab:
        server, results, lease = lab.member(server_kind), [], "<lease>"
        port = lab.port()  # etcd's proxy exits after 5 s if it cannot reach itself at the advertised URL.
        flags = [f"--namespace={namespace}", f"--advertise-client-url=127.0.0.1:{port}"] * (command == "grpc-proxy")
        address = server.endpoint
        if proxy_kind:
            address = start_proxy(lab, proxy_kind, command, f"--endpoints={server.endpoint}", *flags, port=port).address
        for step in steps:
            if step == WATCH:
                results.append(watch(lab, server, address, namespace, command == "grpc-proxy" and not proxy_kind.is_truss))
                continue
            result = etcdctl("--endpoints", address, *shlex.split(step.format(lease=lease)), stdin=TXN_INPUT * (step == "txn -i"),
                             code=0 if step == GRANT else None, cwd=lab.dir, timeout=20 if step == RENEW else 120)
            lease = result.out.split()[1] if step == GRANT else lease
            output = result.output.replace(lease, "<lease>")
            for pattern, replacement in MASKS.items():
                output = re.sub(pattern, replacement, output)
            results.append([result.code, *output.splitlines()])
        return results


def reference_transcript(server_kind, setup, attempts=5):
    try:
        return transcript(server_kind, None if setup == "users" else etcd(server_kind.release), setup)
    except subprocess.TimeoutExpired:  # etcd's proxy sometimes loses a lease renewal, and its client then waits forever.
        if attempts == 1:
            raise
        return reference_transcript(server_kind, setup, attempts - 1)


@functools.cache
def transcripts(server_kind, setup):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        return pool.submit(reference_transcript, server_kind, setup), pool.submit(transcript, server_kind, truss(server_kind.release), setup)


@pytest.mark.parametrize("server, setup, index", STEPS)
@pytest.mark.parametrize("release", EVERY_RELEASE)
def test_same_output(release, server, setup, index):
    reference, own = transcripts(server(release), setup)
    assert own.result()[index] == reference.result()[index]


@pytest.mark.parametrize("release", EVERY_RELEASE)
def test_a_write_through_truss_invalidates_a_key_that_etcds_proxy_leases(lab, release):
    server = lab.member(etcd(release))
    real, own = (start_proxy(lab, kind, "grpc-proxy", f"--endpoints={server.endpoint}", "--experimental-leasing-prefix=lease/").address
                 for kind in (etcd(release), truss(release)))
    for value in "old", "new":
        etcdctl("--endpoints", own, "put", "k", value)
        assert etcdctl("--endpoints", real, "get", "k").lines == ["k", value]
        assert value == "new" or server.get("lease/k") is not None
