"""All tools accept the same paths, report the same numbers, print keys alike, and leave no partial result."""
import base64
import os
import random
import re
import signal

import pytest

from e2e.repair.directories import QUICK, DataDir, put_keys
from harness import BIN, ETCD, boltctl, run, wait_for, walctl


@pytest.fixture(scope="module")
def data(module_lab):
    member = module_lab.member(ETCD, *QUICK, "--snapshot-count=20")
    put_keys(member, "key", 1, 30)
    member.put("odd\x01é\\", "x")
    member.call("kv/compaction", revision=10, physical=True)
    member.stop()
    return DataDir(member.data)


@pytest.fixture(scope="module")
def large(module_lab, data):
    """A directory that takes long enough to copy for a signal to arrive meanwhile."""
    member = module_lab.member(ETCD, *QUICK, data=data.copy(module_lab.dir / "large").path)
    for number in range(15):
        member.put(f"big{number}", base64.b64encode(random.Random(number).randbytes(1_000_000)))
    member.stop()
    return DataDir(member.data)


def tool(command, path, *flags, **options):
    program, *words = command.replace("DIR", str(path)).split()
    return run(BIN / program, *words, *flags, **options)


@pytest.mark.parametrize("suffix", ["", "/", "/member", "/member/snap", "/member/snap/db"])
@pytest.mark.parametrize("command", ["boltctl check DIR", "snapctl status DIR", "snapctl verify DIR", "walctl fsck DIR"])
def test_any_path_of_a_data_directory_is_accepted(data, command, suffix):
    tool(command, f"{data.path}{suffix}", code=0)


def test_paths_in_the_wal_directory_are_accepted(data):
    walctl("fsck", data.wal, code=0)
    walctl("fsck", ".", cwd=data.wal.parent, code=0)
    boltctl("check", ".", cwd=data.wal.parent, code=0)


@pytest.mark.parametrize("field, others", [
    ("revision", ["status", "hashkv", "verify"]), ("compactRevision", ["hashkv", "verify"]), ("consistentIndex", []), ("memberIds", [])])
def test_a_json_field_has_the_same_value_in_every_tool(data, field, others):
    expected = data.info()["etcd"][field]
    assert expected and isinstance(expected, (int, list))
    assert tool("walctl info DIR -o json", data.path).json["db"][field] == expected
    assert [tool(f"snapctl {command} DIR -o json", data.path).json[field] for command in others] == [expected] * len(others)


def test_boltctl_prints_numbers_as_json_numbers(data):
    stats = tool("boltctl stats DIR -o json", data.path).json
    assert re.fullmatch(r"[\d.]+ %", stats["fillPercent"]) and 0 < stats["fillShare"] < 1
    assert isinstance(tool("boltctl keys DIR key --limit 1 -o json", data.path).json["revision"], int)
    assert isinstance(tool("boltctl get DIR meta consistent_index -o json", data.path).json["number"], int)


def test_free_pages_are_not_live(data):
    assert [row["liveBytes"] for row in tool("boltctl top DIR -o json", data.path).json["rows"] if "free pages" in row["name"]] == [0]


@pytest.mark.parametrize("command", [
    "boltctl dump DIR key", "snapctl get DIR --prefix odd --keys-only", "walctl log DIR --prefix odd", "walctl top DIR --by key -n 100",
    "boltctl top DIR --by versions --rows 0"])
def test_unprintable_bytes_are_escaped_alike(data, command):
    assert r"odd\x01é\\" in tool(command, data.path).out


@pytest.mark.parametrize("command", [
    "boltctl compact DIR --to new", "boltctl salvage DIR --to new", "snapctl cut DIR new", "snapctl restore DIR --data-dir new"])
def test_an_interrupted_command_leaves_no_file(lab, large, command):
    program, *words = command.replace("DIR", str(large.path)).split()

    def interrupt():
        """On a busy machine the command may finish its output before the signal arrives. It is then tried again."""
        (directory := lab.unique_path("output")).mkdir()
        process = lab.spawn("env", "--default-signal=INT", BIN / program, *words, cwd=directory)
        while process.running and not os.listdir(directory):
            pass
        code = process.stop(signal.SIGINT)
        assert code in (0, 130, -signal.SIGINT), process.log
        return code != 0 and os.listdir(directory) != ["new"] and directory

    assert os.listdir(wait_for(interrupt, "an interruption")) == []


def run_into_closed_pipe(lab, *command):
    reader, writer = os.pipe()
    os.close(reader)
    with open(writer, "w") as pipe:
        lab.spawn(*command, stdout=pipe).wait()


def test_a_closed_output_pipe_does_not_stop_a_change_halfway(lab, large):
    data = large.copy(lab.dir / "data")
    inode = data.db.stat().st_ino
    run_into_closed_pipe(lab, BIN / "boltctl", "compact", data.path, "--in-place")
    boltctl("check", data.path)
    assert data.db.with_name("db.original").stat().st_ino == inode != data.db.stat().st_ino
    data.corrupt_entry(10)
    run_into_closed_pipe(lab, BIN / "walctl", "repair", data.path)
    assert data.verdict() == "CLEAN"
