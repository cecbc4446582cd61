"""Passwords, files that other users might read, and values that are crafted to be costly."""
import re
from pathlib import Path

import pytest

from e2e.security.exposure import MIB, NOT_SANITIZED, grows_less_than
from harness import BIN, TRUSS, truss, wait_for

pytestmark = NOT_SANITIZED
SECRET = "pw-Qx7secretU"


def proc(member, name):
    return Path(f"/proc/{member.pid}/{name}").read_text()


def test_unknown_variables_are_logged_by_name_only(lab):
    log = lab.member(env={"ETCD_ROOT_PASSWORD": SECRET}).log
    assert "ETCD_ROOT_PASSWORD" in log and SECRET not in log


def test_command_line(lab):
    member = lab.member(TRUSS, "--enable-pprof", "--discovery-password", SECRET, f"-discovery-password={SECRET}", f"--discovery-user=me:{SECRET}",
                        f"--discovery-proxy=http://me:{SECRET}@127.0.0.1:{lab.port()}")
    for shown in member.http("/debug/vars").text, member.http("/debug/pprof/cmdline").text, proc(member, "cmdline"):
        assert "--discovery-user=me:" in shown and SECRET not in shown
    assert SECRET not in member.log


@pytest.mark.parametrize("words", [("snapctl", "archive", "--to=archive", "--every=100ms"), ("peerbench", "top", "--follow")],
                         ids=lambda words: words[0])
def test_a_tool_hides_the_password_with_which_it_logs_in(lab, words):
    member = lab.member()
    member.call("auth/user/add", name="root", password=SECRET)
    member.call("auth/user/grant", user="root", role="root")
    member.call("auth/enable")
    tool = lab.spawn(BIN / words[0], *words[1:], "--endpoints", member.endpoint, "--user", f"root:{SECRET}", cwd=lab.dir)
    wait_for(lambda: list(lab.dir.glob("archive/*/*.base")) or "leader" in tool.log, "the result of an authenticated request")
    assert "root:*" in proc(tool, "cmdline") and SECRET not in proc(tool, "cmdline")


def test_no_cores_unless_asked_for(lab):
    member = lab.member(env={"GOTRACEBACK": ""})
    assert re.search(r"core file size +0 +0 ", proc(member, "limits"))
    assert int(proc(member, "coredump_filter"), 16) == 0
    assert proc(lab.member(env={"GOTRACEBACK": "crash"}), "coredump_filter") == Path("/proc/self/coredump_filter").read_text()


def test_files_are_private(lab):
    log = lab.dir / "member.log"
    member = lab.member(TRUSS, f"--log-outputs={log}", "--snapshot-count=2")
    snapshots = wait_for(lambda: member.put("k", "v") and list(member.data.glob("member/snap/*.snap")), "a snapshot")
    assert [file for file in (log, member.db, *snapshots, *member.wal_files) if file.stat().st_mode & 0o77] == []
    assert "check file permission" not in log.read_text()


def test_open_directory_is_named(lab):
    lab.dir.chmod(0o775)
    assert re.search(f"check file permission.*{lab.dir}.*drwxrwxr-x", lab.member(data=lab.dir).log)


def test_login_at_3_4_writes_no_password(lab):
    member = lab.member(truss("3.4"))
    member.enable_auth(SECRET)
    wal = member.wal_files[0].read_bytes()
    assert wal.count(member.token.split(".")[0].encode()) > 0
    assert wal.count(SECRET.encode()) == 1  # At level 3.4, the entry that adds the user has no field for a hash.


def test_token_of_many_dots(lab):
    member = lab.member(TRUSS, f"--auth-token=jwt,priv-key={lab.certificates.ca('signer').key},sign-method=ES256")
    member.enable_auth(SECRET)
    assert member.http("/v3/kv/range", {"key": b"a"}, headers={"Authorization": "x" * 1_000_000}).status == 401
    with grows_less_than(member, 8 * MIB):
        assert member.http("/v3/kv/range", {"key": b"a"}, headers={"Authorization": "." * 1_000_000}).status == 401


def test_negative_cluster_size(lab):
    registry = lab.member()
    registry.put("/_etcd/registry/new/_config/size", "-1")
    member = lab.member(start=False).launch("--initial-cluster=", "--discovery-token=new", f"--discovery-endpoints={registry.client_url}")
    assert member.wait() == 1
    assert "size key is bad" in member.log
