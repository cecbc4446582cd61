"""A cluster of Truss allows and denies the same requests as a cluster of etcd 3.4. truss_auth_matrix prints one line for each response."""
import re

import pytest

from harness import BIN, ETCD, run, truss
from harness.transcripts import PATCH_MASKS, STATUS_MASKS, assert_same, mask

# etcd 3.4.23 allows these requests. Its later patches, and Truss at every level, deny them.
FIXED_SINCE = re.compile("|".join([
    r"(status|alarms|end of an alarm|leader to no member|compaction of the future|members) \|",  # GHSA-q8m4-xhhv-38mg
    # It lists the keys of other users' leases (GHSA-3p4g-rcw5-8298), and lets anyone renew them.
    r"(leases|(ttl|ttl and keys|renewal) of lease .*) \|",
    r"(grant of a lease that is|revocation of lease .*) \| \(no token\)",
    r".* nested, ",  # It does not check nested transactions (GHSA-rfx7-8w68-q57q).
    r"put (prev_kv|lease of [ac]) in (then|else), ",  # It checks neither leases nor previous values in transactions (GHSA-x35m-3gp4-4fh5).
    r"promotion of no member \| root \| follower",  # A follower keeps asking the leader about the unknown member for seconds.
    r"watch, .*\.\. \|",  # It checks a watch from a key onward as a watch of that key alone (GHSA-xg4h-6gfc-h4m8).
]))


def responses(lab, kind, every):
    # An election would fail the requests in flight, so the timeout must be longer than the stalls of a busy machine.
    cluster = lab.cluster(kind, kind, flags=["--election-timeout=2000"])
    cluster.make_leader(cluster[0])
    output = run(BIN / "truss_auth_matrix", "3.4", cluster[0].endpoint, cluster[1].endpoint, every, timeout=1800).out
    cluster.kill()
    return mask(output, PATCH_MASKS + STATUS_MASKS).split("\n")


@pytest.mark.parametrize("every", [pytest.param(20, id="every 20th request"), pytest.param(1, id="all requests", marks=pytest.mark.long)])
def test_same_as_etcd(lab, every):
    expected, actual = (responses(lab, kind, every) for kind in (ETCD, truss("3.4")))
    assert len(actual) == len(expected) > 1000
    assert_same(*([line for line in lines if not FIXED_SINCE.match(line)] for lines in (expected, actual)))
