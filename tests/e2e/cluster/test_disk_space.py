"""With default settings, a full disk never ends a member or prevents its start, and the member recovers without an operator."""
import itertools
import os
import secrets
import shutil
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from e2e.cluster.workloads import assert_same_hashes, error_of
from harness import ETCD, TRUSS, run, truss, wait_for
from harness.faults import Network, SmallDisk

pytestmark = pytest.mark.isolated

NO_SPACE = "database space exceeded"
FILE_SYSTEMS = ["tmpfs", pytest.param("ext4", marks=pytest.mark.long), pytest.param("xfs", marks=pytest.mark.long)]
GREEDY_PROGRAM = """
import os, sys, time
file, size = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT), 0
while True:
    for step in 1 << 24, 1 << 20, 1 << 16, 1 << 12:
        try:
            while True:
                os.posix_fallocate(file, size, step)
                size += step
        except OSError:
            pass
    time.sleep(0.0005)
"""


def member_on_small_disk(lab, megabytes, file_system="tmpfs", kind=TRUSS, **options):
    disk = SmallDisk(lab, lab.unique_path("disk"), megabytes, file_system, **options)
    return lab.member(kind, data=disk.path / "data"), disk


def put_megabyte(member, prefix="big"):
    return member.put(f"{prefix}/{secrets.token_hex(8)}", "v" * 10**6)


def write_until_rejected(member, writers):
    """Returns the number of acknowledged puts. Every writer must end with the error for a full disk."""
    def write(_):
        for count in itertools.count():
            if error := error_of(put_megabyte, member):
                assert NO_SPACE in error
                return count
    with ThreadPoolExecutor(writers) as pool:
        return sum(pool.map(write, range(writers)))


def fill_with_own_data(member):
    """A burst is rejected early, because the member must assume the worst for the puts that it has not stored yet."""
    acknowledged = 0
    while accepted := write_until_rejected(member, 16):
        acknowledged += accepted
        member.restart()  # This stores all puts, and the member measures its disk before it serves.
    return acknowledged


def is_full(member):
    return NO_SPACE in error_of(member.put, "k")


def delete_and_compact(member, prefix=b"big"):
    member.call("kv/deleterange", key=prefix + b"/", range_end=prefix + b"0")
    member.call("kv/deleterange", key=b"k")
    member.call("kv/compaction", revision=member.revision(), physical=True)


def wait_until_accepting(member):
    wait_for(lambda: member.put("k"), f"{member} to accept puts")


def alarms(member):
    return {int(alarm["memberID"]) for alarm in member.call("maintenance/alarm", action="GET").get("alarms", [])}


@pytest.mark.parametrize("file_system", FILE_SYSTEMS)
def test_fast_writers_fill_a_small_volume_and_deletions_free_it(lab, file_system):
    member, disk = member_on_small_disk(lab, 100, file_system, truss("3.4"))
    acknowledged = fill_with_own_data(member)
    assert acknowledged >= 10
    member.kill()
    disk.fill()
    assert member.start().count() >= acknowledged
    delete_and_compact(member)
    wait_until_accepting(member)
    put_megabyte(member)
    items = member.items()
    member.stop()
    member.kind, member.data = ETCD, shutil.copytree(member.data, lab.unique_path("copy"))  # etcd needs a larger disk.
    assert member.start().items() == items


@pytest.mark.parametrize("file_system", FILE_SYSTEMS)
def test_deletions_work_while_another_program_takes_every_free_byte(lab, file_system):
    member, disk = member_on_small_disk(lab, 400, file_system)
    with ThreadPoolExecutor(1) as pool:
        writers = pool.submit(write_until_rejected, member, 8)
        wait_for(lambda: member.count() > 16, "some puts")
        greedy = lab.spawn(sys.executable, "-c", GREEDY_PROGRAM, disk.path / "filler")
        acknowledged = writers.result()
    for end in member.kill, member.stop:
        end()
        assert member.start().count() == acknowledged
    delete_and_compact(member)
    member.call("maintenance/defragment")
    member.kill()
    assert member.start().count() == 0
    greedy.kill()
    disk.free()
    wait_until_accepting(member)


@pytest.mark.parametrize("full", ["wal", "database"])
def test_the_wal_and_the_database_on_separate_volumes(lab, full):
    disks = {name: SmallDisk(lab, lab.unique_path(name), 100) for name in ("wal", "database")}
    member = lab.member(TRUSS, f"--wal-dir={disks['wal'].path}/wal", data=disks["database"].path / "data")
    for _ in range(5):
        put_megabyte(member)
    disks[full].fill()
    wait_for(lambda: is_full(member), "the member to reject puts")
    member.kill()
    disks[full].fill()
    delete_and_compact(member.start())
    disks[full].free()
    wait_until_accepting(member)


@pytest.mark.long
def test_a_small_member_takes_less_space_than_etcd_and_survives_a_suddenly_full_volume(lab):
    member, disk = member_on_small_disk(lab, 2000, "ext4")
    for _ in range(5):
        put_megabyte(member)
    wait_for(lambda: member.metrics()["truss_disk_reserve_bytes"] > 0, "the reserve")
    etcd_wal_bytes = 2 * 64_000_000
    assert sum(file.stat().st_blocks * 512 for file in member.data.rglob("*") if file.is_file()) <= etcd_wal_bytes + member.db.stat().st_size
    with open(disk.path / "filler", "wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(disk.path).free - (1 << 20))
    disk.fill()
    wait_for(lambda: is_full(member), "a full disk")
    member.kill()
    assert member.start().count() >= 5  # is_full() may have added a key.
    delete_and_compact(member)
    disk.free()
    wait_until_accepting(member)


def test_a_volume_without_inodes_is_full(lab):
    member, disk = member_on_small_disk(lab, 200, mount_options="nr_inodes=100")
    put_megabyte(member)
    files = disk.fill_inodes()
    wait_for(lambda: is_full(member), "the member to reject puts")
    member.stop()
    files += disk.fill_inodes()
    delete_and_compact(member.start())
    for file in files:
        file.unlink()
    wait_until_accepting(member)


@pytest.mark.long
def test_root_may_use_the_blocks_that_ext4_reserves(lab):
    member, disk = member_on_small_disk(lab, 1000, "ext4", mkfs_options="-m 25")
    space = os.statvfs(disk.path)
    run("fallocate", "-l", space.f_bavail * space.f_frsize, disk.path / "filler")
    for _ in range(80):
        put_megabyte(member)


@pytest.mark.long
def test_the_wal_is_purged_as_soon_as_space_is_short(lab):
    member, _ = member_on_small_disk(lab, 100)
    for count in range(210):  # The WAL passes through the volume more than once.
        wait_for(lambda: member.put("k", "v" * 500_000), "a put", timeout=20)  # The periodic purge comes every 30 seconds.
        if count % 10 == 0:
            member.call("kv/compaction", revision=member.revision())


@pytest.mark.parametrize("kept_megabytes", [0, pytest.param(22, marks=pytest.mark.long)])
def test_a_member_that_is_far_behind_recovers_when_the_cluster_deletes_its_data(lab, kept_megabytes):
    """With data that is kept, the leader's database does not fit beside the old one."""
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, start=False)
    leader, _, small = cluster
    SmallDisk(lab, small.data, 100)
    cluster.start().make_leader(leader)
    for _ in range(kept_megabytes):
        wait_for(lambda: put_megabyte(leader, "kept"), "a put")
    wait_for(lambda: put_megabyte(leader) and "stopped accepting log entries" in small.log, "the member to pause replication")
    for _ in range(40):
        wait_for(lambda: put_megabyte(leader), "a put")
    delete_and_compact(leader)
    wait_until_accepting(small)
    assert_same_hashes(cluster)
    assert ("deletes its own" in small.log) == (kept_megabytes > 0)


@pytest.mark.long
def test_deletions_work_after_a_leader_has_appended_more_than_its_followers_can_store(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, start=False)
    for member in cluster[1:]:
        SmallDisk(lab, member.data, 100)
    cluster.start().make_leader(cluster[0])
    with ThreadPoolExecutor(100) as pool:
        list(pool.map(lambda _: error_of(put_megabyte, cluster[0]), range(150)))
    wait_for(lambda: delete_and_compact(cluster[0]) is None, "a deletion and a compaction")
    for member in cluster:
        wait_until_accepting(member)


def test_full_followers_replace_a_healthy_leader_whose_puts_they_cannot_store(lab):
    """One follower also lacks a committed put, so it keeps the leader's quorum alive until the other one campaigns."""
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, start=False)
    leader, behind, ahead = cluster
    disk = SmallDisk(lab, behind.data, 100)
    SmallDisk(lab, ahead.data, 32)
    cluster.start().make_leader(leader)
    disk.fill()
    wait_for(lambda: "the disk is full" in behind.log, "the member to notice its full disk")
    for _ in range(4):
        wait_for(lambda: "stopped accepting log entries" in behind.log or put_megabyte(leader), "a put")
    ahead.pause()  # It cannot raise the alarm before the leader has appended the puts.
    with ThreadPoolExecutor(30) as pool:
        list(pool.map(lambda _: error_of(put_megabyte, leader), range(30)))
    ahead.resume()
    wait_for(lambda: leader.call("kv/deleterange", key=b"big/", range_end=b"big0"), "a deletion")
    wait_for(lambda: leader.count() == 0, "a read without the deleted keys")


@pytest.mark.long
def test_a_full_follower_keeps_a_leader_that_can_commit_without_it(lab):
    """A blocked follower ignores the leader for ten election timeouts when another one campaigns. It must not campaign in turn."""
    cluster = lab.cluster(*[TRUSS] * 5, flags=["--election-timeout=1000"], start=False)
    network = Network(lab, cluster)
    leader, _, current, *blocked = cluster
    last_disk, *disks = [SmallDisk(lab, member.data, 100) for member in (current, *blocked)]
    cluster.start().make_leader(leader)
    for disk in disks:
        disk.fill()
    for _ in range(12):
        wait_for(lambda: put_megabyte(leader), "a put")
    wait_for(lambda: all("stopped accepting log entries" in member.log for member in blocked), "two blocked members")
    last_disk.fill()
    wait_for(lambda: "NOSPACE" in leader.ctl("alarm", "list").out, "the alarm of a full majority")

    def has_leader(member):
        return member.metrics()["etcd_server_has_leader"] == 1

    # A follower rightly campaigns if the candidate lacks some of its entries.
    blocked.sort(key=lambda member: -int(member.call("maintenance/status")["raftIndex"]))
    network.cut(leader, blocked[0])
    wait_for(lambda: not has_leader(blocked[0]), "a campaign")
    network.heal()
    end = time.monotonic() + 12
    while time.monotonic() < end:
        assert has_leader(blocked[1])
        time.sleep(0.1)
    wait_for(lambda: has_leader(blocked[0]), "the campaign to end")


class TestAutomaticAlarm:
    @pytest.fixture
    def alarmed(self, lab):
        """A cluster in which the second and the third member have full disks and have raised their alarms."""
        cluster = lab.cluster(TRUSS, TRUSS, TRUSS, start=False)
        disks = [SmallDisk(lab, member.data, 100) for member in cluster[1:]]
        ids = [member.id for member in cluster.start()]
        for disk in disks:
            disk.fill()
        wait_for(lambda: alarms(cluster[0]) == set(ids[1:]), "both alarms")
        return cluster, disks, ids

    def test_it_ends_although_its_member_is_gone(self, alarmed):
        cluster, disks, _ = alarmed
        cluster[2].kill()
        disks[0].free()
        wait_until_accepting(cluster[0])

    def test_it_ends_after_a_restore(self, lab, alarmed):
        cluster, _, _ = alarmed
        cluster[0].ctl("snapshot", "save", lab.dir / "backup.db")
        cluster.kill()
        restored = lab.member(TRUSS, start=False)
        restored.ctl("snapshot", "restore", lab.dir / "backup.db", *restored.identity_flags)
        wait_until_accepting(restored.start())

    def test_an_alarm_that_an_operator_confirms_stays(self, alarmed):
        cluster, disks, ids = alarmed
        wait_for(lambda: cluster[0].call("maintenance/alarm", action="ACTIVATE", alarm="NOSPACE", memberID=str(ids[1])), "the alarm")
        for disk in disks:
            disk.free()
        wait_for(lambda: ids[2] not in alarms(cluster[0]), "the automatic alarm to end")
        assert alarms(cluster[0]) == {ids[1]}
