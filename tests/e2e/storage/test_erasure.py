"""Deleted keys and values are in no snapshot, and after a defragmentation in no file but the WAL. etcd is the control."""
import pytest

from harness import ETCD, TRUSS, boltctl, snapctl, wait_for
from harness.faults import SmallDisk, flip_bit

MARK = b"MARK-OF-DELETED"


def marked_files(*paths):
    files = [file for path in paths for file in (path, *path.rglob("*")) if file.suffix != ".wal"]
    return sorted(file.name for file in files if MARK in contents(file))


def contents(file):
    try:
        return file.read_bytes()
    except (IsADirectoryError, FileNotFoundError):
        return b""


def write_marks(member):
    member.call("auth/role/add", name=MARK.decode())
    for i in range(60):
        pairs = {b"kept/%d" % i: b"k" * 3000, b"gone/%s%d" % (MARK, i): MARK, b"secret/%d" % i: MARK * 20 * i}
        member.call("kv/txn", success=[{"request_put": {"key": key, "value": value}} for key, value in pairs.items()])
    member.call("maintenance/hash")  # The request commits the database.
    assert marked_files(member.db)


def remove_marks(member, physical=True):
    member.call("kv/deleterange", key=b"gone/", range_end=b"gone0")
    member.call("kv/txn", success=[{"request_put": {"key": b"secret/%d" % i, "value": b"encrypted"}} for i in range(60)])
    member.call("kv/compaction", revision=member.revision(), physical=physical)
    member.call("auth/role/delete", role=MARK.decode())


def check_defragmentation_erases(member):
    member.call("maintenance/defragment")
    assert marked_files(member.data) == []
    member.kill()
    assert member.start().count() == 120
    assert marked_files(member.data) == []


@pytest.mark.parametrize("writer, eraser", [(ETCD, ETCD), (ETCD, TRUSS), (TRUSS, TRUSS)], ids=["etcd", "takeover", "truss"])
def test_a_defragmentation_erases_deleted_data(lab, writer, eraser):
    member = lab.member(writer)
    write_marks(member)
    remove_marks(member)
    member.kind = eraser
    check_defragmentation_erases(member.restart())


def test_a_defragmentation_covers_a_running_compaction_and_derived_files(lab):
    member = lab.member(TRUSS, "--compaction-batch-limit=1", "--compaction-sleep-interval=100ms")
    write_marks(member)
    for i in range(48):  # A database below 64 MiB gets no checkpoint.
        member.ctl("put", f"kept/{i}", "--command-timeout=60s", stdin=b"k" * 1_450_000)
    member.stop()
    member.db.with_name("db.tmp.0").write_bytes(MARK)
    member.start()
    wait_for(lambda: marked_files(member.data / "member/checkpoint"), "a checkpoint")
    member.db.with_name(f"{50:016x}.snap.db").write_bytes(MARK)
    remove_marks(member, physical=False)
    check_defragmentation_erases(member)


@pytest.mark.isolated
def test_a_defragmentation_erases_without_space_for_a_copy(lab):
    disk = SmallDisk(lab, lab.dir / "disk", 64)
    member = lab.member(TRUSS, data=lab.dir / "disk/data")
    write_marks(member)
    remove_marks(member)
    disk.fill(leave=28 << 20)
    inode = member.db.stat().st_ino
    check_defragmentation_erases(member)
    assert member.db.stat().st_ino == inode


def test_snapshots_and_transfers_have_no_deleted_data_without_a_defragmentation(lab):
    cluster = lab.cluster(TRUSS, flags=["--snapshot-count=10", "--snapshot-catchup-entries=1"])
    write_marks(cluster[0])
    remove_marks(cluster[0])
    cluster[0].ctl("snapshot", "save", lab.dir / "saved.db")
    learner = cluster.add(TRUSS, learner=True).launch()
    learner.wait_for_log("applied snapshot")
    wait_for(lambda: len(learner.items(serializable=True)) == 120, "the learner to serve")
    assert marked_files(cluster[0].db)
    assert marked_files(lab.dir / "saved.db", learner.data) == []


def test_the_tools_copy_no_deleted_data_from_etcd(lab):
    member, raw, out = lab.member(ETCD), lab.dir / "raw.db", lab.dir / "out"
    out.mkdir()
    write_marks(member)
    remove_marks(member)
    member.ctl("snapshot", "save", raw)
    assert marked_files(raw)
    snapctl("save", out / "saved.db", "--endpoints", member.endpoint)
    (out / "piped.db").write_bytes(snapctl("save", "-", "--endpoints", member.endpoint).out.encode(errors="surrogateescape"))
    member.stop()
    snapctl("cut", member.data, out / "cut.db")
    boltctl("salvage", member.data, "--to", out / "salvaged.db")
    boltctl("compact", raw, "--to", out / "compact.db")
    boltctl("freelist", "convert", raw, "--form=synced", "--to", out / "converted.db")
    boltctl("surgery", "rebuild-freelist", raw, "--to", out / "rebuilt.db")
    boltctl("surgery", "remove-bucket", raw, "--bucket=alarm", "--to", out / "removed.db")
    for snapshot in [raw, *out.iterdir()]:
        snapctl("restore", snapshot, "--data-dir", out / snapshot.stem)
        member.ctl("snapshot", "restore", snapshot, "--data-dir", lab.dir / snapshot.stem)
    assert marked_files(out) == []
    assert lab.member(TRUSS, data=out / "raw").count() == 120


def test_boltctl_gives_a_corrupt_snapshot_no_new_hash(lab):
    member, raw, copy = lab.member(ETCD), lab.dir / "raw.db", lab.dir / "copy.db"
    member.put("key", MARK)
    member.ctl("snapshot", "save", raw)
    flip_bit(raw, raw.read_bytes().index(MARK))
    for command in ["compact"], ["freelist", "convert"]:
        assert "sha256" in boltctl(*command, raw, "--to", copy, code=4).err
        assert not copy.exists()
    for operation in ["rebuild-freelist"], ["remove-bucket", "--bucket=alarm"]:
        assert "hash is wrong" in boltctl("surgery", *operation, raw, "--to", copy, "--force", code=1).out
        assert "sha256" in snapctl("restore", copy, "--data-dir", lab.dir / "restored", code=4).err


def test_boltctl_does_not_hide_a_truncated_or_extended_hash(lab):
    raw = lab.dir / "raw.db"
    lab.member(ETCD).ctl("snapshot", "save", raw)
    for image in raw.read_bytes()[:-7], raw.read_bytes() + b"\n":
        for command in ["compact"], ["freelist", "convert"]:
            assert "SHA-256" in boltctl(*command, lab.write("odd.db", image), "--to", lab.dir / "copy.db", code=4).err


def test_only_the_erasure_of_a_piped_snapshot_needs_a_scratch_directory(lab):
    def save(member, *flags, **options):
        return snapctl("save", "-", "--endpoints", member.endpoint, *flags, env={"TMPDIR": lab.dir / "missing"}, **options)

    member = lab.member(ETCD)
    failed = save(member, code=3)
    assert failed.out == "" and "--keep-free-pages" in failed.err
    save(member, "--keep-free-pages")
    (lab.dir / "scratch").mkdir()
    save(member, "--scratch", lab.dir / "scratch")
    assert list((lab.dir / "scratch").iterdir()) == []
    save(lab.member(TRUSS, name="truss"))
