"""A single member repairs its database from its own WAL, and needs no supervisor for that."""
import contextlib
import re

import pytest

from harness import TRUSS, wait_for
from harness.clients import GatewayError, NoResponse
from harness.faults import overwrite

VALUE = b"precious" * 100


@pytest.mark.parametrize("damage, finder", [("value", "read"), ("page", "read"), ("value", "compare"), ("page", "commit")])
def test_a_single_member_repairs_itself_twice_without_exiting(lab, damage, finder):
    member = lab.member(TRUSS)
    for repairs in 1, 2:
        value = b"%d%s" % (repairs, VALUE)
        for i in range(30):
            member.put(f"key{i}", value if i == (29 if finder == "commit" else 10) else "v" * 800)
        member.call("maintenance/hash")  # The request commits the database.
        expected = member.items()
        for found in re.finditer(value, member.db.read_bytes()):
            offset, size = (found.start() + 100, 64) if damage == "value" else (found.start() // 4096 * 4096, 4096)
            overwrite(member.db, offset, bytes(size))
        with contextlib.suppress(GatewayError, NoResponse):
            if finder == "compare":
                put = {"request_put": {"key": b"key0", "value": b"v" * 800}}
                member.call("kv/txn", compare=[{"key": b"key10", "target": "VALUE", "value": value}], success=[put])
            elif finder == "commit":
                member.put("key0", "v" * 800)
                member.call("maintenance/hash")
        wait_for(lambda expected=expected: not member.running or member.items() == expected, "the repair")
        assert member.running
        member.wait_serving()
    assert ("restarting in the same process" in member.log) == ((damage, finder) != ("value", "read"))
