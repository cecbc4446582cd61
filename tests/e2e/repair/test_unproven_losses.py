"""No tool succeeds without data that may have been acknowledged, even if the remaining files cannot prove the loss."""
import os
import shutil

import pytest

from e2e.repair.directories import PAGE, QUICK, TORN_RECORD, DataDir, put_keys
from e2e.repair.next_commands import last_resort, next_command, type_in
from e2e.repair.test_no_false_alarm import flip_every_copy
from harness import ETCD, TRUSS, boltctl, run, snapctl, wait_for, walctl
from harness.faults import SmallDisk, overwrite

NEW_CLUSTER = "--initial-cluster=a=http://127.0.0.1:1"


def test_a_compaction_does_not_hide_what_a_salvage_has_lost(lab):
    member = lab.member(TRUSS, *QUICK)
    for number in range(60):
        member.put(f"/key/{number:02}", "." * 300)
    member.call("kv/compaction", revision=member.revision(), physical=True)
    member.put("/after")
    member.stop()
    data = DataDir(member.data)
    intact = data.db.read_bytes()
    data.db.unlink()
    pages = [intact[at:at + PAGE] for at in range(0, len(intact), PAGE)]
    corrupt = lab.write("corrupt.db", b"".join(bytes(PAGE) if b"/key/30" in page else page for page in pages))
    boltctl("salvage", corrupt, "--to", salvaged := lab.dir / "salvaged.db", code=1)
    snapctl("verify", salvaged)
    boltctl("compact", salvaged, "--to", compacted := lab.dir / "compacted.db")
    boltctl("salvage", salvaged, "--to", again := lab.dir / "again.db", code=None)
    for backup in salvaged, compacted, again:
        assert "--discard-lost" in walctl("repair", data.path, "--backup", backup, code=5).err and not data.db.exists()

    boltctl("salvage", lab.write("intact.db", intact), "--to", complete := lab.dir / "complete.db")
    walctl("repair", data.copy(lab.dir / "copy").path, "--backup", complete)

    walctl("repair", data.path, "--backup", salvaged, "--discard-lost")
    assert b"truss-incomplete" in salvaged.read_bytes() and b"truss-incomplete" not in data.db.read_bytes()
    assert 40 < member.start().count() < 61


def test_the_mark_of_a_salvage_does_not_pass_to_a_restored_member(lab):
    source = lab.member(TRUSS, *QUICK)
    put_keys(source, "key", 1, 5)
    source.put("large", "." * PAGE)  # The bucket then has its own page.
    source.stop()
    corrupt = lab.write("corrupt.db", source.db.read_bytes().replace(b"value 3", b"garbage"))
    boltctl("salvage", corrupt, "--to", salvaged := lab.dir / "salvaged.db", code=1)
    assert b"truss-incomplete" in salvaged.read_bytes()
    member = lab.member(ETCD, *QUICK, start=False)
    snapctl("restore", salvaged, *member.identity_flags)
    shutil.copy(member.db, backup := lab.dir / "backup.db")
    assert member.start().count() == 5
    member.stop()
    member.db.unlink()
    walctl("repair", member.data, "--backup", backup)


def test_a_salvage_that_has_lost_the_bucket_of_the_keys_is_marked(lab):
    source = lab.member(TRUSS, *QUICK)
    source.put("key", "small value")
    source.stop()
    corrupt = lab.write("corrupt.db", source.db.read_bytes().replace(b"small value", b"other value"))
    boltctl("salvage", corrupt, "--to", salvaged := lab.dir / "salvaged.db", code=1)
    assert b"truss-incomplete" in salvaged.read_bytes()


def test_salvage_reads_a_named_database_without_its_wal(lab):
    member = lab.member(TRUSS)
    member.put("key")
    member.stop()
    (member.data / "member/wal").rename(lab.dir / "elsewhere")
    boltctl("salvage", member.data, "--to", lab.dir / "refused.db", code=1)
    boltctl("salvage", member.db, "--to", lab.dir / "alone.db")


def test_boltctl_needs_the_wal_of_a_directory(lab):
    wal = lab.dir / "wal"
    member = lab.member(ETCD, *QUICK, f"--wal-dir={wal}")
    member.put("key")
    member.kill()
    out = lab.dir / "out.db"
    assert f"name {member.db}" in boltctl("compact", member.data, "--to", out, code=5).err and not out.exists()
    assert f"name {member.db}" in boltctl("salvage", member.data, "--to", out, code=1).err
    boltctl("compact", member.db, "--to", out, "--force")
    boltctl("salvage", member.db, "--to", out, "--force")
    boltctl("salvage", member.data, "--to", out, "--force", "--wal-dir", wal)


@pytest.mark.parametrize("emptied", [False, True])
def test_salvage_reports_a_wal_that_ends_before_the_database(lab, emptied):
    member = lab.member(TRUSS, *QUICK)
    member.put("first")
    member.stop()
    data = DataDir(member.data)
    old_wal = data.wal.read_bytes()
    member.start().put("second")
    member.stop()
    data.wal.write_bytes(b"" if emptied else old_wal)
    (data.wal.parent / "last-sync").unlink()
    report = boltctl("salvage", data.path, "--to", salvaged := lab.dir / "salvaged.db", "-o", "json", code=1).json
    assert not report["whole"] and report["affectedKeysUnknown"] and "may be missing" in report["damage"][0]
    assert b"truss-incomplete" in salvaged.read_bytes() and snapctl("status", salvaged, "-o", "json").json["liveKeys"] == 2
    boltctl("salvage", data.db, "--to", alone := lab.dir / "alone.db")
    assert b"truss-incomplete" not in alone.read_bytes()


@pytest.fixture(scope="module")
def killed(module_lab):
    """etcd with four keys. Its WAL ends with the entry of the last key, which no file shows as committed."""
    member = module_lab.member(ETCD, *QUICK)
    put_keys(member, "key", 1, 3)
    member.stop()
    old_db = member.db.read_bytes()
    member.start().put("last", "acknowledged")
    member.kill()
    data = DataDir(member.data)
    data.db.write_bytes(old_db)
    records = [line.split() for line in walctl("dump", "--raw", data.path).lines]
    last = max(number for number, record in enumerate(records) if record[2:3] == ["entry"])
    for record in records[last + 1:last + 2]:
        os.truncate(data.wal, int(record[1]))
    os.truncate(data.wal, 1 << 18)
    return data


def test_a_corrupt_last_entry_is_given_up_only_on_request(lab, killed):
    data = killed.copy(lab.dir / "data")
    snapctl("cut", data.db, backup := lab.dir / "backup.db")
    flip_every_copy(data.wal, b"acknowledged")
    before = data.wal.read_bytes()
    fsck = walctl("fsck", data.path, code=13)
    assert "refuses to start" in fsck.out and next_command(fsck) == f"walctl repair --discard-lost {data.path}"
    assert not boltctl("salvage", data.path, "--to", lab.dir / "salvaged.db", "-o", "json", code=1).json["whole"]
    for command in ["repair"], ["repair", "--backup", backup], ["reset-members", NEW_CLUSTER]:
        for flags in [], ["--dry-run"]:
            assert "--discard-lost" in walctl(*command, *flags, data.path, code=5).output and data.wal.read_bytes() == before
        copy = data.copy(lab.unique_path("copy"))
        assert "may have been acknowledged" in walctl(*command, "--discard-lost", copy.path).err
        assert copy.verdict() == "CLEAN" and snapctl("status", copy.path, "-o", "json").json["liveKeys"] == 3


@pytest.mark.parametrize("kind", [ETCD, TRUSS], ids=["etcd", "truss"])
def test_a_missing_end_is_given_up_only_on_request(lab, kind):
    member = lab.member(kind, *QUICK)
    member.put("kept")
    member.stop()
    data = DataDir(member.data)
    end = data.used_bytes()
    member.start().put("applied")
    member.stop()
    (member.data / "member/wal/last-sync").unlink(missing_ok=True)
    os.truncate(data.wal, end)
    assert not walctl("fsck", data.path, code=None).out.startswith("Run the repair")
    for command in ["repair"], ["reset-members", NEW_CLUSTER]:
        assert "--discard-lost" in walctl(*command, data.path, code=5).output
        copy = data.copy(lab.unique_path("copy"))
        walctl(*command, "--discard-lost", copy.path)
        assert snapctl("status", copy.path, "-o", "json").json["liveKeys"] == 2


def test_surgery_does_not_copy_a_corrupt_database_out_of_its_directory(lab, killed):
    data, out = killed.copy(lab.dir / "data"), lab.dir / "out.db"
    data.zero_page(data.info()["root"])
    assert f"name {data.db}" in boltctl("surgery", "revert-meta", data.path, "--to", out, code=4).err and not out.exists()
    boltctl("surgery", "revert-meta", data.db, "--to", out)


def test_a_torn_write_needs_no_flag(lab, killed):
    data = killed.copy(lab.dir / "data")
    overwrite(data.wal, data.used_bytes(), TORN_RECORD)
    boltctl("salvage", data.path, "--to", lab.dir / "salvaged.db")
    for command in ["repair"], ["reset-members", NEW_CLUSTER]:
        copy = data.copy(lab.unique_path("copy"))
        walctl(*command, copy.path)
        assert snapctl("status", copy.path, "-o", "json").json["liveKeys"] == 4


@pytest.mark.parametrize("kind", [ETCD, TRUSS], ids=["etcd", "truss-without-database"])
def test_a_loss_that_a_repair_cannot_record_needs_the_flag(lab, kind):
    cluster = lab.cluster(kind, kind, kind, flags=QUICK)
    cluster[0].put("key")
    snapctl("save", backup := lab.dir / "backup.db", "--endpoints", cluster[0].client_url)
    cluster[0].stop()
    data = DataDir(cluster[0].data)
    os.truncate(data.wal, 1 << 18)
    end = data.used_bytes()
    overwrite(data.wal, end, TORN_RECORD)
    walctl("repair", data.copy(lab.dir / "torn").path)
    overwrite(data.wal, end, TORN_RECORD + b"\xff" * 1024)
    commands = [["repair"], ["repair", "--backup", backup]]
    if kind.is_truss:
        data.db.unlink()
        (data.path / "member/wal/last-sync").unlink()
        commands.pop()
    before = data.wal.read_bytes()
    for command in commands:
        for flags in [], ["--dry-run"]:
            error = walctl(*command, *flags, data.path, code=5).err
            assert "--discard-lost" in error and "replace the member" in error and data.wal.read_bytes() == before
        copy = data.copy(lab.unique_path("copy"))
        accepted = walctl(*command, "--discard-lost", copy.path)
        assert "may have been acknowledged" in accepted.err and "reset-members" not in accepted.out and copy.verdict() == "CLEAN"
    fsck = walctl("fsck", data.path, code=10)
    if kind.is_truss:
        assert fsck.out.startswith("Start the member") and cluster[0].start().get("key") is not None
    else:
        assert fsck.out.startswith("Replace this member") and "added to cluster" in type_in(lab, next_command(fsck)).out


def test_a_corrupt_database_does_not_hide_a_corrupt_end(lab):
    member = lab.cluster(ETCD, ETCD, ETCD, flags=QUICK)[0]
    member.put("key")
    member.stop()
    data = DataDir(member.data)
    os.truncate(data.wal, 1 << 18)
    end = data.used_bytes()
    overwrite(data.db, 0, bytes(2 * PAGE))
    overwrite(data.wal, end, TORN_RECORD)
    walctl("repair", data.copy(lab.dir / "torn").path)
    overwrite(data.wal, end, TORN_RECORD + b"\xff" * 1024)
    assert "--discard-lost" in walctl("repair", data.path, code=5).err
    assert "may have been acknowledged" in walctl("repair", "--discard-lost", data.path).err and data.verdict() == "CLEAN"


def add_by_promotion(cluster, kind):
    learner = cluster.add(kind, learner=True).launch()
    learner_id = next(listed["ID"] for listed in cluster[0].call("cluster/member/list")["members"] if listed.get("isLearner"))
    wait_for(lambda: cluster[0].ctl("member", "promote", f"{int(learner_id):x}", code=None).code == 0, "the promotion")
    learner.wait_serving()


@pytest.mark.parametrize("rolls_back", [False, True], ids=["rebuild", "rollback"])
@pytest.mark.parametrize("kind", [ETCD, TRUSS], ids=["etcd", "truss"])
def test_a_database_repair_does_not_hide_a_missing_end(lab, kind, rolls_back):
    cluster = lab.cluster(kind, flags=QUICK)
    for _ in range(2):
        add_by_promotion(cluster, kind)
    member, data = cluster[0], DataDir(cluster[0].data)
    for number in range(6):
        member.put(f"early{number}", "." * (PAGE // 3))
    member.stop()
    end = data.used_bytes()
    member.start("--backend-batch-interval=1h").put("late")  # Only the last transaction, at the stop, has this key.
    for each in cluster:
        each.stop()
    (data.path / "member/wal/last-sync").unlink(missing_ok=True)
    os.truncate(data.wal, end)
    assert "--discard-lost" in walctl("reset-members", NEW_CLUSTER, data.path, code=5).err

    data.zero_leaf(of_last_transaction=rolls_back)
    assert "does not notice" not in walctl("fsck", data.path, code=None).out
    for each in cluster:
        each.kind = TRUSS
    member.launch()
    wait_for((data.path / "member/lost-data").exists, "the member to record its loss")
    cluster[1].launch()
    cluster[2].start()
    wait_for(lambda: not (data.path / "member/lost-data").exists(), "the member to catch up")
    assert member.wait_serving().get("late") is not None


@pytest.mark.parametrize("damage", ["truncated", "corrupt"])
def test_a_repair_does_not_hide_a_loss_from_a_new_cluster(lab, damage):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS)
    member, data = cluster[0], DataDir(cluster[0].data)
    member.put("kept")
    member.stop()
    end = data.used_bytes()
    member.start().put("last", "<value>")
    member.stop()
    (data.path / "member/wal/last-sync").unlink()
    if damage == "truncated":
        os.truncate(data.wal, end)
    else:
        os.truncate(data.wal, 1 << 18)
        overwrite(data.wal, data.used_bytes(), TORN_RECORD + b"\xff" * 1024)
    assert "--discard-lost" in walctl("reset-members", NEW_CLUSTER, data.path, code=5).err
    assert walctl("fsck", data.path, code=None).out.startswith("Start the member")
    assert "lost-data" in walctl("repair", data.path).out
    fsck = walctl("fsck", data.path)
    assert fsck.out.startswith("Start the member") and "reset-members --discard-lost" in last_resort(fsck)
    assert "member/lost-data records" in walctl("reset-members", NEW_CLUSTER, data.path, code=5).err
    snapctl("cut", data.path, lab.dir / "cut.db", code=4)
    snapctl("restore", data.path, "--data-dir", lab.dir / "restored", code=4)

    copy = data.copy(lab.dir / "copy").path
    walctl("reset-members", NEW_CLUSTER, "--discard-lost", copy)
    walctl("reset-members", "--undo", copy / "member/remember.undo", copy)
    walctl("reset-members", NEW_CLUSTER, copy, code=5)
    walctl("reset-members", NEW_CLUSTER, "--discard-lost", copy)
    assert lab.member(TRUSS, data=copy).count() >= 1

    assert member.start().get("last") == "<value>"
    wait_for(lambda: not (data.path / "member/lost-data").exists(), "the member to catch up")


@pytest.mark.isolated
def test_a_dry_run_fails_on_a_read_only_file_system(lab, killed):
    disk = SmallDisk(lab, lab.unique_path("disk"), 100)
    data = killed.copy(disk.path / "data")
    overwrite(data.wal, data.used_bytes(), TORN_RECORD)
    commands = ["repair"], ["reset-members", NEW_CLUSTER]
    for command in commands:
        walctl(*command, "--dry-run", data.path)
    run("mount", "-o", "remount,ro,bind", disk.path)
    for command in commands:
        for flags in [], ["--dry-run"]:
            assert "Read-only file system" in walctl(*command, *flags, data.path, code=3).err
