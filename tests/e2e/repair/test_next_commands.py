"""Every refusal and every bad verdict ends with a next command, which succeeds or names another one. The manual's commands work too."""
import os
import random
import re
import shutil

import pytest

from e2e.repair.directories import PAGE, QUICK, make_originals, put_keys
from e2e.repair.next_commands import follow, next_command, type_in
from harness import BIN, ETCD, SOURCE, peerbench, run, snapctl
from harness.faults import overwrite


@pytest.fixture(scope="module")
def originals(module_lab):
    return make_originals(module_lab, ETCD)


@pytest.fixture
def data(lab, originals):
    return originals["full"].copy(lab.dir / "data")


def command_line(command, data, **values):
    program, *words = command.format(dir=data.path, db=data.db, **values).split()
    return [BIN / program, *words]


def assert_leads_on(lab, code, command):
    result = run(*command, cwd=lab.dir, code=code)
    assert follow(lab, result), f"there is no next command:\n{result.output}"


def copy_db(data):
    return shutil.copy(data.db, data.path.with_name("copy.db"))


def replace_with_directory(file):
    file.unlink()
    file.mkdir()


def nest(data):
    data.path.with_name("outer").mkdir()
    data.path.rename(data.path.with_name("outer") / "member")


REMEMBER = "walctl reset-members --initial-cluster s1=http://127.0.0.1:2380 {dir}"
ON_A_USELESS_FILE = {"boltctl check copy.db": 1, "boltctl salvage copy.db --to new.db": 4, "snapctl restore copy.db --data-dir new": 4}

# For each situation: the original directory, the change to it, and the exit code of each command.
SITUATIONS = {
    "intact": ("full", lambda d: None, {
        "boltctl compact {db}": 5, "boltctl salvage {db}": 5, "boltctl freelist convert {db}": 5, "snapctl restore {db} --data-dir data": 5}),
    "compacted before": ("full", lambda d: run(*command_line("boltctl compact {db} --in-place", d)), {"boltctl compact {db} --in-place": 5}),
    "remembered before": ("full", lambda d: run(*command_line(REMEMBER.replace("2380", "2381"), d)), {REMEMBER: 5}),
    "plain copy": ("full", copy_db, {
        "boltctl compact {db} --to copy.db": 5, "boltctl plot {db} --to copy.db": 5, "snapctl restore copy.db --data-dir new": 4,
        "snapctl verify copy.db": 1}),
    "copy without meta pages": ("full", lambda d: overwrite(copy_db(d), 0, bytes(2 * PAGE)), {"boltctl info copy.db": 4}),
    "corrupt entry": ("full", lambda d: d.corrupt_entry(60), {"walctl verify {dir}": 1}),
    "zeroed page": ("purged", lambda d: d.zero_page(d.leaves()[1]), {"boltctl check {dir}": 1}),
    "copy with a zeroed page": ("full", lambda d: overwrite(copy_db(d), d.leaves()[1] * PAGE, bytes(PAGE)), {
        "boltctl check copy.db": 1, "boltctl stats copy.db": 1, "boltctl pages copy.db": 1, "boltctl compact copy.db --to new.db": 4,
        "snapctl verify copy.db": 1, "snapctl hashkv copy.db": 4, "boltctl dump copy.db key": 4}),
    "random bytes": ("full", lambda d: copy_db(d).write_bytes(random.Random(1).randbytes(10 * PAGE)), ON_A_USELESS_FILE),
    "empty file": ("full", lambda d: copy_db(d).write_bytes(b""), ON_A_USELESS_FILE),
    "only meta pages": ("purged", lambda d: os.truncate(d.db, 2 * PAGE), {"walctl fsck {dir}": 13, "boltctl salvage {dir} --to new.db": 4}),
    "nested too deeply": ("full", nest, {"walctl fsck outer": 3}),
    "database is a directory": ("full", lambda d: replace_with_directory(d.db), {"walctl fsck {dir}": 5}),
    "empty database": ("full", lambda d: d.db.write_bytes(b""), {REMEMBER: 5}),
}


@pytest.mark.parametrize("situation, command", [(name, command) for name, (_, _, commands) in SITUATIONS.items() for command in commands])
def test_stopped_member(lab, originals, situation, command):
    origin, change, codes = SITUATIONS[situation]
    data = originals[origin].copy(lab.dir / "data")
    change(data)
    assert_leads_on(lab, codes[command], command_line(command, data))


@pytest.mark.parametrize("command", [
    "snapctl status {dir}", "snapctl cut {dir} new.db", "snapctl undelete --prefix key --from copy.db --to {endpoint}",
    "boltctl compact {dir} --in-place", "walctl migrate --target-version 3.6 {dir}", REMEMBER])
def test_running_member(lab, data, command):
    copy_db(data)
    member = lab.member(ETCD, *QUICK, data=data.path)
    member.put("key5", "changed")
    assert_leads_on(lab, 5, command_line(command, data, endpoint=member.endpoint))


@pytest.mark.parametrize("command", [
    "boltctl dump {db} key", "walctl dump {dir}", "walctl dump --raw {dir}", "snapctl get {db} --skip-hash-check"])
def test_output_to_a_full_disk_is_an_error(lab, data, command):
    with open("/dev/full", "w") as full:
        process = lab.spawn(*command_line(command, data), stdout=full)
    assert process.wait() == 3 and "write to standard output: No space left" in process.log


def test_a_directory_in_place_of_the_only_segment_leads_to_a_restore(lab, data):
    replace_with_directory(data.wal)
    without_wal = type_in(lab, next_command(run(*command_line("walctl repair {dir}", data), code=5)))
    [(command, result)] = follow(lab, type_in(lab, re.search("`(boltctl salvage .*)`", without_wal.err)[1]))
    assert command.startswith("snapctl restore") and result.code == 0


def test_exceeding_the_file_size_limit_leaves_no_file(lab, data):
    assert "File too large" in run("prlimit", "--fsize=8192", BIN / "boltctl", "compact", data.db, "--to", lab.dir / "limited.db", code=3).err
    assert not list(lab.dir.rglob("limited*"))


def test_peerbench_names_the_next_measurement(lab):
    """These commands are not run, because they may need programs that are not installed."""
    closed = f"http://127.0.0.1:{lab.port()}"
    assert next_command(peerbench("channels", "--target", closed, code=5)) == f"peerbench doctor --peers {closed}"
    assert next_command(peerbench("doctor", "--peers", closed, "--duration=50ms", cwd=lab.dir, code=None))
    late = peerbench("heartbeat", "--snapshot-size=1MiB", "--gaps=20", "--heartbeat-interval=1ms", "--election-timeout=1us", "--no-contrast", code=1)
    assert next_command(late) == "peerbench doctor"


def test_the_manuals_table_of_questions_gives_answers(lab):
    """The table uses the placeholders DIR, OTHER-DIR, BACKUP, KEY and ENDPOINT. Exit codes 0 and 1 both mean that a command answered."""
    rows = re.findall(r"^\| ([^|`][^|]*) \| `([^|]+)` \|$", (SOURCE / "docs/internals/tool-details.md").read_text(), re.MULTILINE)
    assert len(rows) >= 8
    member, other = cluster = lab.cluster(ETCD, ETCD, flags=["--election-timeout=1000"], start=False)
    member.data, other.data = lab.dir / "DIR", lab.dir / "OTHER-DIR"
    cluster.start()
    put_keys(member, "KEY", 1, 20)
    member.put("KEY", "0")
    snapctl("save", lab.dir / "BACKUP", "--endpoints", member.endpoint)
    member.call("kv/deleterange", key=b"KEY")

    def ask(commands):
        for command in commands:
            result = type_in(lab, command.replace("ENDPOINT", member.endpoint))
            assert result.code in (0, 1) and result.output, f"{command}: {result}"

    ask(command for question, command in rows if "stopped" not in question)
    assert member.get("KEY") == "0"
    cluster.stop()
    ask(command for question, command in rows if "stopped" in question)
