"""The log has the lines that operators search for in etcd's log, and the reason for every exit."""
import fcntl
import os
import re
import signal

import pytest

from harness import ETCD, TRUSS, run, truss

KINDS = [ETCD, truss("3.4")]
MESSAGES = ["starting an etcd server", "finished scheduled compaction", '"defragmenting"', "sending database snapshot to client",
            "successfully sent database snapshot to client", "received signal; shutting down"]
FIELDS = {
    "finished scheduled compaction": "compact-revision took",
    "finished defragmenting": "current-db-size-bytes current-db-size-in-use-bytes took",
    "starting an etcd server": "name data-dir heartbeat-interval election-timeout listen-client-urls initial-cluster quota-backend-bytes "
                               "max-request-bytes auto-compaction-mode",
}


@pytest.fixture(scope="module")
def stopped(module_lab):
    """Returns a server of each kind that has done some maintenance and has then been stopped."""
    members = {kind: module_lab.member(kind) for kind in KINDS}
    for member in members.values():
        for value in "123":
            member.put("a", value)
        member.call("kv/compaction", revision=3, physical=True)
        member.call("maintenance/defragment")
        member.ctl("snapshot", "save", module_lab.unique_path("snapshot"))
        member.stop()
    return members


@pytest.mark.parametrize("kind", KINDS, ids=str)
@pytest.mark.parametrize("message", MESSAGES)
def test_message(stopped, kind, message):
    assert message in stopped[kind].log


@pytest.mark.parametrize("message", FIELDS)
def test_fields(stopped, message):
    record = next(record for record in stopped[truss("3.4")].records if message in record["msg"])
    assert set(FIELDS[message].split()) <= set(record)


def test_the_start_names_the_release(stopped):
    record = next(record for record in stopped[truss("3.4")].records if record["msg"] == "starting an etcd server")
    version = run(TRUSS.program, "--version").out
    assert f"Truss Version: {record['truss-version']}\n" in version and record["git-sha"] in version


@pytest.mark.parametrize("kind", KINDS, ids=str)
def test_an_invalid_value_is_reported_in_the_log_file(lab, kind):
    assert lab.member(kind, start=False).launch(f"--log-outputs={lab.dir}/log", "--election-timeout=1").wait() == 1
    assert "election-timeout[1ms]" in (lab.dir / "log").read_text()


def test_a_refusal_reaches_a_log_file_beside_standard_error(lab):
    assert lab.member(TRUSS, start=False).launch(f"--log-outputs={lab.dir}/log,stderr", "--election-timeout=1").wait() == 1
    assert "election-timeout[1ms]" in (lab.dir / "log").read_text()


@pytest.fixture
def full_pipe():
    reader, writer = os.pipe()
    os.write(writer, bytes(fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ)))
    yield writer
    os.close(reader)
    os.close(writer)


@pytest.mark.parametrize(("flag", "code"), [("--election-timeout=1", 2), ("--bogus", 2), ("--log-outputs=/", 1)])
def test_a_refusal_keeps_its_exit_code_if_standard_error_is_stalled(lab, full_pipe, flag, code):
    member = lab.member(TRUSS, env={"TRUSS_WRONG_SETTING_EXITS_2": "true"}, start=False)
    assert member.launch(flag, stderr=full_pipe).wait() == code


def test_a_failed_start_exits_if_standard_error_is_stalled(lab, full_pipe):
    member = lab.member(TRUSS, start=False)
    member.data.write_text("This file is not a directory.")
    assert member.launch(stderr=full_pipe).wait() == 1


@pytest.mark.skipif(bool(os.environ.get("TRUSS_SANITIZE")), reason="sanitizers change the memory use")
def test_memory_that_cannot_be_locked_is_reported_in_the_log_file(lab):
    unprivileged = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.getuid() == 0 else []
    member = lab.member(TRUSS, wrapper=[*unprivileged, "prlimit", "--memlock=0"], start=False)
    assert member.launch(f"--log-outputs={lab.dir}/log", "--memory-mlock").wait() == 1
    assert "cannot lock memory" in (lab.dir / "log").read_text().splitlines()[-1]


@pytest.mark.parametrize("kind", KINDS, ids=str)
def test_a_log_file_that_cannot_be_opened_is_reported(lab, kind):
    member = lab.member(kind, start=False).launch(f"--log-outputs={lab.dir}")
    assert member.wait() == 1
    assert f"open {lab.dir}: is a directory" in member.log
    assert not kind.is_truss or len(member.log.splitlines()) == 1


@pytest.mark.parametrize("name", ["SIGABRT", "SIGSEGV", "SIGBUS"])
def test_a_fatal_signal_is_reported_in_the_log_file(lab, name):
    unreported = {"ASAN_OPTIONS": "handle_segv=0:handle_sigbus=0"}  # ASan would report the signal as a memory error.
    lab.member(TRUSS, f"--log-outputs={lab.dir}/log", env=unreported).stop(signal.Signals[name])
    assert re.search(f'"level":"fatal".*{name}', (lab.dir / "log").read_text())
