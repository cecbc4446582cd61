"""Sorts, filters and limits give etcd's results, including the order of ties, also inside writes whose reads Truss defers."""
import itertools
import random

import pytest

from harness import etcd, truss

KEYS = [b"k%04d" % number for number in range(2400)]  # A read of this many keys in a write is deferred.
ALL_KEYS = {"key": b"k", "range_end": b"l"}
LEASE = 7


def fill(member):
    """Writes keys with equal revisions and versions, and recreates some. Returns a revision from before that."""
    choose = random.Random(1)

    def put_all(keys):
        for first in range(0, len(keys), 120):
            puts = [{"request_put": {"key": key, "value": b"%d" % choose.randrange(9), "lease": choose.choice([0, LEASE])}}
                    for key in keys[first:first + 120]]
            revision = member.call("kv/txn", success=puts)["header"]["revision"]
        return int(revision)

    member.call("lease/grant", ID=LEASE, TTL=3600)
    put_all(choose.sample(KEYS, len(KEYS)))
    past = put_all(choose.sample(KEYS, 500))
    member.call("kv/deleterange", key=KEYS[0], range_end=KEYS[300])
    put_all(choose.sample(KEYS, 500))
    return past


def comparable(response, without):
    if isinstance(response, dict):
        return {name: comparable(item, without) for name, item in response.items() if name not in without}
    return [comparable(item, without) for item in response] if isinstance(response, list) else response


@pytest.mark.parametrize("release", ["3.4", *(pytest.param(release, marks=pytest.mark.long) for release in ["3.5", "3.6", "3.7"])])
def test_sorted_and_filtered_ranges_equal_those_of_etcd(lab, release):
    members = [lab.member(etcd(release)), lab.member(truss(release))]
    past, = {fill(member) for member in members}

    def compare(path, request, omits_leases=False):
        without = {"cluster_id", "member_id", "raft_term"} | ({"lease"} if omits_leases else set())
        expected, found = (comparable(member.call(path, request), without) for member in members)
        assert found == expected, request

    variants = [{"limit": 1}, {"limit": 20, "keys_only": True, "revision": past}, {"limit": 5, "min_mod_revision": 9, "max_create_revision": 15}]
    for number, (target, order, variant) in enumerate(itertools.product(range(5), range(3), variants)):
        read = ALL_KEYS | {"sort_target": target, "sort_order": order} | variant
        omits_leases = release == "3.7" and "keys_only" in read  # Truss does not reproduce that bug of etcd 3.7.1.
        compare("kv/range", read, omits_leases)
        writes = [{"request_put": {"key": KEYS[number]}}, {"request_range": read}, {"request_put": {"key": KEYS[-1 - number]}}]
        compare("kv/txn", {"success": writes}, omits_leases)
    compare("kv/deleterange", ALL_KEYS | {"prev_kv": True})
