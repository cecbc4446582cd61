"""The tools that read etcd's database say so if its WAL has later writes."""
from harness import ETCD, boltctl, snapctl

WARNING = "only in the member's WAL"


def test_writes_that_etcd_has_not_committed_to_its_database_are_reported(lab):
    member = lab.member(ETCD)
    member.put("early", "1")
    member.restart().stop()
    assert WARNING not in snapctl("get", member.data).err
    before = member.db.read_bytes()
    member.start().put("late", "1")
    member.kill()
    member.db.write_bytes(before)
    assert WARNING in snapctl("get", member.db, "--only=late", code=1).err
    assert snapctl("get", member.data, "--only=late").output == "late\n1\n"
    assert WARNING in snapctl("cut", member.db, lab.dir / "cut.db").err
    assert WARNING in snapctl("restore", member.db, "--data-dir", lab.dir / "restored").err
    assert WARNING in boltctl("buckets", member.data).err
