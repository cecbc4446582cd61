"""Requests that no well-behaved peer sends: garbage, oversized lengths, wrong cluster IDs, unknown senders and partial snapshots."""
from e2e.security.plain_http import CHUNKED, FORM, head, request
from e2e.security.protobuf import number, part

STRANGER = 4660
SILENCE = "silence in"


def framed(content):
    return len(content).to_bytes(8, "big") + content


class PeerRequests(dict):
    """Maps each case's name to the bytes of its request. The names depend only on the release."""

    def __init__(self, release, cluster="1", own=1, removed="2"):
        self.release, self.cluster, self.own, self.removed = release, cluster, own, removed
        self.peer = {"X-Server-From": f"{STRANGER:x}", "X-Server-Version": "3.4.23", "X-Min-Cluster-Version": "3.0.0", "X-Etcd-Cluster-Id": cluster}
        for add in self.add_silence, self.add_headers, self.add_raft, self.add_streams, self.add_snapshots, self.add_members, self.add_raw:
            add()

    def add(self, name, path, method="GET", headers=(), body=None):
        assert name not in self, name
        self[name] = request(method, path, headers, body)

    def post(self, path, bodies):
        for name, body in bodies.items():
            self.add(f"{path}, {name}", path, "POST", self.peer, body)

    def message(self, kind, to=None):
        """Returns a raftpb.Message of term 1 from an unknown sender. By default it is addressed to the server."""
        return number(1, kind) + number(2, to or self.own) + number(3, STRANGER) + number(4, 1)

    def add_silence(self):
        """These bodies stop in the middle. Truss responds after five seconds, and etcd after ten."""
        for path in "/raft", "/raft/snapshot", "/leases", "/members/hashkv", "/members":
            self[f"{SILENCE} a POST to {path}"] = head(path, (self.peer if "raft" in path else {}) | {"Content-Length": 100}) + b"abc"
        self[f"{SILENCE} a GET with a body"] = head("/members", {"Content-Length": 5}, "GET")

    def add_headers(self):
        for path, method, body in ("/raft", "POST", self.message(9)), ("/raft/snapshot", "POST", b""), ("/raft/stream/message/1", "GET", b""):
            self.add(f"{path} without headers", path, "POST", body=b"")
            for name, change in {
                "no version": {"X-Server-Version": None},
                "version too old": {"X-Server-Version": "2.3.8"},
                "no minimum": {"X-Min-Cluster-Version": None},
                "minimum too new": {"X-Min-Cluster-Version": "4.0.0"},
                "no cluster": {"X-Etcd-Cluster-Id": None},
                "other cluster": {"X-Etcd-Cluster-Id": "1234"},
                "padded cluster": {"X-Etcd-Cluster-Id": "0" + self.cluster},
                "cluster in capitals": {"X-Etcd-Cluster-Id": self.cluster.upper()},
            }.items():
                self.add(f"{path}, {name}", path, method, self.peer | change | FORM, body)

    def add_raft(self):
        self.post("/raft", {"garbage": b"\xff" * 5, "half a field": b"\x0a\x7f", "endless varint": b"\x08" + b"\xff" * 10, "field 0": b"\x00\x01"})
        if self.release != "3.7":  # etcd 3.7 takes these for unknown fields.
            self.post("/raft", {"wrong wire type": b"\x0a\x01\x08", "group": b"\x0b\x0c"})
        self.post("/raft", {f"message type {kind}": self.message(kind) for kind in (*range(7), *range(8, 25), 99, 1000)})
        self.add("/raft, chunked", "/raft", "POST", self.peer | CHUNKED, self.message(9))
        self.post("/raft", {"a megabyte of garbage": b"\xff" * 1000000})
        if self.release != "3.4":  # etcd 3.4 crashes on the length, and accepts messages that are addressed to another member.
            self.post("/raft", {"length of 2^63": b"\x3a" + b"\xff" * 8 + b"\x7f", "empty": b"", "to another member": self.message(9, 7)})

    def add_streams(self):
        for name, path in {
            "no such stream": "/other/1", "no sender": "/message/", "no stream": "/", "no slash": "", "longer path": "/message/1/2",
            "sender that is no number": "/message/xyz", "sender of 65 bits": "/msgapp/1ffffffffffffffff", "sender with a sign": "/msgapp/-1",
            "sender 0": "/message/0", "unknown sender": f"/message/{STRANGER:x}", "unknown sender in capitals": "/msgapp/ABCD",
            "from itself": f"/message/{self.own:x}", "removed sender": f"/message/{self.removed}", "padded sender": f"/msgapp/000{self.removed}",
        }.items():
            self.add(f"/raft/stream, {name}", f"/raft/stream{path}", headers=self.peer | {"X-Raft-To": f"{self.own:x}"})

    def add_snapshots(self):
        snapshot = self.message(7) + part(9, part(2, part(1, b"") + number(2, 1) + number(3, 1)))
        self.post("/raft/snapshot", {
            "empty": b"", "half a length": bytes(4), "half an envelope": bytes(7) + b"\x0a\x08\x07", "envelope of garbage": framed(b"\xff" * 3),
            "no snapshot": framed(self.message(8)), "envelope of length 0": framed(b""), "half a database": framed(snapshot) + b"\xab\xcd"})
        if self.release != "3.4":  # The handler of etcd 3.4 crashes on these lengths.
            self.post("/raft/snapshot", {f"length {length:#x}": length.to_bytes(8, "big") + b"\xaa\xbb" for length in (2 << 40, 1 << 63, 2**64 - 1)})

    def add_members(self):
        routes = "/members /version /leases /leases/internal /members/promote/1 /members/hashkv /raft/probing /downgrade/enabled".split()
        for path in *routes, "/raft", "/raft/snapshot", "/raft/stream/message/1":
            self.add(f"PUT {path}", path, "PUT", body=b"")
            self.add(f"HEAD {path}", path, "HEAD")
        for path in (*(route + "/" for route in routes), "/nothing", "/", "/members/x", "/members/promote", "/raft/", "/raft/probing/x",
                     "/v3/kv/range", "/metrics", "/health", "/debug/vars", "/members", "/version", "/raft/probing"):
            self.add(f"GET {path}", path)
        for member in "x", "", "-1", "0x10", "99999999999999999999", "7", "1/2":
            self.add(f"promote '{member}'", f"/members/promote/{member}", "POST", body=b"")
        for body in ("", "{", "[]", "null", '{"revision":"1"}', '{"revision":1.5}', '{"revision":99999999999999999999}', '{"revision":1000000}',
                     '{"revision":-1}', '{"nothing":1}', '{"revision":2} x', '{"REVISION":2}', '{"revision":null}', "{}", '{"revision":2}'):
            self.add(f"hashkv {body}", "/members/hashkv", body=body.encode())
        self.post("/leases", {"unknown lease": b"\x08\x07", "garbage": b"\xff\xff", "empty": b""})
        self.post("/leases/internal", {"garbage": b"\xff\xff", "unknown lease": b"\x0a\x02\x08\x07"})
        if self.release != "3.4":  # Later releases added these checks.
            self.post("/leases", {"a megabyte of garbage": b"\xff" * 1000000})
            self.add("hashkv of another cluster", "/members/hashkv", headers={"X-Etcd-Cluster-Id": "1234"}, body=b"{}")

    def add_raw(self):
        self.update({
            "raw: no HTTP": b"hello\r\n\r\n",
            "raw: bad version": b"GET / HTTP/9.9\r\nHost: x\r\n\r\n",
            "raw: no host": b"GET /version HTTP/1.1\r\n\r\n",
            "raw: two lengths": b"POST /raft HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\nContent-Length: 3\r\n\r\n{}",
            "raw: negative length": b"POST /raft HTTP/1.1\r\nHost: x\r\nContent-Length: -1\r\n\r\n{}",
        })
