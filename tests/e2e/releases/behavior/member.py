"""Scenarios of the server: its exit codes, HTTP routes, JSON gateway, metrics and logs."""
import collections
import re

from e2e.releases.behavior.facts import documents, shape
from e2e.releases.behavior.inputs import fill, unpack
from e2e.releases.behavior.servers import lose_quorum, metric_facts, start_cluster
from harness import BIN, TRUSS, http, run, truss, wait_for

ROUTES = """/ /version /health /health?serializable=true /livez /readyz?verbose /readyz/data_corruption /livez/serializable_read /metrics /top /ui
    /debug/vars /debug/pprof/ /debug/pprof/cmdline /members /members/hashkv /members/report /members/promote/1 /raft /raft/probing
    /raft/snapshot /leases /downgrade/enabled /v2/keys /v3/kv/range /v3beta/kv/range /config/local/log""".split()
CALLS = """kv/range kv/put kv/deleterange kv/txn kv/compaction lease/timetolive lease/keepalive lease/leases kv/lease/leases lease/revoke
    lease/grant cluster/member/list cluster/member/promote cluster/member/remove cluster/member/update maintenance/status maintenance/hash
    maintenance/hashkv maintenance/alarm maintenance/defragment maintenance/snapshot maintenance/transfer-leadership maintenance/downgrade
    auth/status auth/user/list auth/user/get auth/role/list auth/role/get auth/user/changepw auth/role/revoke auth/user/revoke lock/lock
    lock/unlock election/leader election/proclaim election/resign auth/enable auth/authenticate""".split()
TOP_ENUMERATED = r"\.(state|role|software)"
TOP_IGNORED = r"\.(events|faults|noisy)\["  # The elements of these arrays depend on the machine's load.


def startup(observer):
    for program in "member", "walctl", "snapctl", "boltctl", "peerbench":
        lines = run(BIN / program, "--version").lines
        observer.note(f"{program} --version", {f"line {number}": {re.split("[:0-9]", line)[0].strip()} for number, line in enumerate(lines[:5], 1)})
    for flag in ("--unknown", "--snapshot-count=many", "--compat=2.0", "--election-timeout=1", "--initial-cluster-state=old",
                 "--config-file=absent", "--compat=3.8"):
        _start(observer, f"member {flag}", observer.dir / "new", flag)
    unpack(observer.dir)
    for name in ("good killed wal-flip wal-hole wal-gone wal-torn wal-lost db-flip db-page db-gone db-meta db-short both-flip snap-bad "
                 "notes.txt").split():
        _start(observer, f"member --data-dir {name}", observer.dir / name)


def _start(observer, case, data, *flags):
    member = observer.lab.member(TRUSS, "--heartbeat-interval=10", "--election-timeout=100", "--disk-reserve-bytes=0", data=data, start=False)
    serves = member.launch(*flags, cwd=observer.dir).try_serving()
    observer.note(case, {"outcome": {f"serves revision {member.revision()}" if serves else f"exit {member.wait()}"}})
    member.kill()


def api(observer):
    for level in "3.4", "3.5", "3.6", "3.7":
        metrics_url, audit_log = f"http://127.0.0.1:{observer.lab.port()}", observer.dir / f"audit-{level}"
        cluster = start_cluster(observer.lab, "--enable-ui", "--enable-pprof", "--metrics=extensive", f"--listen-metrics-urls={metrics_url}",
                                "--audit-log=all", f"--audit-log-file={audit_log}", kind=truss(level))
        member = cluster[0]
        fill(member)
        wait_for(lambda member=member: "\netcd_cluster_version" in member.http("/metrics").text, "the metric of the cluster version")
        for case, facts in [*_routes(member, metrics_url), *_calls(member), *_without_quorum(cluster), *_logs(member, audit_log)]:
            observer.note(f"{case} at {level}", facts)


def _facts(response):
    headers = {name.lower() for name in response.headers} - {"content-length", "transfer-encoding"}
    return ({"status": {str(response.status)}, "headers": headers, "content type": {response.headers.get("Content-Type", "none")}}
            | shape(documents(response.text), TOP_ENUMERATED + r"|\.(health|reason|code|permType)", TOP_IGNORED))


def _routes(member, metrics_url):
    for port, url in ("client", member.client_url), ("peer", member.peer_url), ("metrics", metrics_url):
        for route in ROUTES:
            for method in "GET", "POST", "HEAD":
                yield f"route {route} {method} {port}", _facts(http(url + route, method=method))


def _calls(member):
    """Sends every call the same request, from which the gateway takes the fields that the call has."""
    request = {"key": b"t", "prev_kv": True, "ID": 7, "TTL": 900, "keys": True, "name": "root", "password": "secret"}
    for call in CALLS:
        yield f"call {call}", _facts(member.http(f"/v3/{call}", request | {"role": "root" if call.endswith("get") else ""}))
    yield "call kv/put without a login", _facts(member.http("/v3/kv/put", request))
    yield "route /top without a login", _facts(member.http("/top"))
    member.log_in("root", "secret")
    member.call("auth/disable")
    member.token = None
    yield "member metrics", metric_facts(member.http("/metrics").text)


def _without_quorum(cluster):
    lose_quorum(cluster)
    wait_for(lambda: any(one["down"] for one in cluster[0].http("/top").json["members"]), "/top to report the missing voter")
    for route in "/top", "/health", "/livez", "/ui":
        yield f"route {route} without a quorum", _facts(cluster[0].http(route))
    yield "member SIGTERM", {"exit": {str(cluster[0].stop())}}


def _logs(member, audit_log):
    """Describes each kind of audit event. Which diagnostic messages appear depends on timing, so only their common fields are kept."""
    common = set.intersection(*map(set, member.records))
    yield "member log", shape([{name: record[name] for name in common} for record in member.records], r"\.logger")
    events = collections.defaultdict(list)
    for record in documents(audit_log.read_text()):
        events[record.get("operation") or record["event"]].append(record)
    for name, records in events.items():
        yield f"audit log {name}", shape(records, r"\.(event|result)")
