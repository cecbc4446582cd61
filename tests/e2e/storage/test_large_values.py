"""Truss gives large values their own leaves and compacts them unread. etcd must accept the file and compute the same hashes."""
import random

import pytest

from harness import etcd, truss
from harness.plugin import EVERY_RELEASE


@pytest.mark.parametrize("release", EVERY_RELEASE)
def test_etcd_and_truss_compact_each_others_large_values(lab, release):
    reference, member = lab.member(etcd(release)), lab.member(truss(release))
    dice = random.Random(1)
    for successor in truss, etcd, truss, truss, etcd:
        for _ in range(40):
            key, value = f"key/{dice.randrange(15)}", dice.randbytes(dice.choice([10, 9000, 40_000, 70_000, 200_000]))
            revision = reference.put(key, value)
            assert member.put(key, value) == revision
        member.kind = successor(release)
        member.restart()
        for server in reference, member:
            server.call("kv/compaction", revision=revision - 3, physical=True)
        assert member.hash_kv() == reference.hash_kv()
        if release != "3.4":  # Later releases keep the hash that the compaction has computed.
            assert member.hash_kv(revision - 3) == reference.hash_kv(revision - 3)
