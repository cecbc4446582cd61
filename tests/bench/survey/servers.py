"""The survey's rows for the server and its proxies."""
import re
import shutil
import signal

from .data import Server, address, call, load
from .meter import Meter, settle, shell, start, stop, wait_for


def listed(text):
    return re.split(r",\s+", text)


DATA_CALLS = listed("""range count-only, range keys-only, range first 500, range 1%, range 1% at old rev, range 1% sorted, range 1% gzip,
    range all, range all in pages, range stream, range last 10 keys, range top 10 values, range min mod rev, txn compare 1%,
    json range 1%, hashkv, hash, snapshot, status, /metrics, replay 2000 revs, replay 2000 revs prev_kv, replay 2000 revs fragment,
    replay 2000 revs no puts, replay all for one key, delete 1%, delete 1% prev_kv, delete 40%, compact, compact 100 writes, defragment""")
SMALL_CALLS = listed("""get, get gzip, connect and get, txn 128 gets, txn 128 compares, member list, alarm list, /metrics gzip, /health,
    /readyz, /livez, json get, watch create+cancel, watch new stream, watch progress, watch create+cancel beside 5000, put, delete one key,
    txn 128 puts, txn nested 8x8, json put, json put 1 MB, json watch put, watch put to 100 streams, lease renew, lease renew new stream,
    lease ttl, lease grant, lease revoke, lease ttl 1000 keys, lease revoke 1000 keys, lock 200 handovers, election 200 handovers,
    lease renew 1000 at once, lease list 5000""")
CLUSTER_CALLS = listed("""lease renew, lease renew new stream, lease ttl, lease grant, lease revoke, lock 200 handovers,
    election 200 handovers, lease renew 1000 at once, member list, /health""")
AUTHORIZED_CALLS = listed("get, put, txn 128 gets, watch create+cancel, lease renew")
PROXY_CALLS = {"gateway": listed("get, range all, connect and get"), "grpc-proxy": listed("""get, get serializable, range all,
    connect and get, put, lease ttl, watch create+cancel, watch put to 100 streams""")}
START, JOIN = "start to first read", "add a member"


def clusters_for(table, data, prefix, calls, flags="", size=1):
    """Yields the members of each side's cluster once, unless none of the calls is wanted."""
    if not table.wants(data.name, *(prefix + name for name in calls)):
        return
    clusters = {side: [Server(side, f"{side}{n}", flags) for n in range(size)] for side in table.sides}
    for cluster in clusters.values():
        for server in cluster:
            server.cluster = ",".join(f"{other.name}={other.peer}" for other in cluster)
            server.restore()
        for server in cluster:
            server.launch()
        for server in cluster:
            server.revision()
    yield clusters
    for server in sum(clusters.values(), []):
        server.stop()
        shutil.rmtree(server.name)


def add_calls(table, data, prefix, calls, targets, flags=""):
    """`targets` has a URL and the processes to measure, for each side."""
    for name in calls:
        table.add(prefix + name, data.name, lambda side, name=name: load(name, data, *targets[side], flags))


def time_restart(server):
    server.stop(signal.SIGTERM)
    return server.time_start()


def time_join(server):
    """Measures both members until a new learner has caught up."""
    learner = Server(server.side, "learner", "--initial-cluster-state existing")
    learner.cluster += "," + server.cluster
    added = wait_for(lambda: call(server.url, "cluster/member/add", peerURLs=[learner.peer], isLearner=True))
    settle([server.process])
    revision, meter = server.revision(), Meter(server.process, new=learner.launch().process)
    wait_for(lambda: learner.revision(serializable=True) == revision, pause=0.05)
    cost = meter.stop(revision)
    call(server.url, "cluster/member/remove", ID=added["member"]["ID"])
    learner.stop()
    return cost


def add_single(table, data, calls, moves=()):
    for clusters in clusters_for(table, data, "", [*dict(moves), *calls]):
        for name, measure in moves:
            table.add(name, data.name, lambda side, measure=measure, clusters=clusters: measure(clusters[side][0]))
        add_calls(table, data, "", calls, {side: (server.url, [server.process]) for side, [server] in clusters.items()})


def is_leader(server):
    status = call(server.url, "maintenance/status")
    return status["leader"] == status["header"]["member_id"]


def add_three_members(table, data):
    for prefix, leads in (("3 members, leader: ", True), ("3 members, follower: ", False)):
        for clusters in clusters_for(table, data, prefix, CLUSTER_CALLS, size=3):
            add_calls(table, data, prefix, CLUSTER_CALLS, {
                side: (next(s.url for s in cluster if is_leader(s) == leads), [s.process for s in cluster]) for side, cluster in clusters.items()})


def mutual_tls(name, key):
    """Creates certificates, and returns the flags of the server and of the client."""
    shell(f"openssl req -x509 -nodes -newkey {key} -subj /CN=ca -keyout {name}-ca.key -out {name}-ca.crt && "
          f"openssl req -x509 -nodes -newkey {key} -subj /CN=app -CA {name}-ca.crt -CAkey {name}-ca.key -keyout {name}.key "
          f"-out {name}.crt -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE && cat {name}.crt {name}.key >{name}.pem")
    return f"--cert-file {name}.crt --key-file {name}.key --client-cert-auth --trusted-ca-file {name}-ca.crt", f"-ca {name}-ca.crt -cert {name}.pem"


def add_security(table, data):
    rsa, ecdsa = mutual_tls("rsa", "rsa:2048"), mutual_tls("ecdsa", "ec -pkeyopt ec_paramgen_curve:P-256")
    for prefix, flags, client, calls in (
            ("mutual TLS, RSA: ", *rsa, ["handshake", "connect and get", "range all", "snapshot"]),
            ("mutual TLS, ECDSA: ", *ecdsa, ["handshake", "connect and get"]),
            ("auth, certificate: ", *rsa, AUTHORIZED_CALLS),
            ("auth, simple token: ", "", "-user app", ["authenticate again", *AUTHORIZED_CALLS]),
            ("auth, root: ", "", "-user root", ["user add", "authenticate first time", "role grant"]),
            ("auth, JWT RS256: ", "--auth-token jwt,priv-key=rsa.key,sign-method=RS256", "-user app", ["authenticate again", *AUTHORIZED_CALLS])):
        for clusters in clusters_for(table, data, prefix, calls, flags):
            for [server] in clusters.values() if prefix.startswith("auth") else ():
                load("enable auth", data, server.url)
            targets = {side: (server.secure if "-ca" in client else server.url, [server.process]) for side, [server] in clusters.items()}
            add_calls(table, data, prefix, calls, targets, client)


def add_proxies(table, data):
    """Only the proxy is measured."""
    for kind, calls in PROXY_CALLS.items():
        for clusters in clusters_for(table, data, f"{kind}: ", calls):
            targets = {}
            for side, [server] in clusters.items():
                listen = address()
                flags = f"--advertise-client-url {listen} --max-recv-bytes {1 << 30}" if kind == "grpc-proxy" else ""
                proxy = start(f"{server.program} {kind} start --listen-addr {listen} --endpoints {server.url.removeprefix('http://')} {flags}")
                targets[side] = ("http://" + listen, [proxy])
            add_calls(table, data, f"{kind}: ", calls, targets)
            for _, [proxy] in targets.values():
                stop(proxy)


def add_rows(table, data, with_general_calls):
    """The general calls do not depend on the data set."""
    add_single(table, data, DATA_CALLS, [(START, time_restart), (JOIN, time_join)])
    if with_general_calls:
        add_single(table, data, SMALL_CALLS)
        add_three_members(table, data)
        add_security(table, data)
        add_proxies(table, data)
