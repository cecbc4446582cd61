"""A member with a slow or hung disk does not hold up the cluster, whether its peers are Truss or etcd."""
import pytest

from harness import ETCD, TRUSS, Transient, truss, wait_for
from harness.faults import FaultyDisk

pytestmark = pytest.mark.isolated


def cluster_led_from_faulty_disk(lab, kinds):
    disk = FaultyDisk(lab, lab.dir / "disk")
    cluster = lab.cluster(*kinds, start=False)
    cluster[0].data = disk.path
    cluster.start().make_leader(cluster[0])
    return cluster, disk


def write_until_another_member_leads(cluster):
    def moved():
        try:
            cluster[1].put("probe", "v", timeout=2)
            return any(member.is_leader() for member in cluster[1:])
        except Transient:
            return False
    wait_for(moved, "another member to take over leadership")


@pytest.mark.parametrize("suffix", [".wal", pytest.param("db", marks=pytest.mark.long)])
def test_a_leader_whose_disk_hangs_hands_over_to_etcd(lab, suffix):
    cluster, disk = cluster_led_from_faulty_disk(lab, [truss("3.4"), ETCD, ETCD])
    disk.hang_syncs(suffix)
    write_until_another_member_leads(cluster)
    cluster[1].put("after", "v")
    disk.heal()
    wait_for(lambda: cluster[0].get("after") == "v", "the old leader to serve again")
    cluster.assert_same_hashes()


def test_a_member_answers_before_its_own_sync_and_survives_a_kill(lab):
    disk = FaultyDisk(lab, lab.dir / "disk")
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, start=False)
    cluster[0].data = disk.path
    cluster.start().make_leader(cluster[1])
    # A new leader streams entries only to a follower that has acknowledged one, which takes a sync.
    cluster[0].put("synced", "v")
    cluster[0].call("maintenance/hash")  # The request commits the database, so it waits for the WAL.
    disk.hang_syncs(".wal")
    cluster[0].put("early", "v")
    assert cluster[0].get("early") == "v"
    disk.heal()
    cluster[0].kill()
    assert cluster[0].start().get("early") == "v"
    cluster.assert_same_hashes()
