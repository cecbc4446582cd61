"""The harness's faults take effect, and a member handles them."""
import pytest

from harness import TRUSS, NoResponse, Transient, wait_for
from harness.faults import FaultyDisk, Network, SmallDisk

pytestmark = pytest.mark.isolated


def test_a_paused_member_answers_nothing(lab):
    member = lab.member()
    for _ in range(50):
        member.put("k")
        member.pause()
        with pytest.raises(NoResponse):
            member.http("/version", timeout=0.02)
        member.resume()


def test_a_full_disk_rejects_writes_until_it_is_freed(lab):
    disk = SmallDisk(lab, lab.dir / "disk", 4)
    disk.fill()
    with pytest.raises(OSError, match="No space left"):
        (disk.path / "file").write_text("text")
    disk.free()
    assert (disk.path / "file").write_text("text") == 4


def test_a_put_is_not_acknowledged_while_the_wal_sync_hangs(lab):
    disk = FaultyDisk(lab, lab.dir / "disk")
    member = lab.member(data=disk.path)
    disk.hang_syncs(".wal")
    with pytest.raises(NoResponse):
        member.put("k", "v", timeout=0.5)
    disk.heal()
    member.put("k", "later")
    assert member.get("k") == "later"


def test_a_failed_wal_sync_stops_the_member_without_an_acknowledgement(lab):
    disk = FaultyDisk(lab, lab.dir / "disk")
    member = lab.member(data=disk.path)
    member.put("k", "durable")
    disk.fail_syncs(".wal")
    with pytest.raises(Transient):
        member.put("other", "v")
    assert member.wait() != 0
    disk.heal()
    assert member.start().get("k") == "durable"


def test_a_read_error_affects_only_its_file(lab):
    disk = FaultyDisk(lab, lab.dir / "disk")
    for name in "bad", "good":
        (disk.backing / name).write_text("text")
    disk.fail_reads(0, "bad")
    assert (disk.path / "good").read_text() == "text"
    with pytest.raises(OSError, match="Input/output error"):
        (disk.path / "bad").read_text()


def test_an_isolated_leader_is_replaced_and_catches_up(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, start=False)
    network = Network(lab, cluster)
    old, others = cluster.start().leader(), cluster.followers()
    network.isolate(old)
    wait_for(lambda: cluster.leader(others).put("k", "v"), "a write without the old leader")
    assert old.get("k", serializable=True) is None
    network.heal()
    assert wait_for(lambda: old.get("k"), "the old leader to catch up") == "v"
