"""The gateway and the listeners respond as etcd or a standard requires."""
import functools
import json
import ssl

import pytest

from e2e.config.servers import FAST_ELECTION, ON_NEWER_RELEASES, on_truss_and_etcd
from e2e.security import http2
from e2e.security.plain_http import RawResponse, connect, head, request, websocket, websocket_message
from harness import Certificate, ClientTls, GatewayError, run, snapctl, truss

JSON_ERRORS = [
    ("kv/range", '{"range_end":5}', "(line 1:14): invalid value for bytes field rangeEnd: 5"),
    ("kv/range", '\n {"é":1,\n "é":2, "limit":{"a":1}, "key":7}', "(line 2:17): invalid value for int64 field limit: {"),
    ("kv/range", '{"sort_order":true}', "(line 1:15): invalid value for enum field sortOrder: true"),
    ("kv/range", '{"keys_only":null , "keysOnly" :true}', '(line 1:21): duplicate field "keysOnly"'),
    ("kv/range", "[1]", "syntax error (line 1:1): unexpected token ["),
    ("kv/txn", '{"success":{"a":1}}', "syntax error (line 1:12): unexpected token {"),
    ("kv/txn", '{"success":[null]}', "syntax error (line 1:13): unexpected token null"),
    ("kv/txn", '{"success":[{"requestPut":{},"request_range":{}}]}',
     '(line 1:30): error parsing "request_range", oneof etcdserverpb.RequestOp.request is already set'),
    ("lease/grant", '{"TTL":"x"}', '(line 1:8): invalid value for int64 field TTL: "x"'),
]


@pytest.fixture(scope="module")
def shared(module_lab):
    return functools.cache(lambda kind: module_lab.member(kind, *FAST_ELECTION))


@pytest.fixture
def member(shared, kind):
    return shared(kind)


def by_websocket(member, path, text, headers=()):
    """Sends a short message and returns the first response."""
    with websocket(member.client_port, "/v3/" + path, headers) as link, link.makefile("rb") as responses:
        link.sendall(websocket_message(text.encode()))
        size = responses.read(2)[1]
        return json.loads(responses.read(size if size < 126 else int.from_bytes(responses.read(2), "big")))


def with_second_listener(lab, kind, url, *flags):
    member = lab.member(kind, *FAST_ELECTION, *flags, start=False)
    return member.start(f"--listen-client-urls={member.client_url},{url}")


@on_truss_and_etcd()  # etcd 3.6.5 responds. The tested releases of etcd wait for the end of the request body, which never comes.
def test_unary_calls_by_websocket(member):
    assert "header" in by_websocket(member, "kv/put", '{"key":"YQ==","value":"Yg=="}')
    assert by_websocket(member, "kv/range", '{"key":"YQ=="}')["kvs"][0]["value"] == "Yg=="
    assert by_websocket(member, "kv/put", "{}")["message"] == "etcdserver: key is not provided"
    assert by_websocket(member, "kv/put", "{]")["code"] == 3
    assert "key" in by_websocket(member, "lock/lock", '{"name":"bA=="}')


def test_a_unary_call_by_websocket_needs_a_token(lab):
    member = lab.member(truss("3.6"))
    member.enable_auth()
    assert by_websocket(member, "kv/range", '{"key":"YQ=="}')["message"] == "etcdserver: user name is empty"
    assert "header" in by_websocket(member, "kv/range", '{"key":"YQ=="}', {"Sec-WebSocket-Protocol": f"Bearer, {member.token}"})


@ON_NEWER_RELEASES
def test_expect_ignores_case(member):
    with connect(member.client_port, head("/v3/kv/range", {"Expect": "100-Continue", "Content-Length": 2})) as link:
        assert link.recv(99) == b"HTTP/1.1 100 Continue\r\n\r\n"


@ON_NEWER_RELEASES
@pytest.mark.parametrize("accepted, encoding", [("gzip", "gzip"), ("br, gzip;q=0.01", "gzip"), ("gzip;q=0", None), ("br, gzip; q=0.000", None)])
def test_gzip_unless_its_weight_is_zero(member, accepted, encoding):
    assert member.http("/metrics", headers={"Accept-Encoding": accepted}).headers["Content-Encoding"] == encoding


@ON_NEWER_RELEASES
@pytest.mark.parametrize("path, body, error", JSON_ERRORS, ids=[error for *_, error in JSON_ERRORS])
def test_json_errors_name_field_and_position(member, path, body, error):
    # In some builds, Go's library puts a no-break space after "proto:".
    assert member.http("/v3/" + path, body).json["message"].replace("\xa0", " ") == "proto: " + error


@ON_NEWER_RELEASES
@pytest.mark.parametrize("urls", [[], ["nonsense"]], ids=str)
def test_an_unknown_member_is_not_found_whatever_its_urls(member, urls):
    with pytest.raises(GatewayError, match="^etcdserver: member not found$"):
        member.call("cluster/member/update", ID=1, peerURLs=urls)


@ON_NEWER_RELEASES
def test_an_update_keeps_order_and_spelling(member):
    urls = [member.peer_url.replace("127.0.0.1", "localhost"), " " + member.peer_url]
    assert member.call("cluster/member/update", ID=str(member.id), peerURLs=urls)["members"][0]["peerURLs"] == urls


@ON_NEWER_RELEASES
def test_401_has_a_challenge(lab, kind):
    member = lab.member(kind, *FAST_ELECTION)
    member.enable_auth()
    response = member.http("/v3/kv/range", {"key": b"a"}, headers={"Authorization": "x.1"})
    assert response.status == 401
    assert ("Www-Authenticate", "etcdserver: invalid auth token") in response.headers.items()


@on_truss_and_etcd("3.7", level="3.7")
@pytest.mark.parametrize("port, path, target", [
    ("client_port", "/v3", "/v3/"), ("client_port", "//version", "/version"), ("peer_port", "/raft/stream", "/raft/stream/")])
def test_redirects_are_temporary_at_3_7(member, port, path, target):
    response = RawResponse(connect(getattr(member, port), request("GET", path)))
    assert (response.status, response.body.decode()) == ("HTTP/1.1 307 Temporary Redirect", f'<a href="{target}">Temporary Redirect</a>.\n\n')


@ON_NEWER_RELEASES
def test_snapctl_reaches_a_unix_socket(lab, kind):
    with_second_listener(lab, kind, f"unix://{lab.dir}/s")
    for number, endpoint in enumerate([f"unix://{lab.dir}/s", f"unix:{lab.dir}/s", "unix://s"]):
        snapctl("save", f"{number}.db", "--endpoints", endpoint, cwd=lab.dir)


@ON_NEWER_RELEASES
def test_pings_are_limited_on_the_plain_port_only(lab, kind):
    port = lab.port()
    member = with_second_listener(lab, kind, f"https://127.0.0.1:{port}", *lab.certificates.issue("server", lab.certificates.ca("ca")).flags())
    for link, unlimited in (http2.Http2(member.client_port), False), (http2.over_tls(port, ClientTls(None).context), True):
        assert link.call(http2.fields(http2.RANGE), b"\x0a\x01a")
        assert all(link.ping() for _ in range(20)) == unlimited


@ON_NEWER_RELEASES
def test_a_certificate_signed_with_sha1_is_served(lab, kind):
    ca, port = lab.certificates.ca("ca"), lab.port()
    old = Certificate(lab.dir / "sha1.pem", lab.certificates.issue("server", ca).key)
    run("openssl", "req", "-x509", "-sha1", "-key", old.key, "-subj", "/CN=old", "-CA", ca.cert, "-CAkey", ca.key, "-days", 2, "-out", old.cert)
    member = with_second_listener(lab, kind, f"https://127.0.0.1:{port}", *old.flags())
    for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
        context = ClientTls(None).context
        context.maximum_version = version
        assert http2.accepts(port, context), version
    assert not kind.is_truss or '"digest":"SHA1"' in member.log
