"""Truss has no v2 store. The member and walctl delete the v2 keys of etcd only if --v2-deprecation permits that."""
import pytest

from harness import ETCD, truss, wait_for, walctl
from harness.faults import overwrite

PERMISSIONS = ["--v2-deprecation=write-only-drop-data", "--v2-deprecation=write-only-skip-check"]
ADVICE = "start once with --v2-deprecation=write-only-drop-data or write-only-skip-check"


def put_v2_key(member, status=201):
    form = {"Content-Type": "application/x-www-form-urlencoded"}
    assert member.http("/v2/keys/network", "value=10.0.0.0", method="PUT", headers=form).status == status


def etcd_with_v2_key(lab, place):
    cluster = lab.cluster(ETCD, start=False)
    member = cluster[0].start("--enable-v2", *["--snapshot-count=5"] * (place == "snapshot"))
    put_v2_key(member)
    for number in range(20):
        member.put(f"key{number}", "value")
    return cluster


@pytest.mark.parametrize("permission", PERMISSIONS)
@pytest.mark.parametrize("place", ["WAL", "snapshot"])
def test_the_member_refuses_v2_keys_until_it_may_delete_them(lab, place, permission):
    member = etcd_with_v2_key(lab, place)[0]
    member.stop()
    member.kind = truss("3.4")
    for flags in [], ["--v2-deprecation=write-only"]:
        assert member.launch(*flags).wait() == 1 and ADVICE in member.last_line
    member.kind = ETCD
    assert member.start("--enable-v2").http("/v2/keys/network").status == 200
    member.kind = truss("3.4")
    member.restart(permission).wait_for_log("deleting the v2 keys")
    snapshots = set(member.data.glob("member/snap/*.snap"))
    wait_for(lambda: any(b"network" not in path.read_bytes() for path in snapshots | set(member.data.glob("member/snap/*.snap"))), "a snapshot")
    assert member.restart().count() == 20
    member.stop()
    walctl("reset-members", member.data, f"--initial-cluster={member.name}={member.peer_url}")


def test_a_repair_of_the_wal_deletes_no_v2_key(lab):
    member = etcd_with_v2_key(lab, "WAL")[0]
    member.stop()
    wal = member.wal_files[-1]
    overwrite(wal, wal.read_bytes().index(b"key10"), b"KEY")
    member.kind = truss("3.4")
    assert member.launch().wait() == 1 and ADVICE in member.last_line
    assert member.wal_files == [wal]
    assert member.start(PERMISSIONS[0]).count() == 20


@pytest.mark.parametrize("place", ["WAL", "snapshot"])
@pytest.mark.parametrize("command", ["repair", "reset-members"])
def test_walctl_refuses_to_delete_v2_keys_until_it_may(lab, command, place):
    member = etcd_with_v2_key(lab, place)[0]
    member.stop()
    words = [command, member.data]
    if command == "repair":
        overwrite(member.wal_files[-1], member.wal_files[-1].read_bytes().index(b"key10"), b"KEY")
    else:
        words.append(f"--initial-cluster={member.name}={member.peer_url}")
    files = sorted(member.data.rglob("*"))
    for flags in [], ["--dry-run"]:
        assert PERMISSIONS[0] in walctl(*words, *flags, code=5).err and sorted(member.data.rglob("*")) == files
    walctl(*words, PERMISSIONS[0])
    member.kind = truss("3.4")
    assert member.start().count() == 20


def test_a_member_that_joins_a_cluster_with_v2_keys_stops(lab):
    cluster = etcd_with_v2_key(lab, "WAL")
    joiner = cluster.add(truss("3.4"), learner=True)
    assert joiner.launch().wait() != 0 and ADVICE in joiner.last_line
    assert joiner.launch().wait() == 1 and ADVICE in joiner.last_line
    joiner.launch(PERMISSIONS[0]).wait_for_log("ready to serve client requests")
    assert joiner.get("key19", serializable=True) == "value"


def test_one_permitted_start_deletes_all_v2_writes_of_the_log(lab):
    cluster = etcd_with_v2_key(lab, "WAL")
    joiner = cluster.add(truss("3.4"), learner=True)
    joiner.launch(PERMISSIONS[0]).wait_for_log("saved snapshot")
    put_v2_key(cluster[0], status=200)
    wait_for(lambda: joiner.log.count("saved snapshot") > 1, "a second snapshot", 30)
    joiner.stop()
    joiner.launch().wait_for_log("ready to serve client requests")


def test_v2_requests_without_a_key_stop_no_member(lab):
    member = lab.member(ETCD, "--enable-v2")
    assert member.http("/v2/keys/absent?quorum=true").status == 404
    member.kind, member.flags = truss("3.4"), []
    member.restart().put("key", "value")
