"""The routes that only Truss has on the peer port."""
import struct

import pytest

from e2e.security.exposure import MIB, peer_headers
from e2e.security.protobuf import number

pytestmark = pytest.mark.asan
REQUESTS = {"/members/slots": number(1, 2), "/members/slots/keys": number(1, 2)}


@pytest.fixture(scope="module")
def member(module_lab):
    member = module_lab.member()
    member.put("k", "intact")
    return member


def crc32c(content):
    crc = 0xffffffff
    for byte in content:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    return crc ^ 0xffffffff


def announce_database(member, size):
    header = struct.pack(">QQQ", 1, size, 0) + number(1, 7) + number(3, 7)  # The fields are those of a MsgSnap.
    return member.peer_http("/raft/snapshot/chunks", struct.pack(">II", len(header), crc32c(header)) + header, headers=peer_headers(member)).text


@pytest.mark.parametrize("path", REQUESTS)
def test_own_routes_require_the_cluster_id(member, path):
    assert member.peer_http(path, REQUESTS[path]).status == 412
    assert member.peer_http(path, REQUESTS[path], headers=peer_headers(member)).status == 200


def test_announced_database_reserves_little(member):
    assert "ended before the database was complete" in announce_database(member, 64 * MIB)
    assert sum(file.stat().st_size for file in member.data.glob("member/snap/tmp*")) <= 2 * MIB
    assert "no space left" in announce_database(member, 1 << 60)
