"""The log names invalid tokens and denied writes, at a bounded rate and without secrets."""
import pytest

from harness import TRUSS, b64
from harness.transcripts import Call

SECRET = "Qx7secretU"
BURST = 5


@pytest.fixture
def member(lab):
    member = lab.member(TRUSS)
    member.call("auth/user/add", name="billing", password="pw")
    member.call("lease/grant", ID=1, TTL=600)
    member.enable_auth()
    member.log_in("billing", "pw")
    return member


def lines(member, message):
    member.stop()
    assert SECRET not in member.log and b64(SECRET)[:-4] not in member.log
    return [record for record in member.records if record["msg"] == message]


def test_invalid_tokens_are_logged(member):
    old, ahead = ({"Authorization": f"{SECRET}.{index}"} for index in (1, 10**9))
    member.http("/v3/kv/range", {"key": b"k"}, headers=old)
    member.http("/v3/kv/put", {"key": b"k"}, headers=ahead)
    member.http("/v3/lock/lock", {"name": b"k", "lease": 1}, headers=old)
    Call(member, "/v3/watch", {"create_request": {"key": b"k"}}, old).finish(endless=True)
    for _ in range(100):
        member.http("/v3/kv/range", {"key": b"k"}, headers=old)
    logged = lines(member, "invalid auth token")
    assert [line["method"].rpartition("/")[2] for line in logged[:BURST]] == ["Range", "Put", "Lock", "Watch", "Range"]
    assert len(logged) < 50 and logged[0]["remote"].startswith("127.0.0.1:")


def test_denied_writes_are_logged_and_denied_reads_are_not(member):
    headers, put = {"Authorization": member.token}, {"key": b"/put", "value": SECRET.encode()}
    member.http("/v3/kv/range", {"key": b"/read"}, headers=headers)
    member.http("/v3/kv/txn", {"success": [{"request_put": put | {"key": b"/txn"}}]}, headers=headers)
    member.http("/v3/lock/lock", {"name": b"/lock", "lease": 1}, headers=headers)
    member.http("/v3/auth/user/add", {"name": "eve", "password": SECRET}, headers=headers)
    for _ in range(100):
        member.http("/v3/kv/put", put, headers=headers)
    logged = lines(member, "failed to apply request")
    assert {(line["user"], line["error"]) for line in logged} == {("billing", "etcdserver: permission denied")}
    assert "/txn" in logged[0]["request"] and "/lock" in logged[1]["request"]
    assert logged[3]["request"] == f'key: "/put" value_size:{len(SECRET)}'
    assert logged[2]["method"].endswith("UserAdd") and len(logged) < 50
