"""Clocks, retention, monitoring and leases of a running archiver."""
import time

import pytest

from e2e.backup import s3
from e2e.backup.archive import Clock, against_etcd, freeze, leases, records, utc
from e2e.backup.service import Watchdog
from harness import b64, http, wait_for

MONTH = 30 * 86400


def count_bases(archive):
    return sum(span["bases"] for span in archive.status()["spans"])


@pytest.mark.parametrize("restart", [False, True], ids=["while running", "across restarts"])
def test_a_clock_that_is_ahead_deletes_nothing_and_freezes_nothing(lab, member, archive, restart):
    clock, flags = Clock(lab), ("--base-every=200ms", "--keep=7d", "--keep-bases=1")
    early = member.put("k", "early")
    archiver = archive.follow(member, *flags, env=clock.env)

    def set_clock(offset):
        if restart:
            archiver.stop()
        clock.set(offset)
        if restart:
            archiver.launch()
    set_clock(MONTH)
    archive.reaches(member.put("k", "while the clock was ahead"))
    bases = count_bases(archive)
    wait_for(lambda: count_bases(archive) >= bases + 2, "two more bases")
    assert "in the future" in archive.command("status", "--max-age=1h", code=1).out
    assert "in the future" in archive.drill(member, "--max-age=1h", code=1)["error"]
    set_clock(0)
    member.put("k", "expected")
    archive.caught_up()
    moment, expected = archive.caught_up()["time"], records(member)
    member.put("k", "mistake")
    archive.finish(archiver)
    assert archive.records("--at", moment) == expected
    assert archive.records("--rev", early)[b64("k")][0] == b64("early")
    archive.command("status", "--max-age=1h")


def test_a_local_time_needs_an_installed_zone(lab, member, archive):
    archive.finish(archive.follow(member))
    archive.env |= {"TZ": "Asia/Shanghai", "TZDIR": lab.dir}
    assert "TZ=Asia/Shanghai is not installed" in archive.command("restore", "--at", "2026-03-17 14:00", "--dry-run", code=2).err


@pytest.mark.parametrize("cause", ["frozen", "stopped"])
def test_a_time_in_a_gap_with_writes_is_an_error(member, archive, cause):
    archiver = archive.follow(member)
    freeze(archiver) if cause == "frozen" else archiver.stop()
    member.put("k", "1")
    moment = time.time() + 0.5
    wait_for(lambda: time.time() > moment + 0.5, "the gap to grow")
    archiver.resume() if cause == "frozen" else archiver.launch()
    archive.finish(archiver)
    assert "--rev 1 " in archive.command("get", "--at", utc(moment), code=2).err


@pytest.mark.parametrize("encrypted", [False, True], ids=["plain", "encrypted"])
def test_a_time_in_a_gap_without_writes_is_restored(member, archive, encrypted):
    encrypt, decrypt = archive.keygen() if encrypted else ((), ())
    member.put("k", "1")
    archive.finish(archive.follow(member, *encrypt))
    moment = utc(time.time())
    archive.finish(archive.follow(member, *encrypt))
    assert archive.records("--at", moment, *decrypt) == records(member)


@against_etcd()
def test_old_objects_expire(member, archive):
    member.put("a", "1")
    archiver = archive.follow(member, "--base-every=200ms", "--keep=400ms")
    member.put("b", "1")
    archiver.wait_for_log("removed")
    wait_for(lambda: not (archive.address / "timeline-000001/0000000002.seg").exists(), "the first segments to expire")
    archive.finish(archiver)
    archive.command("verify")
    assert count_bases(archive) >= 2
    assert archive.records() == records(member)


def test_an_operator_requests_bases_and_prunes(member, archive):
    archiver = archive.follow(member)
    for value in "123":
        revision = member.put("a", value)
        assert archive.json_lines("base-backup")[0]["revision"] == revision
    archive.caught_up()
    archive.finish(archiver)
    files, bases = sorted(archive.address.glob("*/*")), count_bases(archive)
    assert archive.json_lines("prune", "--keep=1ms", "--dry-run")[0]["bases"] == bases - 2
    assert sorted(archive.address.glob("*/*")) == files
    assert archive.json_lines("prune")[0]["bases"] == 0
    assert archive.json_lines("prune", "--keep=1ms", "--keep-bases=1")[0]["firstRevision"] == revision
    assert (count_bases(archive), archive.records()) == (1, records(member))
    archive.command("verify")
    assert "check that `snapctl archive` is running" in archive.command("base-backup", "--timeout=100ms", code=3).err


@pytest.mark.parametrize("suffix", [".base", ".seg"])
def test_a_lost_object_is_replaced_by_a_new_base(member, bucket, bucket_archive, suffix):
    archive, objects = bucket_archive, bucket.backend.objects
    archiver = archive.follow(member)
    for _ in range(2):
        archive.reaches(member.put("a", "1"))
        archive.caught_up()
        lost = max(name for name in list(objects) if name.endswith(".base")).removesuffix(".base") + suffix
        with bucket.backend.lock:
            del objects[lost]
        archiver.wait_for_log(f"taking a base backup: .*{lost.rpartition('/')[2]}")
        archive.caught_up()
    archive.finish(archiver)
    assert archive.records() == records(member)
    archive.drill(member)


def test_a_full_store_is_pruned(member, bucket, bucket_archive):
    archive, objects = bucket_archive, bucket.backend.objects
    archiver = archive.follow(member, "--base-every=100ms")
    wait_for(lambda: count_bases(archive) >= 5, "five bases")
    archive.finish(archiver)
    quota = sum(map(len, objects.values()))
    bucket.backend.rule = lambda method, key, headers, body: (
        method == "PUT" and sum(map(len, objects.values())) + len(body) > quota and s3.error(507, "InsufficientStorage"))
    member.put("a", "1")
    archiver = archive.spawn([member])
    archiver.wait_for_log("storage is full and no backup data has expired")
    archiver.kill()
    archive.spawn([member], "--keep=1ms", "--keep-bases=1")
    archive.reaches(2)


def test_a_stall_shows_in_health_metrics_and_status_but_causes_no_restart(lab, member, bucket, bucket_archive):
    systemd, url = Watchdog(lab, speedup=50), f"127.0.0.1:{lab.port()}"
    bucket_archive.follow(member, "--listen-metrics", url, env=systemd.env)
    assert [systemd.receive() for _ in range(2)] == ["READY=1", "WATCHDOG=1"]
    wait_for(lambda: http(f"http://{url}/health").status == 200, "the archiver to be healthy")
    assert "\ntruss_archiver_is_writer 1\n" in http(f"http://{url}/metrics").text
    bucket.backend.rule = lambda method, *_: method == "PUT" and s3.error(403, "AccessDenied")
    wait_for(lambda: "AccessDenied" in http(f"http://{url}/health").text, "the health check to name the cause")
    assert http(f"http://{url}/health").status == 503
    assert "\ntruss_archiver_healthy 0\n" in http(f"http://{url}/metrics").text
    assert "exceeds --max-age" in bucket_archive.command("status", "--max-age=1s", code=1).out
    wait_for(lambda: "AccessDenied" in systemd.receive(), "the status for systemd to name the cause")
    assert systemd.is_fed_after(seconds=0)


def test_a_slow_listing_feeds_the_watchdog_and_can_be_stopped(lab, member, bucket, bucket_archive):
    systemd = Watchdog(lab, speedup=50)
    bucket_archive.finish(bucket_archive.follow(member))
    bucket.backend.objects |= {f"etcd/timeline-000001/foreign-{number}": b"" for number in range(5000)}
    bucket.backend.page, bucket.backend.rule = 1, lambda *_: time.sleep(0.1)
    archiver = bucket_archive.spawn([member], env=systemd.env)
    assert systemd.is_fed_after(seconds=3)  # The health check fails after 2.3 seconds without a segment.
    assert archiver.stop() == 0 and "following" not in archiver.log


@against_etcd(everyday=False)
def test_a_burst_of_leases_keeps_its_ttls(member, archive):
    archiver = archive.follow(member)
    archiver.pause()
    for lease in range(1, 301):
        member.call("lease/grant", ID=lease, TTL=86400 + lease)
        last = member.put(f"key/{lease}", lease=lease)
    archiver.resume()
    archive.finish(archiver)
    assert leases(archive.replace(member, archive.address, "--revision", last)) == {lease: 86400 + lease for lease in range(1, 301)}
