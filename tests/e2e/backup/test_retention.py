"""Retention neither deletes a backup early nor keeps everything, whatever can be read and whichever flags are omitted."""
import shutil

import pytest

from e2e.backup import s3
from e2e.backup.archive import Archive, records
from e2e.backup.test_restore import RECORDED
from harness import b64, wait_for

UNREADABLE = pytest.mark.parametrize("code", ["InvalidObjectState", "AccessDenied"])


def bases(bucket, timeline=1):
    return sorted(name for name in list(bucket.backend.objects) if name.endswith(".base") and f"timeline-{timeline:06}" in name)


def test_omitted_flags_take_the_recorded_retention(member, archive):
    archiver = archive.follow(member, "--keep=30d", "--keep-bases=100")
    for value in "123":
        member.put("a", value)
        archive.command("base-backup")
    archive.finish(archiver)
    status = archive.finish(archive.follow(member))
    assert (status["keepSeconds"], status["keepBases"]) == (30 * 86400, 100)
    pruned = archive.json_lines("prune", "--keep=1ms")[0]
    assert (pruned["bases"], pruned["keepBases"]) == (0, 100)
    pruned = archive.json_lines("prune", "--keep-bases=1")[0]
    assert (pruned["bases"], pruned["keepSeconds"]) == (0, 30 * 86400)
    archiver = archive.follow(member, "--keep=1ms", "--keep-bases=1")
    archive.finish(archiver)
    assert "shortens the archive's retention from --keep 30d0h --keep-bases 100" in archiver.log
    assert archive.json_lines("prune")[0]["bases"] >= 3
    assert [span["bases"] for span in archive.status()["spans"]] == [1]


def test_an_archive_without_a_recorded_retention_is_pruned_only_with_keep(lab):
    archive = Archive(lab, shutil.copytree(RECORDED, lab.dir / "recorded"))
    files = sorted(archive.address.glob("*/*"))
    assert "unless you pass --keep" in archive.command("prune", "--trust-clock", "--keep-bases=1", code=5).err
    assert sorted(archive.address.glob("*/*")) == files
    assert "using --keep 0s --keep-bases 2" in archive.command("prune", "--keep=1ms").err
    assert archive.json_lines("prune", "--keep=1ms", "--keep-bases=1")[0]["bases"] == 1


@UNREADABLE
def test_a_held_backup_stays_while_it_is_unreadable(member, bucket, bucket_archive, code):
    archive, flags = bucket_archive, ("--keep=1ms", "--keep-bases=1")
    member.put("a", "1")
    snapshot = archive.save(member)
    archiver = archive.follow(member, *flags)
    archive.reaches(member.put("precious", "only in timeline 1"))
    archive.replace(member, snapshot, "--keep-revisions")
    archive.wait_status(lambda status: len(status["spans"]) == 2, "a second timeline", archiver)
    bucket.backend.rule = lambda method, key, *_: method == "GET" and "timeline-000001/" in key and s3.error(403, code)
    archive.command("base-backup")
    archive.finish(archiver)
    archive.command("prune")
    assert len(bases(bucket, timeline=2)) == 1
    assert "--timeline 1" in archive.extract()[0].err
    bucket.backend.rule = lambda *_: None
    assert b64("precious") in archive.records("--timeline=1")


@pytest.mark.parametrize("fault", ["500", "reset"])
def test_a_failing_base_stops_neither_archiving_nor_retention(member, bucket, bucket_archive, fault):
    def rule(method, key, *_):
        if method == "GET" and key == broken and fault == "reset":
            raise ConnectionError
        return method == "GET" and key == broken and s3.error(500, "InternalError")
    archive = bucket_archive
    archiver = archive.follow(member)
    member.put("a", "1")
    archive.command("base-backup")
    archive.finish(archiver)
    broken, bucket.backend.rule = bases(bucket)[0], rule
    member.put("a", "2")
    archiver = archive.spawn([member], "--base-every=1s", "--keep=1h", "--keep-bases=1")
    wait_for(lambda: len(bases(bucket)) > 3, "two more bases, with pruning between them")
    assert archiver.stop() == 0 and broken in bases(bucket)
    archiver = archive.spawn([member], "--base-every=1s", "--keep=1ms", "--keep-bases=1")
    wait_for(lambda: broken not in bases(bucket), "the failing base to expire")
    archive.finish(archiver)
    assert (len(archive.reasons()), archive.records()) == (1, records(member))


def test_a_store_that_fails_every_read_is_waited_for(member, bucket, bucket_archive):
    archive = bucket_archive
    archive.finish(archive.follow(member))
    before = set(bucket.backend.objects)
    bucket.backend.rule = lambda method, key, *_: method == "GET" and key and s3.error(500, "InternalError")
    archiver = archive.spawn([member], "--keep=1ms", "--keep-bases=1")
    archiver.wait_for_log("injected by the test; retrying")
    assert set(bucket.backend.objects) == before
    bucket.backend.rule = lambda *_: None
    archive.reaches(member.put("a", "1"))
    assert len(archive.reasons()) == 1


@UNREADABLE
def test_bases_expire_although_they_become_unreadable_first(member, bucket, bucket_archive, code):
    def rule(method, key, *_):
        newest = bases(bucket)[-2:]
        return method == "GET" and len(newest) == 2 and "" < key < newest[0] and s3.error(403, code)
    bucket.backend.rule = rule
    member.put("a", "1")
    for _ in range(2):  # The ages of the unreadable bases survive a restart.
        archiver = bucket_archive.spawn([member], "--base-every=100ms", "--keep=3s")
        wait_for(lambda: len(bases(bucket)) > 2, "an unreadable base")
        oldest = bases(bucket)[0]
        wait_for(lambda: oldest not in bases(bucket), "the oldest base to expire")  # noqa: B023
        bucket_archive.finish(archiver)
    assert bucket_archive.records() == records(member)
