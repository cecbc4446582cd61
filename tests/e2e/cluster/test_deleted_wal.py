"""A member whose WAL has been deleted acknowledges no more writes, and still lets an operator save its data."""
import os
import shutil

import pytest

from harness import TRUSS, GatewayError, NoResponse, snapctl

DELETED = "the WAL has been deleted"


def replace_segment(member):
    segment = member.wal_files[-1]
    shutil.copyfile(segment, member.data / "copy").replace(segment)


def move_and_delete(member):
    shutil.rmtree(member.data.rename(member.data.with_suffix(".moved")))


DELETIONS = {
    "directory": lambda member: shutil.rmtree(member.data),
    "segment": lambda member: member.wal_files[-1].unlink(),
    "replaced segment": replace_segment,
    "moved directory": move_and_delete,
}


@pytest.mark.parametrize("name", DELETIONS)
def test_a_sole_member_rejects_writes_and_serves_a_snapshot(lab, name):
    member = lab.member(TRUSS)
    member.put("before", "value")
    DELETIONS[name](member)
    member.wait_for_log(DELETED)
    with pytest.raises(GatewayError, match="write-ahead log has been deleted"):
        member.put("after", "value")
    assert [member.http(path).status for path in ("/health", "/readyz", "/livez")] == [503, 503, 200]
    member.ctl("snapshot", "save", lab.dir / "saved.db")
    snapctl("save", lab.dir / "second.db", "--endpoints", member.endpoint)
    snapctl("restore", lab.dir / "saved.db", "--data-dir", lab.dir / "restored")
    assert lab.member(TRUSS, data=lab.dir / "restored").items() == {"before": "value"}


def test_an_operator_can_log_in_and_save_a_snapshot_after_all_members_lost_their_directories(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--snapshot-count=2"])
    cluster[0].put("before", "value")
    cluster[0].enable_auth()
    for member in cluster:
        shutil.rmtree(member.data)
    for member in cluster:
        member.wait_for_log(DELETED)
    for member in cluster:
        member.ctl("--user=root:secret", "snapshot", "save", lab.dir / "saved.db")
        assert "before" in snapctl("get", lab.dir / "saved.db", "before").out


def test_a_write_that_can_never_commit_does_not_block_the_login(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS)
    cluster[0].put("before", "value")
    leader, followers = cluster.leader(), cluster.followers()
    leader.enable_auth()
    for member in followers:
        shutil.rmtree(member.data)
    for member in followers:
        member.wait_for_log(DELETED)
    leader.ctl("--user=root:secret", "--command-timeout=1s", "put", "pending", "value", code=1)
    shutil.rmtree(leader.data)
    leader.wait_for_log(DELETED)
    for member in cluster:
        assert "authentication failed" in member.ctl("--user=root:wrong", "snapshot", "save", lab.dir / "saved.db", code=None).err
        member.ctl("--user=root:secret", "snapshot", "save", lab.dir / "saved.db")
        assert "before" in snapctl("get", lab.dir / "saved.db", "before").out


def test_no_other_member_accepts_a_token_that_was_issued_without_raft(lab):
    key = lab.write("key", os.urandom(40))
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=[f"--auth-token=jwt,sign-method=HS256,priv-key={key}", "--turn-clients-away=false"])
    leader, (deleted, _) = cluster.leader(), cluster.followers()
    leader.enable_auth()
    deleted.ctl("--user=root:secret", "get", "key")  # The member has applied the change.
    shutil.rmtree(deleted.data)
    deleted.wait_for_log(DELETED)
    token = deleted.http("/v3/auth/authenticate", {"name": "root", "password": "secret"}).json["token"]
    read = {"key": "YQ==", "serializable": True}
    assert [member.http("/v3/kv/range", read, headers={"Authorization": token}).status for member in (deleted, leader)] == [200, 401]


def test_a_busy_member_survives_the_deletion(lab):
    member = lab.member(TRUSS, "--snapshot-count=1")
    member.put("before", "value")
    shutil.rmtree(member.data)
    with pytest.raises(GatewayError, match="write-ahead log has been deleted"):
        for _ in range(100_000):
            member.put("after", "value")
    member.ctl("snapshot", "save", lab.dir / "saved.db")
    assert "before" in snapctl("get", lab.dir / "saved.db", "before").out


def test_the_cluster_continues_without_a_leader_whose_wal_was_deleted(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS)
    leader, (first, second) = cluster.leader(), cluster.followers()
    shutil.rmtree(leader.data)
    leader.wait_for_log("turning clients away")
    cluster.leader(among=[first, second])
    first.put("after", "value")
    # The remaining quorum would include the deleted WAL.
    survivor = cluster.leader(among=[first, second])
    (second if survivor is first else first).kill()
    with pytest.raises((GatewayError, NoResponse)):
        survivor.call("kv/put", key=b"lost", timeout=2)


def test_a_moved_directory_keeps_working(lab):
    moved, deleted = lab.member(TRUSS), lab.member(TRUSS)
    moved.data = moved.data.rename(moved.data.with_suffix(".moved"))
    segment = deleted.wal_files[-1]
    aside = segment.rename(lab.dir / "aside")
    deleted.wait_for_log(DELETED)
    aside.rename(segment)
    deleted.wait_for_log("a local fault of this member has ended")  # Both members have checked their WALs by now.
    for member in moved, deleted:
        member.put("after", "value")
        member.kill()
        assert member.start().get("after") == "value"
