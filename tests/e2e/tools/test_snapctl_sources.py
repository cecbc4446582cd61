"""snapctl with pipes, damaged files, busy members and a cluster's own history as its sources."""
import gzip
import threading

import pytest

from e2e.backup.archive import Archive, against_etcd, compact, transact, twin_of
from e2e.repair.directories import QUICK
from harness import BIN, ETCD, TRUSS, GatewayError, boltctl, etcdctl, run, snapctl
from harness.faults import flip_bit


def delete(member, prefix):
    return int(member.call("kv/deleterange", key=prefix.encode(), range_end=prefix.encode() + b"~")["header"]["revision"])


def undelete(member, *flags, **options):
    return snapctl("undelete", "--to", member.endpoint, "--command-timeout=60s", *flags, **options)


@pytest.fixture(scope="module")
def saved(module_lab):
    """An etcd member, and the bytes of its snapshot."""
    member = module_lab.member(ETCD, *QUICK)
    transact(member, {"account": "amount=1000", "large": "x" * 300_000})
    result = snapctl("save", "-", "--endpoints", member.endpoint, cwd=module_lab.dir)
    assert "sha256" in result.err
    return member, result.out.encode(errors="surrogateescape")


def test_etcd_restores_what_save_and_cut_write_to_standard_output(lab, saved):
    for image in saved[1], snapctl("cut", "-", "-", stdin=saved[1]).out.encode(errors="surrogateescape"):
        etcdctl("snapshot", "restore", lab.write("piped.db", image), "--data-dir", lab.unique_path("data"))


def test_standard_input_is_read_like_a_file_and_leaves_nothing(lab, saved):
    (member, image), scratch = saved, lab.dir / "scratch"
    scratch.mkdir()
    file, piped = lab.write("backup.db", image), {"stdin": image, "env": {"TMPDIR": scratch}, "cwd": scratch}
    for tool, *words in [(snapctl, "status"), (snapctl, "hashkv"), (snapctl, "verify"), (snapctl, "get"), (snapctl, "history"),
                         (snapctl, "diff", file), (snapctl, "undelete", "--only=account", "--to", member.endpoint, "--from"),
                         (boltctl, "check"), (boltctl, "stats")]:
        assert tool(*words, "-", **piped).out == tool(*words, file).out
    snapctl("restore", "-", "--data-dir", lab.dir / "data", **piped)
    boltctl("compact", "-", "--to", lab.dir / "small.db", **piped)
    run("bash", "-c", f"{BIN}/snapctl diff <(cat small.db) - <data/member/snap/db", cwd=lab.dir)
    assert list(scratch.iterdir()) == []
    assert "missing" in snapctl("verify", "-", "--scratch", lab.dir / "missing", stdin=image, code=3).err


def test_a_broken_pipe_is_an_error_on_both_sides(lab, saved):
    member, image = saved
    run("bash", "-o", "pipefail", "-c", f"{BIN}/snapctl save - --endpoints {member.endpoint} | head -c 1", code=3)
    for size in -32, -33, 8192:
        snapctl("restore", "-", "--data-dir", lab.dir / "data", stdin=image[:size], code=4)
        assert not (lab.dir / "data").exists()


def test_no_command_accepts_a_wrong_or_partial_checksum(lab):
    member, file = lab.member(ETCD, *QUICK), lab.dir / "backup.db"
    member.put("account", "amount=1000")
    member.ctl("snapshot", "save", file)
    for image in file.read_bytes().replace(b"amount=1", b"amount=9"), file.read_bytes()[:-5]:
        file.write_bytes(image)
        for words in ["cut", file, lab.dir / "cut.db"], ["cut", file, "-"], ["get", file], ["history", file], ["hashkv", file]:
            assert snapctl(*words, code=4).out == ""
        undelete(member, "--only=account", "--from", file, code=4)
        assert not (lab.dir / "cut.db").exists()


def test_a_lost_meta_page_shows_in_every_exit_code(lab):
    member = lab.member(ETCD, *QUICK)
    member.put("key", "value")
    member.restart().stop()
    flip_bit(member.db, 40)
    for command, *words in ["cut", lab.dir / "cut.db"], ["restore", "--data-dir", lab.dir / "data"], ["status"], ["hashkv"], ["verify"]:
        assert "meta page 0" in snapctl(command, member.data, *words, "-o", "json", code=1).out
    for command, *words in ["get", "--only=absent"], ["history"], ["diff", member.data]:
        assert "meta page 0" in snapctl(command, member.data, *words, code=4).err


def test_a_page_with_a_wrong_checksum_is_never_printed(lab):
    member = lab.member(TRUSS, *QUICK)
    member.put("account", "amount=1000" + " " * 3000)
    member.stop()
    member.db.write_bytes(member.db.read_bytes().replace(b"amount=1", b"amount=9"))
    for command, *words in ["get"], ["history"], ["hashkv"], ["status"], ["diff", member.data], ["cut", "-"]:
        assert snapctl(command, member.data, *words, code=4).out == ""


def test_history_does_not_call_a_change_absent_that_it_could_not_read(lab):
    member, archive = lab.member(TRUSS, *QUICK), Archive(lab)
    archiver = archive.follow(member)
    for key in "abc":
        archive.reaches(member.put(key))
    archive.finish(archiver)
    archive.command("history", "--timeline=9", code=2)
    sorted(archive.address.glob("*/*.seg"))[-2].unlink()
    archive.command("history", "--only=absent", code=4)
    compact(member, member.revision())
    assert "was compacted" in snapctl("history", archive.save(member), "--only=absent", code=1).err


def test_diff_reads_busy_members_at_one_revision(lab):
    cluster, done = lab.cluster(TRUSS, TRUSS), threading.Event()

    def write():
        revision = 0
        while not done.is_set():
            revision = cluster[0].put("counter", str(revision))
    transact(cluster[0], {f"large/{number}": "x" * 20_000 for number in range(60)})
    writer = threading.Thread(target=write)
    writer.start()
    try:
        for _ in range(10):
            report = snapctl("diff", cluster[0].endpoint, cluster[1].endpoint, "--command-timeout=60s", "-o", "json").json
            assert report["revisionA"] == report["revisionB"]
    finally:
        done.set()
        writer.join()


def test_diff_shows_the_writes_that_one_member_lacks(lab):
    member = lab.member(TRUSS, *QUICK)
    twin = twin_of(lab, member)
    member.put("key")
    snapctl("diff", member.endpoint, twin.endpoint, code=1)
    snapctl("diff", twin.endpoint, member.endpoint, code=1)
    snapctl("diff", twin.endpoint, member.endpoint, "--rev=1")


@against_etcd()
def test_undelete_finds_the_latest_deletions_in_the_history(lab, kind):
    member = lab.member(kind, *QUICK)
    undelete(member, "--prefix=app/", code=1)
    member.put("app/compacted")
    compact(member, delete(member, "app/"))
    first = transact(member, {"app/a1": "old", "app/a2": "2", "app/b": "3", "app/kept": "old", "other": "5"})
    delete(member, "app/a1")
    transact(member, {"app/a1": "1", "app/kept": "4"})
    for prefix in "app/a", "app/b", "other":
        delete(member, prefix)
    assert "compaction at revision" in undelete(member, "--only=app/compacted", code=1).err
    undelete(member, "--prefix=app/", "--from", "", code=2)
    everything = "--prefix=app/", f"--deleted-at={first}..{member.revision()}"
    assert undelete(member, *everything, "--dry-run", "-o", "json").json["restored"] == 3
    for restored in 3, 0:
        assert undelete(member, *everything, "-o", "json").json["restored"] == restored
        assert member.items() == {"app/a1": "1", "app/a2": "2", "app/b": "3", "app/kept": "4"}
    assert "1 key has" in undelete(member, "--only=app/a1", "--rev", first, code=5).out
    undelete(member, "--only=app/a1", "--rev", first, "--from", member.endpoint, "--if-changed=overwrite")
    assert member.get("app/a1") == "old"


@against_etcd()
def test_undelete_restores_whatever_the_member_accepted(lab, kind):
    member = lab.member(kind, *QUICK, "--max-request-bytes=20000", "--max-txn-ops=4")
    for number in range(9):
        member.put(f"app/{number}", "x" * 2000 * number)
    key = "app/" + "k" * 500
    size = 19_000
    for step in 100, 10, 1:  # Finds the largest value that the member accepts.
        with pytest.raises(GatewayError):
            while True:
                member.put(key, "x" * (size + step))
                size += step
    before = member.items()
    snapctl("save", file := lab.dir / "backup.db", "--endpoints", member.endpoint)
    delete(member, "app/")
    assert undelete(member, "--prefix=app/", "--from", file, "--dry-run", "-o", "json", code=1).json["tooLarge"] == 1
    undelete(member, "--prefix=app/", "--from", file, "--dry-run", "--unguarded")
    assert member.count() == 0
    assert "--unguarded" in undelete(member, "--prefix=app/", "--from", file, code=1).err
    assert member.count() == 0
    undelete(member, "--prefix=app/", "--from", file, "--unguarded")
    assert member.items() == before
    delete(member, "app/")
    member.restart("--max-request-bytes=18000")
    for flags in [], ["--unguarded"]:
        result = undelete(member, "--prefix=app/", "--from", file, *flags, code=1)
        assert f"too-large {key}" in result.out and "--unguarded" not in result.err and member.count() == 0
    undelete(member, *(f"--only=app/{number}" for number in range(9)), "--from", file)
    assert member.count() == 9


@against_etcd()
def test_an_endpoint_gives_the_same_keys_and_history_as_its_snapshot(lab, kind):
    member, file = lab.member(kind, *QUICK), lab.dir / "backup.db"
    snapctl("history", member.endpoint, code=1)
    revisions = [transact(member, {"app/a": f'{{"n":{n}}}', "app/b": "b", "other": "c"}) for n in range(3)]
    delete(member, "app/b")
    for compacted in None, revisions[1], member.put("other"):
        if compacted:
            member.ctl("compact", "--physical", compacted)
        snapctl("save", file, "--endpoints", member.endpoint)
        for words in ["get"], ["history", "--changes"]:
            live, stored = (snapctl(*words, source, "--prefix=app/", "-o", "json").out for source in (member.endpoint, file))
            assert live == stored
    assert "was compacted" in snapctl("history", member.endpoint, "app/b", code=1).err
    assert "endpoint" in snapctl("history", member.data, code=5).err
    assert "--only" in snapctl("get", file, "--key=app/a", code=2).err


def test_no_advice_reads_a_consumed_pipe():
    for data in b"text", gzip.compress(b"text"):
        assert "next: snapctl status --help" in snapctl("status", "-", stdin=data, code=4).err
