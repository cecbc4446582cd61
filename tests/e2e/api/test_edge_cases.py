"""Responses that depend on flags, on the release or on timing are the same from etcd and from Truss at the same level."""
from harness.plugin import EVERY_RELEASE
from harness.transcripts import PATCH_MASKS, Call, Step, comparison, grant, newer_only, request

PUT, READ = {"request_put": {"key": b"n", "value": b"v"}}, {"request_range": {"key": b"n"}}
# Only the bodies are compared, without their headers and spaces. etcdctl's diagnostics are not compared.
MASKS = [*PATCH_MASKS, (r"^status .*|-- stderr\n(?s:.*)(?=-- exit)| ", ""), (r'"header":\{"cluster_id[^}]*\},?', "")]


def put(key, value):
    return request("/v3/kv/put", {"key": key.encode(), "value": str(value).encode()})


def rejected_compactions(session):
    """A physical compaction waits for the earlier ones. It must be rejected whichever finishes first."""
    return "\n".join(Call(session.member, "/v3/kv/compaction", {"revision": 2, "physical": True}).finish() for _ in range(30))


def alarm(action):
    return request("/v3/maintenance/alarm", {"action": action, "memberID": "1", "alarm": "NOSPACE"})


def txn(name, operation):
    return request("/v3/kv/txn", {"success": [operation]}, name=f"{name} under NOSPACE")


MINIMUM_TTL = [grant("LEASE", "1")]
REJECTED_COMPACTIONS = [[put("a", n) for n in (1, 2, 3)], "compaction 4 --physical", Step("30 rejected compactions", rejected_compactions)]
# The hash of each compaction stays available, even if the compacted revision is a deletion that leaves no keys.
COMPACTION_HASHES = [
    [put(f"h/{n % 3}", n) for n in range(1, 7)], "del h/1", put("h/1", "again"), "del h/ --prefix",
    [[f"endpoint hashkv --rev {at}", f"compaction {at} --physical", newer_only(f"endpoint hashkv --rev {at}")] for at in (6, 8, 10, 13)],
    put("h/2", "last"), [request("/v3/maintenance/hashkv", {"revision": str(at)}) for at in (6, 8, 9, 10, 13, 14, 0)],
    [f"endpoint hashkv --rev {at}" for at in (9, 14, 0)],  # The gateway of etcd 3.4 has no route for HashKV.
]
# The members of a mixed cluster must agree on which transactions an alarm blocks.
NESTED_PUTS = [
    alarm("ACTIVATE"), txn("a put", PUT), txn("a nested put", {"request_txn": {"success": [PUT]}}),
    txn("a put in a nested failure branch", {"request_txn": {"failure": [{"request_txn": {"success": [PUT]}}]}}),
    txn("a nested read", {"request_txn": {"success": [READ]}}), alarm("DEACTIVATE"), request("/v3/kv/range", {"key": b"n"}),
]

test_same_as_etcd = comparison([MINIMUM_TTL, REJECTED_COMPACTIONS, COMPACTION_HASHES, NESTED_PUTS], EVERY_RELEASE,
                               ["--heartbeat-interval=1000", "--election-timeout=5000"], MASKS)
