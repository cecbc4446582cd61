"""A member keeps the promise of each fix for etcd's published advisories. Each test's name starts with the first group of its GHSA ID."""
import itertools

import pytest

from e2e.proxy.proxies import start_proxy
from e2e.security import http2
from e2e.security.plain_http import connect, receive_until, request
from harness import BIN, SOURCE, TRUSS, ClientTls, NoResponse, b64, etcdctl, http, run, truss, wait_for, walctl
from harness.faults import overwrite

PASSWORDS = {"root": "pw-Qx7rootU", "alice": "pw-Qx7aliceU"}
ANONYMOUS, DENIED = "user name is empty", "permission denied"
DISARM = {"action": "DEACTIVATE", "alarm": "NOSPACE"}
KEY_A = {"key": b"a"}

# Alice may read and write [b, d) and write w. Carol has no password. Lease 7 holds a key that only root may access.
SETUP = [
    ("kv/put", {"key": b"b", "value": b"1"}), ("kv/put", {"key": b"w", "value": b"secret"}),
    ("lease/grant", {"ID": 7, "TTL": 600}), ("kv/put", {"key": b"a", "value": b"secret", "lease": 7}),
    ("auth/user/add", {"name": "alice", "password": PASSWORDS["alice"]}), ("auth/user/add", {"name": "carol", "options": {"no_password": True}}),
    ("auth/role/add", {"name": "r"}), ("auth/role/grant", {"name": "r", "perm": {"permType": "READWRITE", "key": b"b", "range_end": b"d"}}),
    ("auth/role/grant", {"name": "r", "perm": {"permType": "WRITE", "key": b"w"}}),
    ("auth/user/grant", {"user": "alice", "role": "r"}), ("auth/user/grant", {"user": "root", "role": "root"}), ("auth/enable", {}),
]


def txn(operation, **fields):
    return {"success": [{f"request_{operation}": fields}]}


# Each case has a user, a path, a request and a part of the response.
CALLS = {
    **{f"q8m4 anonymous {path} {body.get('action', '')}".strip(): (None, path, body, ANONYMOUS) for path, body in [
        ("cluster/member/list", {}), ("maintenance/alarm", {"action": "GET"}), ("maintenance/alarm", DISARM), ("maintenance/status", {}),
        ("lease/grant", {"TTL": 60}), ("lease/leases", {}), ("lease/timetolive", {"ID": 7}), ("lease/revoke", {"ID": 7}),
        ("kv/compaction", {"revision": 2})]},
    "q8m4 user compacts": ("alice", "kv/compaction", {"revision": 2}, DENIED),
    "q8m4 user disarms": ("alice", "maintenance/alarm", DISARM, DENIED),
    "q8m4 user lists members": ("alice", "cluster/member/list", {}, '"members"'),
    "q8m4 root compacts": ("root", "kv/compaction", {"revision": 2}, '"revision"'),
    "rfx7 forbidden nested put": ("alice", "kv/txn", txn("txn", **txn("put", key=b"a", value=b"x")), DENIED),
    "rfx7 forbidden nested range": ("alice", "kv/txn", txn("txn", **txn("range", key=b"a")), DENIED),
    "rfx7 permitted nested put": ("alice", "kv/txn", txn("txn", **txn("put", key=b"b", value=b"x")), '"succeeded"'),
    "x35m previous value of a write-only key": ("alice", "kv/txn", txn("put", key=b"w", value=b"x", prev_kv=True), DENIED),
    "x35m lease with a forbidden key": ("alice", "kv/txn", txn("put", key=b"b", value=b"x", lease=7), DENIED),
    "x35m put of a write-only key": ("alice", "kv/txn", txn("put", key=b"w", value=b"x"), '"succeeded"'),
    **{f"4993 empty password of {name}": (None, "auth/authenticate", {"name": name, "password": ""}, "authentication failed")
       for name in ("carol", "alice")},
}
UNIT_TESTS = {
    "m332": ("tests/libs/wal/damage_test.cc", "damage that crc and protobuf can't see is refused by meaning"),
    "65rp": ("tests/libs/wal/artefact_test.cc", "writing goes on where a real log ends"),
    "6jwv": ("tests/libs/bolt/corrupt_test.cc", "bolt corrupt: each byte of a file changed in turn"),
}


class Server:
    """A member with users, every kind of listener, and a revocation list for all listeners that use TLS."""

    def __init__(self, lab):
        ca = lab.certificates.ca("ca")
        self.tls = {name: ClientTls(ca, lab.certificates.issue(name, ca)) for name in ("good", "root", "revoked")}
        good, crl = self.tls["good"].certificate, lab.certificates.revoke("crl", ca, lab.certificates["revoked"])
        self.member = member = lab.member(truss("3.6"), start=False)
        member.peer_tls, self.grpc_url = self.tls["good"], f"http://127.0.0.1:{lab.port()}"
        self.ports = {"grpc": lab.port(), "web": lab.port(), "metrics": lab.port(), "peer": member.peer_port}
        self.urls = {name: f"https://127.0.0.1:{port}" for name, port in self.ports.items()}
        member.start("--log-level=debug", f"--listen-client-urls={self.grpc_url},{self.urls['grpc']}", f"--advertise-client-urls={self.grpc_url}",
                     f"--listen-client-http-urls={member.client_url},{self.urls['web']}", f"--listen-metrics-urls={self.urls['metrics']}",
                     *good.flags(), f"--trusted-ca-file={ca.cert}", "--client-cert-auth", f"--client-crl-file={crl}",
                     *good.flags("peer-"), f"--peer-trusted-ca-file={ca.cert}", "--peer-client-cert-auth", f"--peer-crl-file={crl}",
                     "--host-whitelist=127.0.0.1,db.example", "--cors=http://console.example:8080")
        self.silent = {name: connect(self.ports[name]) for name in ("grpc", "peer")}  # They time out while the other tests run.
        etcdctl("--endpoints", self.grpc_url, "user", "add", f"root:{PASSWORDS['root']}")
        for path, body in SETUP:
            member.call(path, body)
        self.auth = {name: {"Authorization": member.call("auth/authenticate", name=name, password=password)["token"]}
                     for name, password in PASSWORDS.items()}

    def post(self, user, path, body, **headers):
        return self.member.http("/v3/" + path, body, headers=self.auth.get(user, {}) | headers)

    def ctl(self, user, *words):
        return etcdctl("--endpoints", self.grpc_url, "--user", f"{user}:{PASSWORDS[user]}", *words, code=None).output


@pytest.fixture(scope="module")
def server(module_lab):
    return Server(module_lab)


def responds(url, tls):
    try:
        return bool(http(url + "/version", tls=tls.context))
    except NoResponse:
        return False


@pytest.mark.parametrize("file, name", UNIT_TESTS.values(), ids=UNIT_TESTS)
def test_unit_test_still_exists(file, name):
    assert f'TEST_CASE("{name}")' in (SOURCE / file).read_text().replace("\n", "")


@pytest.mark.parametrize("user, path, body, expected", CALLS.values(), ids=CALLS)
def test_authorization(server, user, path, body, expected):
    assert expected in server.post(user, path, body).text


@pytest.mark.parametrize("end, expected", [("\0", DENIED), ("e", DENIED), ("d", '"created":true}}')], ids=["open", "too wide", "permitted"])
def test_xg4h_a_watch_requires_permission_for_its_whole_range(server, end, expected):
    body = f'{{"create_request":{{"key":"Yg==","range_end":"{b64(end)}"}}}}'.encode()
    with connect(server.member.client_port, request("POST", "/v3/watch", server.auth["alice"], body)) as link:
        assert expected in receive_until(link, b"}\n").decode()


@pytest.mark.parametrize("user, expected", [("alice", DENIED), ("root", "keys([a])")])
def test_3p4g_the_keys_of_a_lease_require_read_permission(server, user, expected):
    assert expected in server.ctl(user, "lease", "timetolive", 7, "--keys")


def test_vjg6_the_log_explains_why_a_user_without_a_password_was_rejected(server):
    server.post(None, "auth/authenticate", {"name": "carol", "password": ""})
    reason = "password was given for no password user"
    wait_for(lambda: any(reason in str(record) for record in server.member.records if record.get("user") == "carol"), "the reason in the log")


def test_h6xx_a_certificate_names_the_user_of_grpc_calls_only(server):
    assert etcdctl("--endpoints", server.urls["grpc"], *server.tls["root"].flags, "get", "a").lines == ["a", "secret"]
    assert "CommonName of client" in http(server.urls["web"] + "/v3/kv/range", KEY_A, tls=server.tls["root"].context).text


@pytest.mark.parametrize("host, expected", [("rebound.example", "Host header was unrecognized"), ("db.example", '"kvs"')])
def test_wf43_plain_http_requires_a_listed_host(server, host, expected):
    assert expected in server.post("root", "kv/range", KEY_A, Host=host).text


def test_5gjm_only_listed_origins_get_cors_headers(server):
    listed = "http://console.example:8080"
    assert server.post("root", "kv/range", KEY_A, Origin=listed).headers["Access-Control-Allow-Origin"] == listed
    assert "access-control" not in str(server.post("root", "kv/range", KEY_A, Origin="http://other.example").headers).lower()


@pytest.mark.parametrize("listener", ["grpc", "web", "metrics", "peer"])
def test_3wh4_the_revocation_list_applies_to_every_listener(server, listener):
    for name in "good", "revoked":
        tls = server.tls[name]
        accepted = http2.accepts(server.ports[listener], tls.context) if listener == "grpc" else responds(server.urls[listener], tls)
        assert accepted == (name == "good"), name
    server.member.wait_for_log("rejected connection.*revoked")


@pytest.mark.parametrize("version, cipher, accepted", [
    ("-tls1_1", "DEFAULT:@SECLEVEL=0", False), ("-tls1_2", "ECDHE-ECDSA-NULL-SHA:@SECLEVEL=0", False),
    ("-tls1_2", "AECDH-AES128-SHA:@SECLEVEL=0", False), ("-tls1_2", "ECDHE-ECDSA-AES128-GCM-SHA256", True)])
def test_5x4g_old_versions_and_weak_ciphers_are_off(server, version, cipher, accepted):
    good = server.tls["good"].certificate
    result = run("openssl", "s_client", "-connect", f"127.0.0.1:{server.ports['web']}", "-cert", good.cert, "-key", good.key,
                 version, "-cipher", cipher, code=None)
    assert (f"Cipher is {cipher}" if accepted else "Cipher is (NONE)") in result.output


def test_2xhq_a_gateway_that_is_its_own_endpoint_does_not_start(lab, server):
    own = f"127.0.0.1:{lab.port()}"
    result = run(BIN / "member", "gateway", "start", f"--listen-addr={own}", f"--endpoints=127.0.0.1:{server.ports['web']},{own}", code=None)
    assert result.code != 0 and "that the proxy itself listens on" in result.output


def test_wr2v_j86v_h8g9_clients_of_a_gateway_verify_the_member_behind_it(lab, server):
    """A gateway checks no certificate, however it found its endpoints. It passes TLS through, so the client checks each connection."""
    url = "https://" + start_proxy(lab, TRUSS, "gateway", f"--endpoints=127.0.0.1:{server.ports['web']}", probe=False).address
    wait_for(lambda: responds(url, server.tls["good"]), "a response through the gateway")
    assert not responds(url, ClientTls(lab.certificates.ca("stranger"), server.tls["good"].certificate))


def test_gmph_no_password_is_in_the_log_the_metrics_or_a_debug_page(server):
    assert "secret" in server.ctl("root", "get", "a")
    pages = {path: server.member.http(path, headers=server.auth["root"]).text
             for path in ("/metrics", "/debug/vars", "/debug/requests", "/debug/events", "/debug/pprof/cmdline")} | {"log": server.member.log}
    assert "\netcd_server_has_leader 1" in pages["/metrics"]
    assert [name for name, text in pages.items() for password in PASSWORDS.values() if password in text] == []


def test_528j_passwords_are_stored_only_as_hashes(server):
    files = {file: file.read_bytes() for file in server.member.data.rglob("*") if file.is_file()}
    assert any(b64("$2a$04$")[:9].encode() in files[file] for file in server.member.wal_files)
    assert [file for file, content in files.items() for password in PASSWORDS.values() if password.encode() in content] == []


def test_chh6_the_data_directory_is_private(server):
    assert [path for path in (server.member.data, *server.member.data.rglob("*")) if path.stat().st_mode & 0o77] == []


@pytest.mark.parametrize("flag", ["snapshot-count", "max-request-bytes", "max-wals", "auto-compaction-retention"])
def test_9gp7_pm3m_negative_numbers_are_rejected(lab, flag):
    member = lab.member(start=False).launch(f"--{flag}=-1")
    assert member.wait() in (1, 2)
    assert len(member.log.splitlines()) == 1 and not member.data.exists()


def test_p4g4_a_wal_record_that_claims_2_to_the_56_bytes_is_rejected(lab):
    member = lab.member(truss("3.6"))
    for number in range(20):
        member.put("k", str(number))
    member.stop()
    wal, offset = member.wal_files[0], 0
    content = wal.read_bytes()
    for record in itertools.count():  # A frame is a length of 8 bytes and a record padded to 8 bytes. Byte 9 is the type, and 2 is an entry.
        if record > 9 and content[offset + 9] == 2:
            break
        offset += 8 + (int.from_bytes(content[offset:offset + 2], "little") + 7) // 8 * 8
    overwrite(wal, offset, b"\xff" * 7 + b"\0")
    forged = hash(wal.read_bytes())
    assert f'"offset":{offset}' in walctl("verify", "-o", "json", member.data, code=None).output
    assert member.launch("--log-level=error", "--auto-repair=false").wait() == 1
    [line] = member.log.splitlines()
    assert wal.name in line and f"offset {offset};" in line
    assert hash(wal.read_bytes()) == forged
    member.start()  # By default the member repairs the WAL, because its database holds the entry.
    assert member.get("k") == "19"


@pytest.mark.parametrize("listener", ["grpc", "peer"])
def test_6vch_a_silent_tls_connection_is_closed(server, listener):
    with server.silent[listener] as link:
        assert link.recv(1) == b""
