"""A member that a restore has omitted wins an election, and neither stops the restored members nor replaces their data."""
import pytest

from e2e.cluster.test_database_repair import VERSION_FIELD, corrupt, forget_first_entries
from e2e.cluster.test_lost_commit import assert_stops, lose_writes
from harness import ETCD, TRUSS, snapctl, truss, wait_for


def restore_without_last_member(lab, cluster):
    """Leaves the restored members running, and the last member stopped with a higher term and without the key `kept`."""
    cluster[0].put("kept", "value")
    snapctl("save", lab.dir / "saved.db", "--endpoints", cluster[0].endpoint)
    cluster[0].call("kv/deleterange", key=b"kept")
    for number in range(60):
        cluster[0].put(f"old{number}", "value")
    for member in 3 * list(cluster):
        cluster.make_leader(member)
    cluster.kill()
    for member in cluster[:-1]:
        member.wipe()
        snapctl("restore", "--keep-revisions", lab.dir / "saved.db", *member.identity_flags)
        member.launch()
    for member in cluster[:-1]:
        member.wait_serving()


@pytest.mark.asan
@pytest.mark.parametrize("writes", [0, 1])
def test_the_restored_members_keep_their_data(lab, writes):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--snapshot-count=50", "--snapshot-catchup-entries=5"])
    first, second, stale = cluster
    restore_without_last_member(lab, cluster)
    for number in range(writes):
        first.put(f"new{number}", "value")
    first.ctl("alarm", "list")  # Health checks add such entries to the log.
    assert second.count() == 1 + writes
    # Only the stale member can win an election while the second member is down.
    for member in first, second:
        member.stop()
    for member in stale, first:
        member.launch()
    first.wait_for_log("ignoring a leader")
    second.launch()
    assert stale.wait() == 1 and "was restored from a backup" in stale.last_line
    for member in first, second:
        assert wait_for(member.wait_serving().count, "a read") == 1 + writes


def test_a_download_from_etcd_without_a_quorum_writes_no_marker(lab):
    cluster = lab.cluster(truss("3.4"), ETCD, ETCD, flags=["--snapshot-count=5"])
    member = cluster[0]
    member.put("early", "<marked value>" + "x" * 5000)
    lose_writes(lab, cluster)
    for number in range(30):
        cluster[1].put("new", str(number))
    cluster[2].kill()
    forget_first_entries([member])
    corrupt(member, b"<marked value>", VERSION_FIELD)
    member.launch().wait_for_log("cannot repair the database yet")
    assert not (member.data / "member/lost-commit").exists()
    member.kill()
    cluster[2].start()
    assert_stops(member, "the cluster has lost writes")
