"""protoc decodes etcd's WAL records, snapshot files and raft messages with Truss's schemas."""
import codecs
import http.server
import re
import threading

import pytest

from harness import SOURCE, etcd, run, wait_for
from harness.plugin import EVERY_RELEASE

pytestmark = pytest.mark.parametrize("release", EVERY_RELEASE)
PAYLOADS = {1: "etcdserverpb.Metadata", 2: "raftpb.Entry", 3: "raftpb.HardState", 5: "walpb.Snapshot"}


def decode(lab, message, data):
    (lab.dir / "input").write_bytes(data)
    schemas = [f"truss/proto/{name}.proto" for name in ("raft", "wal", "snap", "legacy")]
    text = run("sh", "-c", 'protoc "$@" <"$0"', lab.dir / "input", f"-I{SOURCE}/libs/rpc/proto", f"--decode={message}", *schemas).out
    assert not re.search(r"(?m)^ *\d", text), f"{message} lacks a field:\n{text}"
    return text


def data_of(text):
    return codecs.escape_decode(re.search(r'(?m)^data: "(.*)"$', text)[1])[0]


def records(segment):
    with open(segment, "rb") as file:
        while length := int.from_bytes(file.read(8)[:7], "little"):
            yield file.read(length + -length % 8)[:length]


def test_files(lab, release):
    member = lab.member(etcd(release), "--snapshot-count=5")
    for number in range(8):
        member.put("greeting", str(number))
    snapshot = wait_for(lambda: max(member.data.glob("member/snap/*.snap"), default=None), "a snapshot")
    member_id, payloads = member.id, ""
    member.stop()
    for record in records(member.wal_files[0]):
        text = decode(lab, "walpb.Record", record)
        if message := PAYLOADS.get(int(text.split()[1])):
            payloads += decode(lab, message, data_of(text))
    index = f"index: {int(snapshot.stem.split('-')[1], 16)}\n"
    assert [part for part in (f"NodeID: {member_id}", "Type: EntryConfChange", "greeting", f"vote: {member_id}", index) if part not in payloads] == []
    text = decode(lab, "raftpb.Snapshot", data_of(decode(lab, "snappb.Snapshot", snapshot.read_bytes())))
    assert f"voters: {member_id}" in text and index in text


def test_raft_message(lab, release):
    bodies = []

    class Peer(http.server.BaseHTTPRequestHandler):
        """Rejects the streams, so that etcd sends each message in a request of its own."""

        def do_POST(self):
            bodies.append(self.rfile.read(int(self.headers["Content-Length"])))
            self.send_response(204)
            self.end_headers()

    member, absent = cluster = lab.cluster(etcd(release), etcd(release), start=False)
    with http.server.ThreadingHTTPServer((absent.host, absent.peer_port), Peer) as peer:
        threading.Thread(target=peer.serve_forever, daemon=True).start()
        member.initial_cluster = cluster.initial_cluster
        member.launch("--pre-vote=true")
        try:
            wait_for(lambda: bodies, "a vote request")
        finally:
            peer.shutdown()
    text = decode(lab, "raftpb.Message", bodies[0])
    assert "type: MsgPreVote" in text and "term: 2\nlogTerm: 1\nindex: 2\n" in text
