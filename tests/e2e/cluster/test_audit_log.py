"""The audit log names the client of every revision or reports a gap, as docs/guides/audit-log.md says, and never delays the member."""
import collections
import contextlib
import itertools
import json
import os
import re
import resource
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from e2e.manual.pages import block
from e2e.proxy.proxies import start_proxy
from e2e.security import http2, protobuf
from harness import TRUSS, GatewayError, Transient, b64, run, wait_for, walctl
from harness.certificates import ClientTls
from harness.faults import SmallDisk
from harness.transcripts import Call

DROPPED = "truss_audit_log_dropped_lines_total"
# This jq program selects the lines that may have deleted the key $k. It decodes the escaped keys, and compares their bytes.
DELETIONS = r"""
def hex: reduce (ascii_downcase | explode[]) as $digit (0; 16 * . + $digit % 87 % 48);
def utf8: @uri | split("%") | (.[0] | explode[]), (.[1:][] | (.[:2] | hex), (.[2:] | explode[]));
def bytes: [scan("\\\\(?:x..|u.{4}|U.{8}|.)|[^\\\\]+") |
  if .[:1] != "\\" then utf8 elif length == 4 then .[2:] | hex elif length > 4 then [.[2:] | hex] | implode | utf8
  else {a: 7, b: 8, t: 9, n: 10, v: 11, f: 12, r: 13}[.[1:]] // explode[1] end];
($k | bytes) as $key |
def covers: .key == $k or (.range_end and (.key // "" | bytes) <= $key and (.range_end | bytes | . == [0] or $key < .));
select(.revision and ((.truncated and .keys == null) or
  any((.keys[]? | select(.op == "delete" and .deleted != 0)), .unlisted_deletions; covers)))"""


def audited(lab, level, *flags, directory=None, **options):
    """Starts a member, and returns it with the directory of its audit log."""
    directory = directory or lab.unique_path("audit")
    return lab.member(TRUSS, f"--audit-log={level}", f"--audit-log-file={directory}/audit.log", *flags, **options), directory


def lines(directory, pattern="*.log"):
    """Returns the complete lines. A running member may be writing another one."""
    return [json.loads(line) for path in sorted(directory.glob(pattern)) for line in path.read_text().split("\n")[:-1]]


def follow(name, directory, **env):
    return [json.loads(line) for line in run("bash", "-o", "pipefail", "-c", block(name).text, cwd=directory, env=env).lines]


def deletions_of(key, directory):
    return [json.loads(line) for line in run("jq", "-c", "--arg", "k", key, DELETIONS, *sorted(directory.glob("*.log"))).lines]


def reported_revisions(log, newest):
    """Returns the revisions that the gap lines of one member cover."""
    covered, last = set(), 0
    for line in log:
        if line.get("reason") in ("start", "dropped", "unattributed") and "to_revision" in line:
            covered.update(range(line.get("from_revision", last + 1), min(line["to_revision"], newest) + 1))
        last = line.get("revision", last)
    return covered


def test_the_guide_finds_who_deleted_a_key_with_certificates_and_no_users(lab):
    member, directory = audited(lab, "writes", tls=lab.mutual_tls)
    for key in "/named", "/range/a", "/zzz", '/odd"\\\t':
        member.ctl("put", key, "v")
    revoked, expiring = (member.ctl("lease", "grant", 600).out.split()[1], member.ctl("lease", "grant", 4).out.split()[1])
    member.ctl("put", "/expired", "v", f"--lease={expiring}")
    member.ctl("put", "/revoked", "v", f"--lease={revoked}")
    for words in ["/named"], ["/named"], ['/odd"\\\t'], ["--prefix", "/range/"], ["--from-key", "/z"]:
        member.ctl("del", *words)
    member.ctl("lease", "revoke", revoked)
    wait_for(lambda: not member.ctl("get", "/expired").out, "the lease to expire")
    member.stop()

    for key, operation in ("/named", "DeleteRange"), ("/range/a", "DeleteRange"), ("/zzz", "DeleteRange"), ("/revoked", "LeaseRevoke"):
        revision = re.findall(r"revision (\d+)", walctl("history", member.data, key).out)[-1]
        (line,) = follow("audit-who-deleted", directory, REV=revision)
        assert [line] == deletions_of(key, directory)
        assert (line["operation"], line["certificate"], line["result"]) == (operation, "client", "OK")
        assert line["address"].startswith("127.0.0.1:") and line["user_agent"].startswith("grpc-go")
    assert len(deletions_of(r'/odd\"\\\t', directory)) == 1
    (line,) = deletions_of("/expired", directory)
    assert (line["event"], line["lease"]) == ("lease_expiry", expiring)
    assert [line["certificate"] for line in lines(directory) if line.get("operation") == "LeaseGrant" and line["lease"] == expiring] == ["client"]
    assert not deletions_of("/never", directory) and not follow("audit-missing", directory)
    assert "Range" not in [line.get("operation") for line in lines(directory)]
    assert [lines(directory)[end]["reason"] for end in (0, -1)] == ["start", "stop"]


def test_the_logged_keys_decode_to_their_bytes_and_cover_unlisted_deletions(lab):
    member, directory = audited(lab, "writes")
    keys = {r"\x01": b"\x01", r"a\t": b"a\t", "a!": b"a!", r"a\"": b'a"', r"a\\x00": b"a\\x00", "az": b"az", r"a\x80": b"a\x80",
            "aéz": "aéz".encode(), r"a\u202e": "a\u202e".encode(), "a😀": "a😀".encode(), r"a\xff": b"a\xff", "b" * 5000: b"b" * 5000}
    deletions = {key: [] for key in keys.values()}
    for first, end in (b"\0", b"\0"), (b"a", b"a\xff"), *itertools.pairwise([*deletions][:-1]), (b"b" * 5000, b""):
        revision = member.put(first) + 1
        member.call("kv/deleterange", key=first, range_end=end)
        for key, revisions in deletions.items():
            revisions.extend([revision] * (key == first or first < key < end or end == b"\0"))
    lease = member.call("lease/grant", TTL=600)["ID"]
    leased = [f"c{index:03}" + "x" * 3000 for index in range(100)]
    member.call("kv/txn", success=[{"request_put": {"key": b64(key), "lease": lease}} for key in leased])
    member.call("lease/revoke", ID=lease)
    member.stop()
    for text, key in keys.items():
        assert [line["revision"] for line in deletions_of(text, directory)] == deletions[key], text
    assert [line["operation"] for line in deletions_of(leased[-1], directory)] == ["DeleteRange", "LeaseRevoke"]


@pytest.mark.asan
def test_the_proxy_names_its_client_and_no_client_replaces_its_own_address(lab):
    member, directory = audited(lab, "writes")
    proxy = start_proxy(lab, TRUSS, "grpc-proxy", f"--endpoints={member.endpoint}")
    claim = http2.field("user-agent", "job") + http2.field("truss-forwarded-for-bin", b64('other"\n\n' + "x" * 5000))
    addresses = []
    for port in proxy.port, member.client_port:
        client = http2.Http2(port)
        addresses.append(f"127.0.0.1:{client.link.getsockname()[1]}")
        assert client.call(http2.fields(http2.PUT) + claim, protobuf.part(1, b"key"))
        assert client.call(http2.fields("/etcdserverpb.Lease/LeaseGrant") + claim, protobuf.number(1, 600))
    proxy.kill()
    member.stop()
    log = [line for line in lines(directory) if line["event"] == "request"]
    assert [line["forwarded_for"] for line in log[:2]] == [{"address": addresses[0], "user_agent": "job"}] * 2
    assert [(line["address"], line["user_agent"], line.get("certificate")) for line in log[2:]] == [(addresses[1], "job", None)] * 2
    assert len(log[-1]["forwarded_for"]["certificate"]) == 256


def test_a_certificate_without_a_common_name_is_shown_by_its_first_alternative_name(lab):
    member, directory = audited(lab, "writes", tls=lab.mutual_tls)
    admin, names = member.client_tls, ["URI:spiffe://example.org/app", "IP:192.0.2.1", "email:app@example.org", "DNS:root"]
    for name in names:
        member.client_tls = ClientTls(admin.ca, lab.certificates.issue("unnamed", admin.ca, f"{name},DNS:second", subject="/O=example"))
        member.ctl("put", "grpc", "v")
        member.put("gateway")
    shown = [name.partition(":")[2] for name in names]
    assert all(f'"certificate":"{name}"' in member.http("/top").text for name in shown)
    member.ctl("user", "add", "root:hidden")
    member.ctl("auth", "enable")
    assert "permission denied" in member.ctl("get", "grpc", code=1).err  # The alternative name is never a user.
    member.stop()
    assert [line["certificate"] for line in lines(directory) if line.get("operation") == "Put"] == [name for name in shown for _ in range(2)]


@pytest.mark.asan
def test_lines_name_users_and_contain_no_secret_and_no_control_character(lab):
    member, directory = audited(lab, "all", "--log-level=debug", "--warning-apply-duration=1ns")
    member.http("/v3/kv/put", {"key": b'\xff\x00"\n', "value": b"hidden"}, headers={"User-Agent": '"\t\x9b\\' + "x" * 5000})
    member.enable_auth("hidden")
    member.call("auth/user/add", name="alice", password="hidden")
    member.call("auth/user/changepw", name="alice", password="hidden-too")
    with pytest.raises(GatewayError):
        member.call("auth/authenticate", name="alice", password="hidden-wrong")
    leader = member.call("election/campaign", name=b"election", value=b"hidden")["leader"]
    member.call("election/proclaim", leader=leader, value=b"hidden")
    member.call("election/resign", leader=leader)
    member.call("lock/unlock", key=member.call("lock/lock", name=b"lock")["key"])
    lab.spawn("curl", "-sN", "--noproxy", "*", "-H", f"Authorization: {member.token}", f"{member.client_url}/v3/watch",
              "-d", json.dumps({"create_request": {"key": b64("watched")}}))
    wait_for(lambda: any(line["event"] == "stream_message" for line in lines(directory)), "the watch to be logged")
    newest = member.revision()
    member.stop()

    text, log = (directory / "audit.log").read_text(), lines(directory)
    assert all(secret not in text for secret in ("hidden", b64("hidden"), member.token, "$2")) and text.replace("\n", "").isprintable()
    by_operation = {line.get("operation"): line for line in log if line["event"] == "request"}
    assert by_operation["Put"]["keys"] == [{"op": "put", "key": r'\xff\x00\"\n'}] and len(by_operation["Put"]["user_agent"]) < 300
    assert (by_operation["Authenticate"]["target_user"], by_operation["Authenticate"]["result"]) == ("alice", "InvalidArgument")
    assert {by_operation[name]["user"] for name in ("UserChangePassword", "Lock", "Unlock", "Range")} == {"root"}
    assert [(line["user"], line["keys"][0]["key"]) for line in log if line["event"] == "stream_message"] == [("root", "watched")]
    writes = [line for line in log if "revision" in line]
    assert [line["revision"] for line in writes] == list(range(2, newest + 1))
    assert [(line["via"], line["user"]) for line in writes[1:]] == [(via, "root") for via in ("Campaign", "Proclaim", "Resign", "Lock", "Unlock")]

    stats = [record for record in member.records if record["msg"] == "request stats"]
    assert "hidden" not in member.log and any(record["user"] == "root" and record["response type"].endswith("/Range") for record in stats)
    assert all(record["remote"].startswith("127.0.0.1:") for record in stats)


@pytest.mark.parametrize("level", ["writes", "all"])
def test_logins_to_the_status_views_are_logged(lab, level):
    member, directory = audited(lab, level, "--enable-ui")
    member.call("auth/user/add", name="alice", password="hidden")
    member.enable_auth("hidden")
    for path, login in ("/ui", "root:hidden-wrong"), ("/top", "alice:hidden"), ("/ui", "root:hidden"):
        member.http(path, headers={"Authorization": "Basic " + b64(login), "User-Agent": "browser"})
    member.stop()
    logins = [(line["via"], line["target_user"], line["result"]) for line in lines(directory) if line.get("user_agent") == "browser"]
    assert logins == [("/ui", "root", "Unauthenticated"), ("/top", "alice", "PermissionDenied")] + [("/ui", "root", "OK")] * (level == "all")
    assert "hidden" not in (directory / "audit.log").read_text()


def test_a_slow_apply_names_its_client(lab):
    member = lab.member(TRUSS, "--warning-apply-duration=1ns", start=False).launch()
    wait_for(lambda: member.put("key"), "a put")
    # The member's own entries at startup may have used up the burst of messages.
    wait_for(lambda: member.put("key") and any(record.get("request") == "Put" and record["remote"].startswith("127.0.0.1:")
                                               for record in member.records if record["msg"] == "apply request took too long"), "the message")


def write_until(stop, member, number):
    """Makes revisions in every way, and abandons the calls that take long."""
    def call(path, **fields):
        return member.call(path, timeout=1, **fields)
    for round_number in itertools.takewhile(lambda _: not stop.wait(0.01), itertools.count()):
        key = f"/{number}/{round_number}".encode()
        with contextlib.suppress(Transient):
            lease = call("lease/grant", TTL=2)["ID"]
            call("kv/txn", success=[{"request_put": {"key": key + end, "lease": lease}} for end in (b"a", b"b")])
            call("kv/deleterange", key=key + b"a")
            call("lock/unlock", key=call("lock/lock", name=key, lease=lease)["key"])
            if round_number % 2:
                call("lease/revoke", ID=lease)


@pytest.mark.tsan
@pytest.mark.parametrize("fault", ["pause", "kill"])
def test_every_revision_has_one_line_or_a_gap_across_a_leader_change(lab, fault):
    cluster, directory, stop = lab.cluster(TRUSS, TRUSS, TRUSS, start=False), lab.unique_path("audit"), threading.Event()
    for member in cluster:
        member.flags += ["--audit-log=writes", f"--audit-log-file={directory}/{member.name}.log"]
    cluster.start()

    def make_progress(member):
        goal = wait_for(member.revision, "a revision") + 60
        wait_for(lambda: member.revision() >= goal, "more writes")

    with ThreadPoolExecutor(6) as pool, contextlib.ExitStack() as cleanup:
        cleanup.callback(stop.set)
        writers = [pool.submit(write_until, stop, cluster[number % 3], number) for number in range(6)]
        leader = cluster.leader()
        survivor = next(member for member in cluster if member is not leader)
        make_progress(survivor)
        getattr(leader, fault)()
        cluster.leader(among=[member for member in cluster if member is not leader])
        make_progress(survivor)
        leader.resume() if fault == "pause" else leader.start()
        make_progress(leader)
    for writer in writers:
        writer.result()
    wait_for(lambda: survivor.count() == 0, "all leases to expire")
    newest = max(wait_for(member.revision, "a revision") for member in cluster)
    cluster.stop()

    log = [line for member in cluster for line in lines(directory, f"{member.name}.log")]
    counts = collections.Counter(line["revision"] for line in log if "revision" in line)
    missing = set(range(2, newest + 1)) - set(counts)
    assert set(counts.values()) == {1} and "lease_expiry" in {line["event"] for line in log}
    assert missing <= reported_revisions(lines(directory, f"{leader.name}.log"), newest) if fault == "kill" else not missing


def test_the_guide_lists_missing_revisions(lab):
    log = lab.write("audit.log", "".join(f'{{"revision":{revision}}}\n{{"event":"gap"}}\n' for revision in (7, 2, 3, 8, 10)))
    logs = lab.unique_path("audit")
    logs.mkdir()
    log.rename(logs / log.name)
    assert follow("audit-missing", logs) == [{"from": 4, "to": 6}, {"from": 9, "to": 9}]


def test_the_file_is_rotated_between_lines_and_a_torn_line_is_ended(lab):
    directory = lab.unique_path("audit")
    directory.mkdir()
    (directory / "audit.log").write_text('{"event":"torn"}')
    member, _ = audited(lab, "writes", '--log-rotation-config-json={"maxsize":1}', directory=directory)
    newest = write_long_lines(member, 6)
    member.stop()
    sizes = [path.stat().st_size for path in directory.iterdir()]
    assert len(sizes) == 2 and max(sizes) <= 1 << 20
    assert sorted(line["revision"] for line in lines(directory) if "revision" in line) == list(range(2, newest + 1))


def test_a_deleted_file_is_created_again_or_its_lines_count_as_dropped(lab):
    member, directory = audited(lab, "writes")
    wait_for(lambda: lines(directory), "the first line")
    (directory / "audit.log").unlink()
    revision = member.put("key")
    wait_for(lambda: revision in [line.get("revision") for line in lines(directory)], "a new file")
    shutil.rmtree(directory)
    member.put("key")
    wait_for(lambda: member.metrics()[DROPPED] == 1, "a dropped line")


def test_a_file_size_limit_drops_lines_and_does_not_end_the_member(lab):
    limit, directory = 1 << 30, lab.unique_path("audit")
    directory.mkdir()
    with open(directory / "audit.log", "wb") as sparse:
        sparse.truncate(limit)
    member, _ = audited(lab, "writes", '--log-rotation-config-json={"maxsize":2000}', directory=directory)
    resource.prlimit(member.pid, resource.RLIMIT_FSIZE, (limit, limit))
    member.put("key")
    wait_for(lambda: member.metrics()[DROPPED] > 0, "a dropped line")
    member.put("key")
    (directory / "audit.log").unlink()


def write_long_lines(member, count):
    """Writes revisions whose lines have 240 kB each, and returns the last revision."""
    puts = [{"request_put": {"key": b"%04000d" % number}} for number in range(60)]
    return [int(member.call("kv/txn", success=puts)["header"]["revision"]) for _ in range(count)][-1]


@pytest.mark.isolated
def test_a_full_disk_drops_whole_lines_and_reports_them(lab):
    disk = SmallDisk(lab, lab.unique_path("audit"), 1)
    member, directory = audited(lab, "writes", directory=disk.path)
    wait_for(lambda: lines(directory), "the first line")
    disk.fill()
    newest = write_long_lines(member, 3)
    wait_for(lambda: member.metrics()[DROPPED] == 3, "three dropped lines")
    disk.free()
    wait_for(lambda: sum(line.get("lines", 0) for line in lines(directory)) == 3, "the report")
    member.put("after")
    member.stop()
    assert reported_revisions(lines(directory), newest) == {1, 2, 3, 4}
    assert [line["revision"] for line in lines(directory) if "revision" in line] == [5]


@pytest.mark.tsan
def test_a_hung_output_blocks_neither_requests_nor_the_shutdown(lab):
    directory = lab.unique_path("audit")
    directory.mkdir()
    os.mkfifo(directory / "audit.log")
    lab.defer(os.close, os.open(directory / "audit.log", os.O_RDWR))  # This reader never reads.
    member, _ = audited(lab, "writes", directory=directory)
    wait_for(lambda: write_long_lines(member, 12) and member.metrics()[DROPPED] > 0, "dropped lines")
    assert member.stop() == -15


def test_a_withdrawal_after_a_lost_permission_names_the_caller(lab):
    member, directory = audited(lab, "writes")
    member.call("auth/user/add", name="alice", password="secret")
    member.call("auth/user/grant", user="alice", role="root")
    member.call("lease/grant", ID=1, TTL=600)
    member.put("lock/holder")
    member.enable_auth()
    token = member.call("auth/authenticate", name="alice", password="secret")["token"]
    call = Call(member, "/v3/lock/lock", {"name": b"lock", "lease": 1}, {"Authorization": token})
    wait_for(lambda: member.get("lock/1") is not None, "the waiter's key")
    member.call("auth/user/revoke", name="alice", role="root")
    call.connection.close()
    wait_for(lambda: member.get("lock/1") is None, "the withdrawal")
    member.stop()
    assert [line["user"] for line in lines(directory) if line.get("via") == "Lock" and "revision" in line] == ["alice", "alice"]
    assert b"withdrawn by the member for user alice" in member.wal_files[0].read_bytes()


def test_a_file_that_cannot_be_opened_stops_the_start(lab):
    member, _ = audited(lab, "writes", directory=lab.write("not-a-directory", ""), start=False)
    assert member.launch().wait() == 1 and "--audit-log-file" in member.last_line and not member.data.exists()
