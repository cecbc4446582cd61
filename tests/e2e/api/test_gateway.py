"""The JSON gateway handles unknown enum values, deadlines and large bodies as etcd does, and counts finished streams the same way."""
import collections
import re

from e2e.api.deadlines import until_deadline
from harness import wait_for
from harness.plugin import EVERY_RELEASE
from harness.transcripts import HEADER_MASKS, PATCH_MASKS, Step, comparison, request, watch

KEY, WATCH = {"key": b"a"}, {"create_request": {"key": b"a"}}
# etcd 3.5 words the error for an unknown enum value differently, and 3.7 varies its spaces.
MASKS = [*PATCH_MASKS, *HEADER_MASKS, (", ", ","), (r"(unknown value)[^,\n]*", r"\1"), (r"^(status \d+) .*", r"\1")]


def finished_streams(session):
    def counts():
        found = collections.Counter()
        for name, value in session.member.metrics().items():
            if match := re.match(r'grpc_server_(started|handled)_total.*grpc_method="(Watch|LeaseKeepAlive)"', name):
                found[match[2], match[1]] += value
        return len(found) == 4 and all(found[method, "started"] == found[method, "handled"] for method, _ in found) and sorted(found.items())
    return wait_for(counts, "every started stream to be counted as handled")


test_same_as_etcd = comparison([
    request("/v3/kv/range", KEY | {"sort_order": "NONESUCH"}, name="an unknown sort order"),
    request("/v3/kv/txn", {"compare": [KEY | {"target": "NONESUCH"}]}, name="an unknown comparison target"),
    [request("/v3/kv/range", KEY, {"Grpc-Timeout": timeout}, name=f"a range with the timeout {timeout}") for timeout in ("60S", "1n", "soon")],
    request("/v3/watch", WATCH, {"Grpc-Timeout": "soon"}, name="a watch with an invalid timeout"),
    Step("a watch until its deadline", lambda session: until_deadline(session, "/v3/watch", WATCH)),
    request("/v3/watch", {"create_request": KEY | {"filters": ["NONESUCH", "NOPUT"]}}, endless=True, name="a watch with an unknown filter"),
    [request("/v3/kv/put", KEY | {"value": bytes(size)}, {"Expect": "100-continue"}, name=f"a value of {size} bytes")
     for size in (2_000_000, 3_000_000, 3_700_000)],
    watch("--rev 1 a", 6),
    Step("finished streams are counted", finished_streams),
], EVERY_RELEASE, ["--max-request-bytes=3500000"], MASKS)
