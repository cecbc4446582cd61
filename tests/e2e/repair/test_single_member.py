"""A single member repairs its database from its own WAL, and needs no supervisor for that."""
import contextlib
import re
import signal
import socket
import time
from pathlib import Path

import pytest

from harness import TRUSS, snapctl, wait_for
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


def write_and_corrupt(member, whole_page):
    for i in range(30):
        member.put(f"key{i}", VALUE if i == 10 else "v" * 800)
    member.call("maintenance/hash")
    for found in re.finditer(VALUE, member.db.read_bytes()):
        offset, size = (found.start() // 4096 * 4096, 4096) if whole_page else (found.start() + 100, 64)
        overwrite(member.db, offset, bytes(size))


def survives_a_lost_page(member):
    write_and_corrupt(member, whole_page=True)
    wait_for(lambda: not member.running or len(member.items()) == 30, "the repair or the exit")
    return member.running


@pytest.mark.parametrize("age, survives", [(60, False), (4000, True)])
def test_only_recent_restarts_count_toward_the_limit(lab, age, survives):
    member = lab.member(TRUSS, env={"_TRUSS_RESTARTS": f"{int(time.monotonic()) - age} " * 3})
    assert survives_a_lost_page(member) == survives


def test_a_restart_survives_a_running_cpu_profile(lab):
    member = lab.member(TRUSS, "--enable-pprof")

    def is_profiling():
        caught = re.search(r"SigCgt:\s*(\w+)", Path(f"/proc/{member.pid}/status").read_text())[1]
        return int(caught, 16) >> (signal.SIGPROF - 1) & 1

    with socket.create_connection(tuple(member.endpoint.split(":"))) as connection:
        connection.sendall(b"GET /debug/pprof/profile?seconds=60 HTTP/1.1\r\nHost: localhost\r\n\r\n")
        wait_for(is_profiling, "the profile to begin")
        assert survives_a_lost_page(member)


def test_a_backup_that_finds_a_corrupt_value_succeeds_after_the_repair(lab):
    member = lab.member(TRUSS)
    write_and_corrupt(member, whole_page=False)
    snapctl("save", lab.dir / "saved.db", "--endpoints", member.endpoint, "--retries=30")
    assert VALUE.decode() in snapctl("get", lab.dir / "saved.db", "--only=key10").out
