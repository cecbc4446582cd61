"""The peer port."""
import os
import struct

from members import MIB, Case, Member, ask
from protobuf import number, part

RECORDS = "/members/slots/records"
REVISION_2 = struct.pack(">QcQ", 2, b"_", 0)


def crc32c(content):
    crc = 0xffffffff
    for byte in content:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    return crc ^ 0xffffffff


def announce_database(member, size):
    head = struct.pack(">QQQ", 1, size, 0) + number(1, 7) + number(3, 7)  # a MsgSnap
    return ask(member.peer_port, "/raft/snapshot/chunks", struct.pack(">II", len(head), crc32c(head)) + head, member.peer_headers())


class Peers(Case):
    def test_own_routes_want_the_cluster_id(self):
        member = Member(self)
        member.put("k", "sound")
        for path, body in {"/members/slots": number(1, 2), "/members/slots/keys": number(1, 2), RECORDS: part(1, part(1, REVISION_2))}.items():
            self.assertEqual(ask(member.peer_port, path, body).status, 412, path)
            self.assertEqual(ask(member.peer_port, path, body, member.peer_headers()).status, 200, path)

    def test_offered_value_is_not_taken(self):
        member = Member(self)
        member.put("k", "sound")
        record = part(1, b"k") + number(2, 2) + number(3, 2) + number(4, 1) + part(5, b"other")
        answer = ask(member.peer_port, RECORDS, part(1, part(1, REVISION_2) + part(2, record)), member.peer_headers())
        self.assertEqual((answer.status, member.get("k")), (200, "sound"))
        self.assertIn("kept records that a peer called wrong", member.log())

    def test_announced_database_reserves_little(self):
        member = Member(self)
        self.assertIn(b"ended early", announce_database(member, 64 * MIB).body)
        self.assertLessEqual(sum(os.path.getsize(file) for file in member.files("snap/tmp*")), 2 * MIB)
        self.assertIn(b"no space left", announce_database(member, 1 << 60).body)
