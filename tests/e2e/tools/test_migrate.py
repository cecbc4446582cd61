"""`walctl migrate` reports a downgrade only if the target release accepts the directory."""
from harness import truss, wait_for, walctl


def test_a_downgrade_needs_a_lower_cluster_version(lab):
    member = lab.member(truss("3.7"))
    member.put("key", "value")
    member.stop()
    before = member.db.read_bytes()
    refusal = walctl("migrate", "--target-version=3.6", member.data, code=None)
    assert refusal.code != 0 and "etcdctl downgrade enable" in refusal.err and member.db.read_bytes() == before

    member.start().call("maintenance/downgrade", action="ENABLE", version="3.6")
    wait_for(lambda: '"etcdcluster":"3.6.0"' in member.http("/version").text, "the lower cluster version")
    member.stop()
    walctl("migrate", "--target-version=3.6", member.data)
    member.kind = truss("3.6")
    assert member.start().count() == 1
