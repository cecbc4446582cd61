"""For each kind of corruption, `walctl fsck` gives the right verdict, and its next commands lead to a directory that etcd serves."""
import collections
import functools
import gzip
import os
import re
import shutil

import pytest

from e2e.repair.directories import PAGE, QUICK, DataDir, make_originals, put_keys
from e2e.repair.etcd_starts import start_failure
from e2e.repair.next_commands import follow, last_resort, type_in
from harness import ETCD, SOURCE, boltctl, etcd, snapctl, wait_for, walctl
from harness.faults import flip_bit, overwrite
from harness.plugin import EVERY_RELEASE

# `corrupt` receives a copy of `origin` and the directory `half`. `keys` is None if only the verdict matters.
# `says` is part of fsck's output, and `symptom` is the error with which etcd 3.4 exits.
Case = collections.namedtuple("Case", "origin corrupt verdict says symptom keys", defaults=("", "", 150))
CORRUPT = "the database is corrupt"


def edit(file, change, start=0):
    data = file.read_bytes()
    file.write_bytes(data[:start] + change(data[start:]))


def with_windows_line_ends(data):
    """A shift by a multiple of eight bytes would leave some records readable by chance, so such a line gets a second CR."""
    first, *lines = data.split(b"\n")
    return first + b"".join((b"\r\r\n" if number > 0 and number % 7 == 0 else b"\r\n") + line for number, line in enumerate(lines)) + b"\r"


def swap_segments(d, _):
    first, second = d.segments[3:5]
    aside = first.rename(d.path / "aside")
    second.rename(first)
    aside.rename(second)


def add_leftovers(d, _):
    shutil.copy(d.db, d.db.with_name("00000000000fffff.snap.db"))
    for name in "snap/tmp123", "snap/db.tmp.456", "wal/0.tmp":
        (d.path / "member" / name).touch()


def surgery(d, operation, *flags):
    boltctl("surgery", operation, d.db, *flags, "--in-place", "--discard-original", code=None)


def use_restored_db(d, half):
    restored = DataDir(d.path.with_name("backup"))
    snapctl("restore", "--keep-revisions", half.db, "--data-dir", restored.path)
    shutil.copy(restored.db, d.db)


CASES = {
    "torn-write": Case("full", lambda d, _: d.tear_tail(), "SAFE-TRIM"),
    "wal-ends-inside-a-record": Case("full", lambda d, _: os.truncate(d.wal, d.used_bytes() - 10), "SAFE-TRIM"),
    "zeroed-wal-sector": Case("full", lambda d, _: overwrite(d.wal, d.offset_of(60) // 512 * 512, bytes(512)), "COVERED"),
    "corrupt-entry": Case("full", lambda d, _: d.corrupt_entry(60), "COVERED", symptom="walpb: crc mismatch"),
    "missing-segment": Case("segmented", lambda d, _: d.segments[4].unlink(), "COVERED", symptom="wal: crc mismatch"),
    "missing-newest-segments": Case("segmented", lambda d, _: [segment.unlink() for segment in d.segments[-3:]], "COVERED"),
    "old-wal": Case("full", lambda d, half: shutil.copy(half.wal, d.wal), "COVERED"),
    "old-db": Case("full", lambda d, half: shutil.copy(half.db, d.db), "SAFE-TRIM", "the database has applied",
                   "failed to find database snapshot file"),
    "old-db-purged": Case("purged", lambda d, half: shutil.copy(half.db, d.db), "LOST", "a snapshot has replaced", keys=75),
    "empty-db": Case("full", lambda d, _: d.db.write_bytes(b""), "SAFE-TRIM", "the database is empty"),
    "no-db": Case("full", lambda d, _: d.db.unlink(), "SAFE-TRIM", "there is no database"),
    "no-db-purged": Case("purged", lambda d, _: d.db.unlink(), "LOST", "a snapshot has replaced", keys=None),
    "empty-newest-snap": Case("full", lambda d, _: d.snaps[-1].write_bytes(b""), "CLEAN", "is unusable"),
    "empty-snaps-purged": Case("purged", lambda d, _: [snap.write_bytes(b"") for snap in d.snaps], "COVERED", "is unusable"),
    "leftovers-of-a-transfer": Case("full", add_leftovers, "CLEAN"),
    "misplaced-page": Case("full", lambda d, _: surgery(d, "copy-page", "--page", d.leaves()[0], "--onto", d.leaves()[1]), "SAFE-TRIM", CORRUPT,
                           "'put' with an unexpected smaller revision"),
    "zeroed-page-purged": Case("purged", lambda d, _: d.zero_leaf(of_last_transaction=False), "UNKNOWN", CORRUPT),
    "zeroed-newest-page-purged": Case("purged", lambda d, _: d.zero_leaf(of_last_transaction=True), "SAFE-TRIM", "rolls back automatically"),
    "zeroed-page": Case("full", lambda d, _: d.zero_page(d.leaves()[0]), "SAFE-TRIM", "is corrupt", "failed to get all reachable pages"),
    "zeroed-meta-pages": Case("full", lambda d, _: overwrite(d.db, 0, bytes(2 * PAGE)), "SAFE-TRIM", CORRUPT, "invalid database"),
    "torn-meta-page": Case("full", lambda d, _: overwrite(d.db, d.info()["metaPage"] * PAGE + 40, bytes(24)), "CLEAN"),
    "wrong-freelist-page": Case("full", lambda d, _: surgery(d, "update-meta", "--meta", d.info()["metaPage"], "--freelist-page", d.leaves()[0]),
                                "SAFE-TRIM", "is corrupt", "invalid freelist page"),
}

# What copying, file transfers and full disks do to a member's files.
COPYING_CASES = {
    "empty-only-segment": Case("full", lambda d, _: d.wal.write_bytes(b""), "UNKNOWN", "no METADATA record is readable"),
    "empty-newest-segment": Case("segmented", lambda d, _: d.wal.write_bytes(b""), "UNKNOWN", "header of the last WAL segment is missing"),
    "bytes-inserted-in-wal": Case("full", lambda d, _: edit(d.wal, lambda rest: b"xyz" + rest, d.offset_of(60) + 40), "UNKNOWN", "no crash explains"),
    # The metadata record is spared, because its random IDs contain a newline only by chance.
    "wal-copied-as-text": Case("full", lambda d, _: edit(d.wal, with_windows_line_ends, d.offset_of(1)), "COVERED"),
    "swapped-segments": Case("segmented", swap_segments, "SAFE-TRIM"),
    "truncated-db-purged": Case("purged", lambda d, _: os.truncate(d.db, d.db.stat().st_size // 2), "UNKNOWN", CORRUPT),
    "only-meta-pages-purged": Case("purged", lambda d, _: os.truncate(d.db, 2 * PAGE), "UNKNOWN", CORRUPT, keys=None),
    "compressed-db": Case("full", lambda d, _: edit(d.db, gzip.compress), "SAFE-TRIM", "compressed with gzip"),
    "old-pages-over-db": Case("full", lambda d, half: overwrite(d.db, 0, half.db.read_bytes()[:20000]), "SAFE-TRIM"),
    "hash-after-db": Case("full", lambda d, _: edit(d.db, lambda data: data + bytes(range(32))), "CLEAN"),
    "restored-db-with-old-wal": Case("full", use_restored_db, "UNKNOWN", "does not belong to this WAL"),
    "unused-bits-of-a-frame": Case("full", lambda d, _: flip_bit(d.wal, d.offset_of(60) + 7, 0x78), "CLEAN"),
}


@pytest.fixture(scope="module")
def originals(module_lab):
    return functools.cache(lambda release: make_originals(module_lab, etcd(release)))


def documented_symptoms():
    """Returns the command that the manual names for each of etcd's errors."""
    guide = (SOURCE / "docs/guides/repair.md").read_text()
    command, symptoms = re.search(r"`([^`]+)` usually resolves these startup errors of etcd: (.*)", guide).groups()
    return dict.fromkeys(re.findall(r"`([^`]+)`", symptoms), command)


def assert_fsck_reports(directory, verdict, text):
    result = walctl("fsck", directory.path, code=None)
    assert result.lines[1:2] == [verdict] and text in result.output, result.output
    assert (result.lines[0] == "No repair is needed.") == (verdict == "CLEAN")
    return result


def permitted_counts(keys, steps):
    """Each revision is one key. Salvage may lose the revisions that it lists, and those after the last revision that it knows."""
    reports = [result.out for command, result in steps if command.startswith("boltctl salvage")]
    line = re.search(r"^revisions missing: *([^;\n]*)(?:; any revisions after (\d+) are unknown)?", "".join(reports[-1:]), re.MULTILINE)
    if not line:
        return {keys}
    left = keys - sum(int(last or first) - int(first) + 1 for first, last in re.findall(r"(\d+)(?: to (\d+))?", line[1]))
    return {left, left - (keys + 1 - int(line[2]))} if line[2] else {left}


def check_recovery(lab, originals, release, case):
    made = originals(release)
    directory = made[case.origin].copy(lab.dir / "data")
    case.corrupt(directory, made["half"])
    symptom = release == "3.4" and case.symptom
    if symptom:
        assert symptom in (start_failure(lab, ETCD, directory.path) or "etcd starts")
    steps = follow(lab, assert_fsck_reports(directory, case.verdict, case.says))
    if symptom:
        assert documented_symptoms().get(symptom) == ", ".join(" ".join(command.split()[:2]) for command, _ in steps)
    if case.keys is not None:
        restored = [command.rpartition("--data-dir ")[2].split()[0] for command, _ in steps if "--data-dir " in command]
        member = lab.member(etcd(release), *QUICK, data=[directory.path, *restored][-1])
        assert len(member.items()) in permitted_counts(case.keys, steps)
        member.put("after", "recovery")


@pytest.mark.parametrize("name", CASES)
@pytest.mark.parametrize("release", EVERY_RELEASE)
def test_recovery(lab, originals, release, name):
    case = CASES[name]
    if (name, release) == ("empty-snaps-purged", "3.7"):  # This release starts without .snap files.
        case = case._replace(verdict="CLEAN")
    check_recovery(lab, originals, release, case)


@pytest.mark.parametrize("name", COPYING_CASES)
def test_recovery_from_a_bad_copy(lab, originals, name):
    check_recovery(lab, originals, "3.4", COPYING_CASES[name])


def test_every_symptom_in_the_manual_is_tested():
    assert set(documented_symptoms()) == {case.symptom for case in CASES.values() if case.symptom}


def test_salvage_reports_that_a_truncated_database_may_lack_revisions(lab, originals):
    db = originals("3.4")["full"].db
    last_leaf = max(page["id"] for page in boltctl("pages", db, "-o", "json").json_lines if page["type"] == "leaf")
    result = boltctl("salvage", lab.write("short.db", db.read_bytes()[:last_leaf * PAGE]), "--dry-run", code=None)
    assert re.search(r"any revisions after \d+ are unknown|^revisions missing: *\d", result.output, re.MULTILINE)


@pytest.mark.parametrize("release", EVERY_RELEASE)
def test_a_member_that_lost_committed_entries_is_replaced(lab, release):
    cluster = lab.cluster(*[etcd(release)] * 3, flags=["--election-timeout=1000"])
    victim, directory = cluster[2], DataDir(cluster[2].data)
    put_keys(victim, "/common/", 1, 10)
    victim.stop()
    old_db = directory.db.read_bytes()
    put_keys(victim.start(), "/common/", 11, 20)
    victim.stop()
    directory.db.write_bytes(old_db)
    lost = int(walctl("log", directory.path, "--prefix", "/common/15").out.split("\t")[1])
    directory.corrupt_entry(lost)
    wait_for(cluster[0].serves, "the other members to serve")
    follow(lab, assert_fsck_reports(directory, f"LOST {lost}..{lost}", "lost"))
    cluster[0].revision()  # The member has then applied both changes.
    assert sorted(listed.get("name", "") for listed in cluster[0].call("cluster/member/list")["members"]) == ["", "m0", "m1"]


@pytest.mark.parametrize("release", EVERY_RELEASE)
def test_survey_prefers_the_majority_to_a_member_that_was_forced_to_continue_alone(lab, release):
    cluster = lab.cluster(*[etcd(release)] * 3, flags=["--election-timeout=1000"])
    alone, second, third = cluster
    put_keys(alone, "/common/", 1, 20)
    cluster.assert_same_hashes()
    for member in [*cluster.followers(), *cluster]:
        member.stop()  # The leader stops last, so that it does not wait to transfer its leadership.
    put_keys(alone.start("--force-new-cluster", *QUICK), "/alone/", 1, 30)
    alone.stop()
    third.launch()
    put_keys(second.start(), "/majority/", 1, 10)
    cluster.stop()
    for member in alone, second:
        os.truncate(member.wal_files[0], 1 << 20)
    survey = walctl("survey", alone.data, second.data, code=None)
    assert re.search(rf"^ *1 +{second.data} ", survey.out, re.MULTILINE), survey.output
    assert re.search(rf"^ *2 +{alone.data} .*10 keys.* /majority/1.*which a majority committed", survey.out, re.MULTILINE), survey.output
    assert type_in(lab, last_resort(survey)).code == 0
    assert sum(key.startswith("/majority/") for key in second.start(*QUICK).items()) == 10
