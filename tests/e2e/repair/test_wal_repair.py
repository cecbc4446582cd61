"""A member repairs its own WAL, with Truss or etcd as its peers, and etcd reads the result."""
import zlib

import pytest

from harness import ETCD, etcd, truss, wait_for, walctl
from harness.faults import flip_bit, overwrite
from harness.plugin import EVERY_RELEASE


def offset_of(member, text):
    with open(member.wal_files[-1], "rb") as segment:
        return segment.read(1 << 20).rindex(text.encode())


def wait_until_synced(member, text):
    """Waits until the sync record covers `text`. A member can apply an entry that the others have committed before its own WAL has it."""
    def covered():
        synced = int.from_bytes((member.data / "member/wal/last-sync").read_bytes()[32:40], "little")
        with open(member.wal_files[-1], "rb") as segment:
            return text.encode() in segment.read(synced)
    wait_for(covered, f"{member} to sync {text}")


@pytest.mark.parametrize("others", [ETCD, truss("3.4")], ids=["etcd", "truss"])
def test_a_follower_recovers_a_zeroed_end_of_its_wal(lab, others):
    cluster = lab.cluster(others, others, truss("3.4"), flags=["--pre-vote"])
    member = cluster[2]
    member.restart("--backend-batch-interval=1h")
    cluster.make_leader(cluster[0])
    member.put("last", "acknowledged-value")
    wait_until_synced(member, "acknowledged-value")
    member.kill()
    overwrite(member.wal_files[-1], offset_of(member, "acknowledged-value"), bytes(4096))
    assert walctl("fsck", member.data, code=12).lines[1].startswith("LOST")
    member.launch().wait_for_log("has caught up after losing data")
    member.wait_serving()
    assert member.count() == 1
    assert 'truss_storage_repairs_total{file="wal"} 1' in member.http("/metrics").text


@pytest.mark.parametrize("release", EVERY_RELEASE)
def test_etcd_starts_on_a_repaired_wal_without_segment_0_or_a_snapshot(lab, release):
    member = lab.member(truss(release))
    member.put("key", "value")
    member.stop()
    overwrite(member.wal_files[-1], 40, b"?")
    member.start().wait_for_log("repaired a corrupt WAL")
    member.stop()
    assert not list(member.data.glob("member/snap/*.snap")) and not list(member.data.glob("member/wal/0000000000000000-*.wal"))
    member.kind = etcd(release)
    assert member.start().items() == {"key": "value"}


def cluster_with_entries_only_in_the_wal(lab):
    cluster = lab.cluster(*[truss("3.6")] * 3)
    cluster.stop()
    cluster.start("--backend-batch-interval=1h")
    for number in range(3):
        cluster[0].put(f"key{number}", f"value-{number}")
    assert [member.count() for member in cluster] == [3] * 3
    for member in cluster:
        wait_until_synced(member, "value-2")
    cluster.kill()
    return cluster


def checksums(member):
    return {path: zlib.crc32(path.read_bytes()) for path in member.data.rglob("*") if path.is_file()}


@pytest.mark.long
def test_members_that_lost_the_same_entry_stop_and_change_nothing(lab):
    cluster = cluster_with_entries_only_in_the_wal(lab)
    for member in cluster:
        flip_bit(member.wal_files[-1], offset_of(member, "value-1"))
    before = [checksums(member) for member in cluster]
    for member in cluster.launch():
        assert member.wait() == 1 and "is lost, and no other member has a copy" in member.last_line
    assert [checksums(member) for member in cluster] == before
    assert cluster[0].start("--force-new-cluster").items() == {"key0": "value-0"}


@pytest.mark.long
def test_members_that_lost_different_entries_repair_each_other(lab):
    cluster = cluster_with_entries_only_in_the_wal(lab)
    for number, member in enumerate(cluster):
        flip_bit(member.wal_files[-1], offset_of(member, f"value-{number}"))
    assert [member.count() for member in cluster.start()] == [3] * 3


def test_a_repaired_directory_goes_to_etcd_and_back_without_an_alarm(lab):
    member = lab.member(truss("3.4"))
    member.put("first", "covered-value")
    member.stop()
    flip_bit(member.wal_files[-1], offset_of(member, "covered-value"))
    member.start().wait_for_log("repaired a corrupt WAL")
    member.kind = ETCD
    member.restart().put("second", "value")
    member.kind = truss("3.4")
    assert member.restart().count() == 2
    assert len(list((member.data / "member/quarantine").iterdir())) == 1
    member.stop()
    walctl("fsck", member.data)


def test_a_member_starts_on_the_database_of_a_failed_first_start_of_etcd(lab):
    member = lab.member(ETCD, start=False)
    initial_cluster, member.initial_cluster = member.initial_cluster, "other=http://127.0.0.1:1"
    assert member.launch().wait() != 0 and member.db.exists()
    member.kind, member.initial_cluster = truss("3.4"), initial_cluster
    member.start().put("key", "value")


def test_a_member_starts_on_an_empty_database_file_without_a_wal(lab):
    lab.write("data/member/snap/db", "")
    lab.member(truss("3.4"), data=lab.dir / "data").put("key", "value")
