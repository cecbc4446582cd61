"""Commands that only read never keep a member from starting, and print nothing that a starting member has overwritten."""
import subprocess
import threading

import pytest

from e2e.backup.archive import compact, transact
from e2e.repair.directories import QUICK
from harness import BIN, ETCD, TRUSS, boltctl, run, snapctl, truss, wait_for


def fill(member, value):
    for batch in range(10):
        revision = transact(member, {f"/app/{batch}/{number:0300}": value * 300 for number in range(100)})
    return revision


@pytest.mark.parametrize("kind", [ETCD, truss("3.4")], ids=str)
def test_a_member_starts_and_reuses_pages_while_readers_wait_in_a_pager(lab, kind):
    member = lab.member(kind, *QUICK)
    snapctl("save", empty := lab.dir / "empty.db", "--endpoints", member.endpoint)
    fill(member, "x")
    member.stop()
    commands = [["boltctl", "dump", member.data, "key"], ["boltctl", "scan", member.data], ["snapctl", "get", member.data],
                ["snapctl", "history", member.data], ["snapctl", "diff", empty, member.data, "--values"], ["snapctl", "cut", member.data, "-"]]
    expected = [run(BIN / tool, *words, code=None).out.encode(errors="surrogateescape") for tool, *words in commands]
    readers = [lab.spawn(BIN / tool, *words, stdout=subprocess.PIPE) for tool, *words in commands]
    for reader in readers:
        reader.child.stdout.peek(1)
    member.start()
    for value in "yzw":
        compact(member, fill(member, value))
    member.stop()
    for reader, complete in zip(readers, expected):
        with reader.child.stdout as pipe:
            assert complete.startswith(pipe.read()), reader.command
        assert reader.wait() > 0 and ("changed while" in reader.log or "truncated the file" in reader.log), reader.command


def test_no_reader_locks_a_file_of_the_member_even_briefly(lab):
    member = lab.member(truss("3.6"), *QUICK)
    member.put("key", "value")
    member.stop()
    readers = {
        "walctl": ["info DIR", "verify DIR", "dump DIR", "log DIR --from-rev 2", "history DIR key", "top DIR", "fsck DIR", "survey DIR",
                   "repair DIR -n", "reset-members DIR -n --initial-cluster a=http://127.0.0.1:1", "migrate DIR -n --target-version 3.6"],
        "snapctl": ["status DIR", "verify DIR", "hashkv DIR", "diff DIR DIR", "cut DIR cut.db", "restore DIR --data-dir restored"],
        "boltctl": ["check DIR", "info DIR", "top DIR", "plot DIR", "compact DIR --to small.db", "compact DIR --in-place --dry-run",
                    "salvage DIR --to salvaged.db", "salvage DIR --dry-run", "surgery revert-meta DIR --in-place --dry-run"]}
    script = "\n".join(f"{BIN / tool} {words.replace('DIR', str(member.data))}" for tool, commands in readers.items() for words in commands)
    trace = lab.dir / "trace"
    run("strace", "-fy", "--seccomp-bpf", "-o", trace, "-e", "trace=flock,fcntl", "sh", "-ec", script, cwd=lab.dir,
        env={"ASAN_OPTIONS": "detect_leaks=0"})
    locks = [line for line in trace.read_text().splitlines() if "flock(" in line or "SETLK" in line]
    assert locks and [line for line in locks if any(f"<{path}>" in line for path in (member.db, *member.wal_files))] == []


def test_a_check_of_a_running_member_writes_nothing(lab):
    member = lab.member(ETCD, *QUICK)
    files = sorted(member.db.parent.iterdir())
    member.put("key")
    wait_for(lambda: snapctl("verify", member.data, "-o", "json").json.get("liveKeys") == 1, "a complete check")
    assert boltctl("check", member.data).lines == ["OK"]
    assert sorted(member.db.parent.iterdir()) == files


def test_verify_finds_a_corrupt_page_of_a_running_member(lab):
    member = lab.member(TRUSS, *QUICK)
    member.put("account", "amount=1000" + " " * 9000)
    member.restart().pause()
    with member.db.open("r+b") as file:
        image = file.read().replace(b"amount=1", b"amount=9")
        file.seek(0)
        file.write(image)
    assert "checksum" in snapctl("verify", member.data, code=1).out
    member.kill()


def test_verify_of_a_busy_member_reports_only_what_it_checked(lab):
    member, done = lab.member(ETCD, *QUICK, "--backend-batch-limit=1"), threading.Event()
    fill(member, "x")

    def write():
        while not done.is_set():
            member.put("counter")
    writer = threading.Thread(target=write)
    writer.start()
    try:
        for _ in range(10):
            report = snapctl("verify", member.data, "-o", "json").json
            assert report["sound"] and ("checkedInParts" in report) != ("records" in report)
    finally:
        done.set()
        writer.join()


@pytest.mark.parametrize("kind", [ETCD, TRUSS], ids=str)
def test_get_reads_the_database_of_a_running_member(lab, kind):
    member = lab.member(kind, *QUICK)
    member.put("key", "value")
    member.restart().pause()
    result = snapctl("get", member.data, "key")
    assert result.lines == ["key", "value"] and "may lack the latest writes" in result.err
    member.kill()


def test_verify_accepts_a_negative_lease_and_a_compaction_at_the_last_deletion(lab):
    member, file = lab.member(ETCD, *QUICK), lab.dir / "backup.db"
    member.call("lease/grant", ID=-5, TTL=5000)
    member.put("kept")
    revision = member.put("deleted")
    member.call("kv/deleterange", key=b"deleted")
    member.call("kv/compaction", revision=revision + 1, physical=True)
    member.ctl("snapshot", "save", file)
    assert snapctl("verify", file, "-o", "json").json["sound"]
