"""etcdctl and the JSON gateway give the same output and exit codes with etcd 3.4 and with Truss at level 3.4."""
from harness import wait_for
from harness.transcripts import Step, comparison, ctl, grant, request, watch

PUT_AND_GET = [
    "put k1 v1", "put k1 v2 --prev-kv", "put k2 'value with spaces'", ctl("put k3", "from stdin"), "put k4 ''",
    "put a/1 x", "put a/2 y", "put a/3 z", "put b/1 w",
    "get k1", "get k1 -w json", "get k1 -w fields", "get k1 --hex", "get missing", "get missing -w json",
    "get a/ --prefix", "get a/ --prefix --keys-only", "get a/ --prefix --limit 2 -w json", "get a/1 a/3", "get k1 --from-key",
    "get '' --prefix --keys-only", "get a/ --prefix --order=DESCEND --sort-by=KEY", "get a/ --prefix --order=ASCEND --sort-by=VERSION -w json",
    "get a/ --prefix --sort-by=MODIFY --order=DESCEND --print-value-only", "get a/ --prefix --sort-by=CREATE --limit=2",
    "get '' --prefix --sort-by=VALUE --limit=2",
    "get k1 --rev=2", "get k1 --rev=3 -w json", "get k1 --rev=999", "get k1 --consistency=s", "get k1 --print-value-only", "get z y -w json",
    "put k1 v3 --ignore-value", "put k1 --ignore-value", "put nokey --ignore-value",
    "put k1 v3 --ignore-lease --lease=1", "put nokey2 v --ignore-lease",
    "put k1", "put", "get", "put '' v", "put k1 v --lease=deadbeef",
]
DELETE = [
    "put d/1 1", "put d/2 2", "put d/3 3", "put d/4 4",
    "del d/1", "del d/1", "del d/2 --prev-kv", "del d/ --prefix --prev-kv -w json", "del d/ --prefix",
    "put e1 1", "put e2 2", "del e1 e2", "del e --from-key=false --prefix", "get d/ --prefix -w json", "get d/1 --rev=15 -w json",
]
TRANSACTIONS = [
    ctl("txn", 'value("k1") = "v3"\n\nput t1 yes\nget k1\n\nput t1 no\n\n'),
    ctl("txn -w json", 'value("k2") = "value with spaces"\n\nput t1 yes\nget t1\ndel a/3\n\nput t1 no\n\n'),
    ctl("txn", 'version("k2") > "0"\nmod("k2") < "1"\n\nput t2 a\n\nget k2\n\n'),
    ctl("txn -w fields", 'create("absent") = "0"\n\nput absent here\n\n\n'),
    ctl("txn", "\nget k1\n\n\n"),
    ctl("txn -w json", "\n\n\n"),
    ctl("txn", "\nput dup 1\nput dup 2\n\n\n"),
    ctl("txn", 'value("k1" = "x"\n\n\n\n'),
    ctl("txn -w json", 'mod("k1") > "1"\n\nput t3 a\n\n\n'),
    ctl("txn", 'mod("k1") != "5"\n\nput t4 b\ndel t4\n\n\n'),
    "get t --prefix -w json",
]
WATCHES = [
    watch("k1 --rev=2", 9), watch("a/ --prefix --rev=2 --prev-kv", 14), watch("d/ --prefix --rev=1 -w json", 1),
    watch("k1 k9 --rev=5", 9), watch("k1 --rev=9999", 0), watch("-i", 9, stdin="watch k1 --rev=2\n"), "watch",
]
STATUS = [
    "endpoint hashkv", "endpoint hashkv --rev=5", "endpoint hashkv -w json",
    "endpoint status", "endpoint status -w json", "endpoint status -w table", "endpoint health", "endpoint health -w json",
    "member list", "member list -w json", "member list -w table", "alarm list", "alarm disarm",
]
LEASES = [
    grant("L1", "600"), grant("L2", "60"), grant("L3", "0"), grant("L4", "-- -5"), grant("L5", "9999999999"),
    "put leased/1 v --lease=$L1", "get leased/1 -w json",
    "lease timetolive $L1", "lease timetolive $L1 --keys", "lease timetolive $L1 --keys -w json",
    "put leased/2 v --lease=$L1", "lease timetolive 1234", "lease timetolive zzz",
    "lease keep-alive --once $L2", "lease keep-alive --once 1234", "lease keep-alive --once $L2 -w json", "lease revoke $L2", "lease revoke $L2",
    "put leased/2 kept --ignore-lease", "put leased/1 detached", "lease timetolive $L1 --keys",
    grant("L6", "5"), "put leased/3 v --lease=$L6",
    Step("the lease expires", lambda session: wait_for(lambda: session.member.get("leased/3") is None, "the key to expire")),
    "get leased/3 -w json", "lease timetolive $L6",
    "lease revoke $L1", "get leased/ --prefix", watch("leased/ --prefix --rev=2", 21), "lease list",
]
COMPACTION = [
    "compaction 10", "compaction 10", "compaction 5", "compaction 99999", "compaction zz",
    "get k1 --rev=9", "get k1 --rev=10", watch("k1 --rev=3"), "endpoint hashkv --rev=5", "endpoint hashkv --rev=99999", "compaction 30 --physical",
    # The compacted revision must be a put, because etcd 3.4.34 and later keep a deletion at that revision.
    "put compacted 'to a put'",
    Step("compaction to the current revision", lambda session: session.ctl(f"compaction {session.member.revision()} --physical")),
    "endpoint hashkv", "endpoint hashkv --rev=12 -w json",
]
MAINTENANCE = [
    # The snapshot's hash covers the consistent index, which etcd stores only with a write.
    "put last write", "snapshot save $DIR/snap.db", "snapshot status $DIR/snap.db", "snapshot status $DIR/snap.db -w json",
    "defrag", "get a/ --prefix -w json", "endpoint status -w fields",
    "move-leader 1234", "member remove 1234", "member promote 1234", "check nothing",
]
ABSENT = [{"key": b"a", "target": "VERSION", "version": "0"}]
GATEWAY = [
    request("/v3/kv/put", {"key": b"gw", "value": b"v1"}),
    request("/v3/kv/range", {"key": b"gw"}),
    request("/v3/kv/range", {"key": b"gw", "range_end": b"\0", "limit": "2", "sort_order": "DESCEND"}),
    request("/v3/kv/deleterange", {"key": b"gw", "prevKv": True}),
    request("/v3/kv/txn", {"compare": ABSENT, "success": [{"requestPut": {"key": b"a", "value": b"1"}}]}),
    request("/v3/kv/txn", {"compare": ABSENT, "failure": [{"request_range": {"key": b"a"}}]}),
    request("/v3/kv/put", {"key": "", "value": b"v1"}), request("/v3/kv/put", "{bad"), request("/v3/kv/range", {"key": "!!"}),
    request("/v3/kv/nothing", {}), request("/v3/kv/range", method="GET"), request("/v3/kv/compaction", {"revision": "1"}),
    request("/v3/lease/leases", {}), [request(f"/v3/lease/{call}", {"ID": "1234"}) for call in ("timetolive", "revoke", "keepalive")],
    request("/v3/maintenance/alarm", {}), request("/v3/cluster/member/list", {}),
    request("/health"), [request(path, method="GET") for path in ("/health", "/version", "/", "/v2/keys/")], request("/v3/kv/put", method="OPTIONS"),
]

test_same_as_etcd = comparison([PUT_AND_GET, DELETE, TRANSACTIONS, WATCHES, STATUS, LEASES, COMPACTION, MAINTENANCE, GATEWAY])
