"""Level 3.8 stores what level 3.7 stores, names the leader in its responses, and lacks two flags."""
import pytest

from harness import TRUSS, artifact, run, snapctl, truss, wait_for, walctl

FAST = ("--heartbeat-interval=20", "--election-timeout=200")


def wait_for_version(member, server, cluster):
    expected = {"etcdserver": server, "etcdcluster": cluster, "storage": cluster}
    wait_for(lambda: member.http("/version").json == expected, f"{member} to report {expected}")


def test_a_directory_is_raised_to_3_8_and_lowered_again(lab):
    member = lab.member(truss("3.7"), *FAST, "--snapshot-count=1")
    member.put("key", "value")
    wait_for_version(member.restart("--compat=3.8"), "3.8.0", "3.8.0")
    member.put("key", "newer")
    member.stop()
    assert walctl("fsck", "-o", "json", member.data).json["verdict"] == "CLEAN"
    predictions = {row["release"]: row["does"] for row in walctl("info", "-o", "json", member.data).json["releases"]}
    assert (predictions["3.7"], predictions["3.8"]) == ("doesn't start: the cluster version is 3.8.0", "starts")
    assert "etcdctl downgrade enable" in walctl("migrate", "--target-version=3.7", member.data, code=5).err

    member.start().call("maintenance/downgrade", action="ENABLE", version="3.7")
    wait_for_version(member, "3.8.0", "3.7.0")
    lowered = int(member.call("maintenance/status")["raftAppliedIndex"])
    for _ in range(3):
        member.put("key", "newest")
    wait_for(lambda: any(record["msg"] == "saved snapshot" and record["snapshot-index"] >= lowered for record in member.records), "a snapshot")
    member.stop()
    for snap in member.data.glob("member/snap/*.snap"):  # etcd 3.8 keeps none.
        snap.unlink()
    for target in "3.8", "3.7":
        assert walctl("migrate", f"--target-version={target}", "-o", "json", member.data).json["to"] == target
    wait_for_version(member.start(), "3.7.5", "3.7.0")
    assert member.get("key") == "newest"


def test_a_snapshot_of_3_8_restores(lab):
    member = lab.member(truss("3.8"), *FAST)
    member.put("key", "value")
    snapctl("save", snapshot := lab.dir / "snapshot.db", "--endpoints", member.endpoint)
    member.wipe()
    snapctl("restore", snapshot, *member.identity_flags)
    member.kind = TRUSS
    wait_for_version(member.start(), "3.8.0", "3.8.0")
    assert member.get("key") == "value"


@pytest.mark.parametrize("level", ["3.7", "3.8"])
def test_responses_name_the_leader_from_3_8_on(lab, level):
    member = lab.member(truss(level), *FAST)
    requests = {"kv/put": {"key": b"k"}, "kv/range": {"key": b"k"}, "kv/txn": {}, "lease/grant": {"TTL": 60}, "lock/lock": {"name": b"l"},
                "cluster/member/list": {}, "maintenance/status": {}, "maintenance/defragment": {}}
    leaders = {path: member.call(path, request).get("header", {}).get("leader_id") for path, request in requests.items()}
    assert leaders == dict.fromkeys(requests, str(member.id) if level == "3.8" else None)


def test_the_artifact_has_the_flags_of_3_8(lab):
    for flag in "--max-snapshots=5", "--v2-deprecation=write-only":
        assert "not a flag of etcd 3.8" in run(artifact("3.8").program, flag, cwd=lab.dir, code=2).err
    wait_for_version(lab.member(artifact("3.8"), *FAST, "--feature-gates=NonBlockingDefrag=false"), "3.8.0", "3.8.0")
