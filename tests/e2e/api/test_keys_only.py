"""A keys-only read reports the lease at every compatibility level. etcd 3.7.1 omits it, which is a bug."""
import pytest

from harness import truss


@pytest.mark.parametrize("level", ["3.6", "3.7"])
def test_a_keys_only_read_reports_the_lease(lab, level):
    member = lab.member(truss(level))
    lease = member.call("lease/grant", TTL=600)["ID"]
    member.put("k", "v", lease=lease)
    found = member.call("kv/range", key=b"k", keys_only=True)["kvs"][0]
    assert found["lease"] == lease and "value" not in found
