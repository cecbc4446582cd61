"""Each alert fires when real processes have its fault, and none fires on a healthy cluster. A real Prometheus evaluates the rules."""
import contextlib
import itertools
import os
import shutil
import time

import pytest

from e2e.backup.archive import Archive, Clock, freeze
from e2e.cluster.test_database_repair import MARKERS, commit, corrupt, fill
from e2e.cluster.test_lost_commit import lose_writes
from e2e.cluster.workloads import exhaust_window
from e2e.monitoring.prometheus import Prometheus, monitored_cluster, textfile_exporter, validity
from harness import ETCD, TRUSS, GatewayError, Transient, truss, wait_for
from harness.faults import FaultyDisk, SmallDisk, flip_bit

pytestmark = pytest.mark.long


def watch(lab, *targets):
    """Starts a Prometheus, and checks that no alert fires before the test has caused its fault."""
    prometheus = Prometheus(lab, {"some-job": targets})
    assert prometheus.ever_fired() == set()
    return prometheus


def single_member(lab, *flags):
    return monitored_cluster(lab, TRUSS, flags=flags).start()[0]


def try_put(member, key="key", value="value", **options):
    with contextlib.suppress(Transient):
        member.put(key, value, **options)


def test_no_alert_fires_on_healthy_clusters_during_maintenance(lab):
    cluster = monitored_cluster(lab, TRUSS, TRUSS, TRUSS, flags=["--auto-tls", "--peer-auto-tls", f"--memory-limit={512 << 20}"]).start()
    unlimited = single_member(lab, "--disk-reserve-bytes=0", "--quota-backend-bytes=-1")
    archive, archiver, (exporter, drill_file) = Archive(lab), f"127.0.0.1:{lab.port()}", textfile_exporter(lab)
    archive.caught_up(archive.spawn(cluster, "--listen-metrics", archiver, every="1s"))
    prometheus = Prometheus(lab, {"kube-etcd": [*cluster, unlimited], "backup": [archiver], "node": [exporter]}, speedup=15)

    def write_for(minutes):
        end = time.monotonic() + 60 * minutes / prometheus.speedup
        for member in itertools.takewhile(lambda _: time.monotonic() < end, itertools.cycle([*cluster.running, unlimited])):
            try_put(member, value="v" * 10_000)
            time.sleep(0.1)

    for member in cluster:  # Each member leads when it is stopped, which causes the most leader changes.
        cluster.make_leader(member)
        member.stop()
        write_for(minutes=0.5)
        member.start()
        write_for(minutes=0.5)
    cluster[0].call("kv/compaction", revision=cluster[0].revision(), physical=True)
    for member in cluster:
        member.call("maintenance/defragment")
    cluster.make_leader(cluster.followers()[0])
    archive.drill(cluster[0], "--metrics", drill_file)
    write_for(minutes=21)  # This is longer than the longest `for`.
    assert prometheus.ever_fired() == set()
    assert len(prometheus.query("max_over_time(truss:member:up[1m]) == 1")) == 4


def test_members_that_are_down_affect_only_their_own_cluster(lab):
    cluster, bystander, etcd = monitored_cluster(lab, TRUSS, TRUSS, TRUSS).start(), single_member(lab), monitored_cluster(lab, ETCD).start()[0]
    prometheus, survivor = watch(lab, *cluster, bystander, etcd), cluster[0]
    lost_id = f"{cluster[1].id:x}"
    for member in etcd, *cluster[1:]:
        member.kill()
    prometheus.wait_until_firing("TrussMemberDown", cluster[1])
    prometheus.wait_until_firing("TrussNoLeader", survivor)
    prometheus.wait_until_firing("TrussFailedWrites", survivor, meanwhile=lambda: try_put(survivor))
    prometheus.wait_until_firing("TrussPeerUnreachable", survivor, Remote=lost_id)
    cluster.start()
    prometheus.wait_until_resolved("TrussMemberDown", "TrussNoLeader", "TrussFailedWrites", "TrussPeerUnreachable")
    assert {instance for _, instance in prometheus.ever_fired()} == {member.instance for member in cluster}


def test_a_member_that_keeps_crashing(lab):
    member = single_member(lab)
    prometheus = watch(lab, member)

    def crash():
        member.kill()
        started = member.start().metrics()["process_start_time_seconds"]
        wait_for(lambda: prometheus.query(f"process_start_time_seconds == {started}"), "a scrape of the new process")
    prometheus.wait_until_firing("TrussMemberRestarting", member, meanwhile=crash)


def test_leaders_that_keep_stalling(lab):
    cluster = monitored_cluster(lab, TRUSS, TRUSS, TRUSS).start()
    prometheus, witness = watch(lab, *cluster), cluster[0]

    def stall_the_leader():
        if cluster.leader() is witness:  # A stalled member misses scrapes, so the witness never stalls.
            cluster.make_leader(cluster[1])
        leader = cluster.leader()
        if leader is not witness:
            leader.pause()
            cluster.leader(among=[member for member in cluster if member is not leader])
            leader.resume()
            leader.wait_serving()
    prometheus.wait_until_firing("TrussFrequentElections", witness, meanwhile=stall_the_leader)


@pytest.mark.isolated
def test_a_disk_that_is_slow_and_then_hangs(lab):
    cluster, disk = monitored_cluster(lab, TRUSS, TRUSS, TRUSS), FaultyDisk(lab, lab.dir / "disk")
    sick, healthy = cluster[:2]
    sick.data = disk.path
    cluster.start().make_leader(healthy)
    prometheus = watch(lab, *cluster)
    disk.slow_syncs(0.15, ".wal")
    prometheus.wait_until_firing("TrussSlowDisk", sick, meanwhile=lambda: try_put(healthy))
    disk.hang_syncs(".wal")
    exhaust_window(healthy)
    prometheus.wait_until_firing("TrussNotServing", sick, meanwhile=lambda: try_put(healthy))
    prometheus.wait_until_firing("TrussLocalFault", sick, fault="slow_wal")
    disk.heal()
    prometheus.wait_until_resolved("TrussSlowDisk", "TrussNotServing", "TrussLocalFault")


@pytest.mark.isolated
def test_a_disk_that_fills_up(lab):
    (member,) = monitored_cluster(lab, TRUSS)
    disk = SmallDisk(lab, member.data, 400)
    prometheus = watch(lab, member.start())
    disk.fill(leave=60 << 20)
    prometheus.wait_until_firing("TrussLowDiskSpace", member)
    assert not prometheus.firing("TrussDiskFull")
    disk.fill()
    prometheus.wait_until_firing("TrussDiskFull", member)
    disk.free()
    prometheus.wait_until_resolved("TrussLowDiskSpace", "TrussDiskFull")


def test_a_database_that_reaches_its_quota(lab):
    member = monitored_cluster(lab, truss("3.4"), flags=[f"--quota-backend-bytes={8 << 20}"]).start()[0]
    prometheus = watch(lab, member)
    with pytest.raises(GatewayError, match="database space exceeded"):
        for _ in range(1000):
            member.put("key", "v" * 100_000)
            member.call("maintenance/hash")  # This commits the database.
    prometheus.wait_until_firing("TrussDatabaseNearQuota", member)
    prometheus.wait_until_firing("TrussAlarmActive", member, type="NOSPACE")
    member.call("kv/compaction", revision=member.revision(), physical=True)
    member.call("maintenance/defragment")
    member.ctl("alarm", "disarm")
    prometheus.wait_until_resolved("TrussDatabaseNearQuota", "TrussAlarmActive")


def test_a_database_that_grows_until_puts_fail(lab):
    member = single_member(lab, f"--quota-backend-bytes={8 << 20}", "--warning-unary-request-duration=1us")
    prometheus = watch(lab, member)
    for _ in range(25):
        member.put("key", "v" * 100_000)

    def put(size):
        with contextlib.suppress(GatewayError):
            member.put("key", "v" * size)
            member.call("maintenance/hash")  # This commits the database.
    prometheus.wait_until_firing("TrussDatabaseGrowing", member, meanwhile=lambda: put(1000))
    prometheus.wait_until_firing("TrussSlowRequests", member, meanwhile=lambda: put(1000))
    prometheus.wait_until_firing("TrussRequestErrors", member, meanwhile=lambda: put(1_000_000))


def test_corruption_on_a_running_member(lab):
    cluster = monitored_cluster(lab, TRUSS, TRUSS, TRUSS).start()
    fill(cluster[0], 0)
    commit(cluster)
    prometheus = watch(lab, *cluster)
    corrupt(cluster[0], MARKERS[0])
    with contextlib.suppress(Transient):
        cluster[0].get("marked0")
    prometheus.wait_until_firing("TrussCorruptDatabase", cluster[0])
    prometheus.wait_until_firing("TrussStorageRepaired", cluster[0])


@pytest.mark.parametrize("file", ["database", "wal"])
def test_a_repair_at_startup_is_reported_after_another_restart(lab, file):
    cluster = monitored_cluster(lab, TRUSS, TRUSS, TRUSS).start()
    member = cluster[0]
    fill(member, 0)
    commit(cluster)
    member.stop()
    if file == "database":
        corrupt(member, MARKERS[0])
    else:
        with open(member.wal_files[0], "rb") as segment:
            flip_bit(member.wal_files[0], segment.read(1 << 20).index(MARKERS[0]))
    counter = f'truss_storage_repairs_total{{file="{file}"}}'
    assert member.start().metrics()[counter] == 1
    assert member.restart().metrics()[counter] == 0
    Prometheus(lab, {"truss": cluster}).wait_until_firing("TrussStorageRepaired", member)


def test_a_rollback_of_the_last_transaction_is_reported_after_another_restart(lab):
    member = single_member(lab, "--backend-batch-interval=1h")
    commit([member])
    member.put("last", MARKERS[0])
    member.call("maintenance/hash")  # This commits once, so that only the last transaction has the marker.
    member.kill()
    corrupt(member, MARKERS[0])
    assert "last transaction was corrupt" in member.start().log
    Prometheus(lab, {"truss": [member.restart()]}).wait_until_firing("TrussStorageRepaired", member)


def test_a_corrupt_meta_page_that_is_found_before_the_first_scrape(lab):
    member = single_member(lab)
    fill(member, 0)
    commit([member])
    member.stop()
    flip_bit(member.db, 40)
    Prometheus(lab, {"truss": [member.start()]}).wait_until_firing("TrussCorruptDatabase", member)


def test_a_value_that_was_corrupted_under_etcd(lab):
    cluster = monitored_cluster(lab, ETCD, ETCD, ETCD).start()
    fill(cluster[0], 0)
    commit(cluster)
    cluster.stop()
    corrupt(cluster[2], MARKERS[0])
    for member in cluster:
        member.kind = TRUSS
    cluster.start().make_leader(cluster[0])
    Prometheus(lab, {"truss": cluster}).wait_until_firing("TrussDataDiffers", cluster[0], server_id=f"{cluster[2].id:x}")


def test_a_rollback_that_has_lost_writes(lab):
    cluster = monitored_cluster(lab, TRUSS, TRUSS, TRUSS).start()
    lose_writes(lab, cluster)
    prometheus = Prometheus(lab, {"truss": cluster[1:]})
    cluster[0].launch()
    prometheus.wait_until_firing("TrussWritesLost", cluster[1])


def test_keys_that_outgrow_the_memory_limit(lab):
    limit = 64 << 20
    member = single_member(lab, f"--memory-limit={limit}")
    prometheus, numbers = watch(lab, member), itertools.count()

    def add_keys():  # The member keeps the names of all keys in memory.
        if member.metrics()["truss_memory_used_bytes"] < limit:
            for number in itertools.islice(numbers, 50):
                try_put(member, f"{number:030000}")
    prometheus.wait_until_firing("TrussMemoryNearLimit", member, meanwhile=add_keys)
    with pytest.raises(GatewayError, match="memory"):
        member.items()
    prometheus.wait_until_firing("TrussMemoryRejections", member)


def test_a_certificate_that_is_not_renewed_in_time(lab):
    pki = lab.certificates
    ca, served = pki.ca("root"), pki["served"]

    def install(days_left):
        issued = pki.issue("member", ca, valid=validity(days_left - 365, days_left))
        os.rename(issued.key, served.key)
        os.rename(issued.cert, served.cert)

    install(days_left=31)
    member = single_member(lab, *served.flags(), *served.flags("peer-"))
    prometheus = watch(lab, member)
    install(days_left=29)
    prometheus.wait_until_firing("TrussCertificateExpiresSoon", member, subject="CN=member", file=str(served.cert))
    assert not prometheus.firing("TrussCertificateExpiryImminent")
    install(days_left=6)
    prometheus.wait_until_firing("TrussCertificateExpiryImminent", member)
    install(days_left=365)
    prometheus.wait_until_resolved("TrussCertificateExpiresSoon", "TrussCertificateExpiryImminent")


def test_an_archiver_that_loses_its_last_segments_and_its_cluster_and_then_crashes(lab):
    member, archive, address = lab.member(), Archive(lab), f"127.0.0.1:{lab.port()}"
    archiver = archive.follow(member, "--listen-metrics", address, every="500ms")
    freeze(archiver)
    shutil.copytree(archive.address, lab.dir / "older")
    archiver.resume()
    for _ in range(2):
        archive.reaches(member.put("a", "1"))
    prometheus = watch(lab, address)
    freeze(archiver)
    archive.address.rename(lab.dir / "newer")
    (lab.dir / "older").rename(archive.address)
    archiver.resume()
    prometheus.wait_until_firing("TrussBackupDestinationChanged", address)
    member.kill()
    prometheus.wait_until_firing("TrussBackupUnhealthy", address)
    member.start()
    prometheus.wait_until_resolved("TrussBackupUnhealthy")
    archiver.kill()
    prometheus.wait_until_firing("TrussArchiverDown", address)


def test_an_archiver_that_keeps_restarting_without_its_cluster(lab):
    member, archive, address = lab.member(), Archive(lab), f"127.0.0.1:{lab.port()}"
    archiver = archive.follow(member, "--listen-metrics", address, every="500ms")
    prometheus = watch(lab, address)
    member.kill()

    def restart():
        archiver.kill()
        wait_for(lambda: prometheus.query("up == 0"), "a failed scrape")
        archiver.launch()
        wait_for(lambda: prometheus.query("up == 1"), "a scrape of the new process")
    prometheus.wait_until_firing("TrussBackupUnhealthy", address, meanwhile=restart)


def test_a_drill_that_fails_and_one_that_ran_long_ago(lab):
    member, archive, (exporter, drill_file) = lab.member(), Archive(lab), textfile_exporter(lab)
    member.put("key", "value")
    archive.finish(archive.follow(member))
    archive.drill(member, "--metrics", drill_file)
    prometheus = watch(lab, exporter)
    for path in archive.address.glob("*/*"):
        flip_bit(path, path.stat().st_size // 2)
    archive.drill(member, "--metrics", drill_file, code=1)
    prometheus.wait_until_firing("TrussDrillFailed", exporter)
    clock = Clock(lab)
    clock.set(-3 * 86400)
    Archive(lab, archive.address, clock.env).drill(member, "--metrics", drill_file, code=1)
    prometheus.wait_until_firing("TrussDrillOverdue", exporter)
