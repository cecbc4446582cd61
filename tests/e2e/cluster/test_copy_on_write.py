"""On a full copy-on-write volume, even an overwrite needs space. A member uses its reserve for it, and then says what it waits for."""
import contextlib
import os

import pytest

from e2e.cluster.workloads import error_of
from harness import ETCD, TRUSS, run, wait_for
from harness.faults import SmallDisk

pytestmark = [pytest.mark.isolated, pytest.mark.long]

WAITING = "a write is waiting for disk space"
SITUATIONS = ["xfs reflink", "btrfs plain", "btrfs reflink", "btrfs snapshot"]


class Volume(SmallDisk):
    def __init__(self, lab, situation):
        file_system, self.sharing = situation.split()
        super().__init__(lab, lab.unique_path("disk"), 520, file_system)
        self.data, self.copies = self.path / "data", 0
        if self.sharing == "snapshot":
            run("btrfs", "subvolume", "create", self.data)

    def share(self):
        self.copies += 1
        copy = self.path / f"copy{self.copies}"
        if self.sharing == "snapshot":
            run("btrfs", "subvolume", "snapshot", "-r", self.data, copy)
        elif self.sharing == "reflink":
            run("cp", "-r", "--reflink=always", self.data, copy)

    def fill(self):
        """Also takes the blocks that the file system frees only at a sync."""
        with open(self.path / "filler", "ab") as filler:
            for step in [1 << 24, 1 << 20, 1 << 16, 1 << 12] * 2:
                run("sync", "--file-system", self.path)
                with contextlib.suppress(OSError):
                    while True:
                        os.posix_fallocate(filler.fileno(), os.fstat(filler.fileno()).st_size, step)


def load(member, batches=20):
    """Interleaves 25 keys per batch of each of four groups, so that compacting one group rewrites most pages."""
    for batch in range(batches):
        member.call("kv/txn", success=[{"request_put": {"key": f"{i % 4}/{batch}/{i}".encode(), "value": b"v" * 3000}} for i in range(100)])
    member.call("kv/compaction", revision=member.revision(), physical=True)
    return member


def drop(member, group, physical=True):
    member.call("kv/deleterange", key=f"{group}/".encode(), range_end=f"{group}0".encode())
    member.call("kv/compaction", revision=member.revision(), physical=physical)


def wait_until_accepting(member):
    wait_for(lambda: member.put("3/0/3", "v" * 3000), "the member to accept puts")


@pytest.mark.parametrize("situation", SITUATIONS)
def test_a_member_deletes_compacts_and_restarts_each_time_that_the_volume_fills(lab, situation):
    volume = Volume(lab, situation)
    member = load(lab.member(TRUSS, data=volume.data))
    kept = {key: value for key, value in member.items().items() if key.startswith("3")}
    for group, end in enumerate([member.kill, member.stop]):
        volume.share()
        volume.fill()
        wait_for(lambda: member.metrics()["truss_disk_full"], "a full disk")
        drop(member, group)
        end()
        if volume.sharing != "snapshot":
            volume.fill()
        assert member.start("--auto-repair=false").count() == 1500 - 500 * group
        if group == 1:
            drop(member, 2)
        volume.free()
        wait_until_accepting(member)
    assert member.items() == kept


@pytest.mark.parametrize("kind", [TRUSS, ETCD], ids=str)
def test_a_member_that_cannot_start_exits_with_the_reason(lab, kind):
    volume = Volume(lab, "btrfs snapshot")
    member = load(lab.member(kind, data=volume.data), 2)
    member.kill()
    volume.share()
    for _ in range(2):
        volume.fill()
        assert member.launch().wait() != 0
        assert "no space left on device" in member.log.lower()
    volume.free()
    run("sync", "--file-system", volume.path)
    assert member.start().count() == 200


def test_a_compaction_that_exceeds_the_reserve_is_reported_and_resumes(lab):
    volume = Volume(lab, "xfs reflink")
    member = load(lab.member(TRUSS, "--disk-reserve-bytes=1000000", "--enable-ui", data=volume.data), 80)
    member.restart()
    volume.share()
    volume.fill()
    drop(member, 0, physical=False)
    member.wait_for_log(WAITING)
    assert member.count() == 6000
    wait_for(lambda: WAITING in member.http("/ui").text, "the status page to report the write")
    volume.free()
    member.wait_for_log("was waiting for disk space has finished")
    drop(member, 1)
    wait_until_accepting(member)


def test_defragmentation_leaves_the_reserve_to_compactions(lab):
    volume = Volume(lab, "xfs reflink")
    member = load(lab.member(TRUSS, data=volume.data))
    volume.share()
    volume.fill()
    assert "shared with a copy" in error_of(member.call, "maintenance/defragment")
    drop(member, 0)
    volume.free()
    wait_until_accepting(member)
    member.call("maintenance/defragment")
