import json
import subprocess
import unittest

import plain_http
from subject import BIN, PATIENCE, ours_alone, post, releases, serving

UPGRADE = ["Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ=="]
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


def by_websocket(server, path, text, *fields):
    """The first message that answers a short one."""
    request = plain_http.request("GET", "/v3/" + path, [*UPGRADE, *fields])
    with plain_http.begin(server.port, request) as connection, connection.makefile("rb") as answer:
        head = list(iter(lambda: answer.readline().strip(), b""))
        assert b" 101 " in head[0], head
        connection.settimeout(PATIENCE)
        connection.sendall(bytes([0x81, 0x80 | len(text), 0, 0, 0, 0]) + text.encode())
        size = answer.read(2)[1]
        return json.loads(answer.read(size if size < 126 else int.from_bytes(answer.read(2), "big")))


class Gateway(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(serving())

    @releases("3.4", "3.5", "3.6")  # 3.7.1 gives no answer
    def test_single_calls_by_websocket(self):
        self.assertIn("header", by_websocket(self.server, "kv/put", '{"key":"YQ==","value":"Yg=="}'))
        self.assertEqual(by_websocket(self.server, "kv/range", '{"key":"YQ=="}')["kvs"][0]["value"], "Yg==")
        self.assertEqual(by_websocket(self.server, "kv/put", "{}")["message"], "etcdserver: key is not provided")
        self.assertEqual(by_websocket(self.server, "kv/put", "{]")["code"], 3)
        self.assertIn("key", by_websocket(self.server, "lock/lock", '{"name":"bA=="}'))

    def test_expect_in_any_case(self):
        request = plain_http.request("POST", "/v3/kv/range", ["Expect: 100-Continue", "Content-Length: 2"])
        with plain_http.begin(self.server.port, request) as connection:
            connection.settimeout(PATIENCE)
            self.assertEqual(connection.recv(99), b"HTTP/1.1 100 Continue\r\n\r\n")

    @releases("3.6", "3.7")
    def test_gzip_unless_its_weight_is_zero(self):
        for accepted, wanted in {"gzip": True, "br, gzip;q=0.01": True, "gzip;q=0": False, "br, gzip; q=0.000": False}.items():
            answer = plain_http.ask(self.server.port, "GET", "/metrics", ["Accept-Encoding: " + accepted])
            self.assertEqual("Content-Encoding: gzip" in answer.headers, wanted, accepted)

    @releases("3.6", "3.7")
    def test_json_errors_name_field_and_place(self):
        for path, body, why in JSON_ERRORS:
            answer = plain_http.ask(self.server.port, "POST", "/v3/" + path, body=body.encode())
            # Go's library puts a no-break space after `proto:` in some builds.
            self.assertEqual(json.loads(answer.body)["message"].replace("\xa0", " "), "proto: " + why)

    def test_an_unknown_member_is_not_found_whatever_its_urls(self):
        for urls in ([], ["nonsense"]):
            self.assertEqual(post(self.server, "cluster/member/update", ID=1, peerURLs=urls)["message"], "etcdserver: member not found")

    def test_an_update_keeps_order_and_spelling(self):
        own = post(self.server, "cluster/member/list")["members"][0]
        urls = [own["peerURLs"][0].replace("127.0.0.1", "localhost"), " " + own["peerURLs"][0]]
        self.assertEqual(post(self.server, "cluster/member/update", ID=own["ID"], peerURLs=urls)["members"][0]["peerURLs"], urls)


class WithUsers(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(serving("--bcrypt-cost=4"))
        post(cls.server, "auth/user/add", name="root", password="pw")
        post(cls.server, "auth/user/grant", user="root", role="root")
        post(cls.server, "auth/enable")

    @releases("3.6", "3.7")
    def test_401_has_a_challenge(self):
        answer = plain_http.ask(self.server.port, "POST", "/v3/kv/range", ["Authorization: x.1"], b'{"key":"YQ=="}')
        self.assertIn(" 401 ", answer.status)
        self.assertIn("Www-Authenticate: etcdserver: invalid auth token", answer.headers)

    @ours_alone
    def test_a_single_call_by_websocket_needs_a_token(self):
        ask = self.server, "kv/range", '{"key":"YQ=="}'
        self.assertEqual(by_websocket(*ask)["message"], "etcdserver: user name is empty")
        token = post(self.server, "auth/authenticate", name="root", password="pw")["token"]
        self.assertIn("header", by_websocket(*ask, "Sec-WebSocket-Protocol: Bearer, " + token))


class Ports(unittest.TestCase):
    @releases("3.7")
    def test_redirects_are_temporary_at_3_7(self):
        with serving(level="3.7") as server:
            for port, path, to in ((server.port, "/v3", "/v3/"), (server.port, "//version", "/version"),
                                   (server.port + 1, "/raft/stream", "/raft/stream/")):
                answer = plain_http.ask(port, "GET", path)
                self.assertEqual(answer.status, "HTTP/1.1 307 Temporary Redirect")
                self.assertEqual(answer.body.decode(), f'<a href="{to}">Temporary Redirect</a>.\n\n')

    @releases("3.6", "3.7")
    def test_snapctl_reaches_a_unix_socket(self):
        with serving("--listen-client-urls={client},unix://{dir}/s") as server:
            for number, endpoint in enumerate((f"unix://{server.dir}/s", f"unix:{server.dir}/s", "unix://s")):
                done = subprocess.run([BIN + "/snapctl", "save", f"{number}.db", "--endpoints", endpoint], cwd=server.dir,
                                      capture_output=True, text=True)
                self.assertEqual(done.returncode, 0, done.stderr)
