"""`walctl history` lists every event of a key, and names its user."""
import json

import pytest

from e2e.repair.directories import QUICK
from harness import ETCD, TRUSS, walctl


def events(member, key):
    lines = map(json.loads, walctl("history", "-o", "json", member.data, key).lines)
    return [(line["operation"], line.get("revision")) for line in lines]


def grant(member, *leases):
    for lease in leases:
        member.call("lease/grant", {"ID": lease, "TTL": 3600})


def revoke(member, lease):
    return int(member.call("lease/revoke", {"ID": lease})["header"]["revision"])


def test_deletions_by_lease_and_by_range(lab):
    member = lab.member(TRUSS, *QUICK)
    grant(member, 1, 2, 3, 4)
    first, moved = member.put("key", "a", lease=1), member.put("key", "b", lease=2)
    revoke(member, 1)
    kept = member.put("key", "c", ignore_lease=True)
    revoke(member, 4)
    by_lease = revoke(member, 2)
    again = member.put("key", "d", lease=3)
    member.ctl("del", "--prefix", "k")
    revoke(member, 3)
    member.stop()
    assert events(member, "key") == [("put", first), ("put", moved), ("put", kept), ("lease-revoke", by_lease), ("put", again),
                                     ("delete-range", again + 1)]


def test_a_rejected_put_of_the_same_value_has_no_revision(lab):
    member = lab.member(ETCD, *QUICK)
    first = member.put("key", "same")
    member.put("other", "value")
    member.call("maintenance/alarm", action="ACTIVATE", memberID="1", alarm="NOSPACE")
    assert member.http("/v3/kv/put", {"key": b"key", "value": b"same"}).status != 200
    member.call("maintenance/alarm", action="DEACTIVATE", memberID="1", alarm="NOSPACE")
    last = member.put("key", "same")
    member.stop()
    assert events(member, "key") == [("put", first), ("put", None), ("put", last)]


def test_a_transaction_that_deleted_the_key_shows_no_value(lab):
    member = lab.member(TRUSS, *QUICK)
    revision = member.put("key", "value")
    member.call("kv/txn", compare=[{"key": b"key", "target": "MOD", "mod_revision": 99}],
                success=[{"request_put": {"key": b"key", "value": b"never"}}], failure=[{"request_delete_range": {"key": b"key"}}])
    member.stop()
    assert walctl("history", member.data, "key").lines[-1].endswith(f"revision {revision + 1}")


def test_the_put_may_be_older_than_the_wal(lab):
    member = lab.member(TRUSS, *QUICK)
    grant(member, 1, 2)
    member.put("key", "value", lease=1)
    member.stop()
    walctl("reset-members", "--initial-cluster", f"{member.name}={member.peer_url}", member.data)
    revoke(member.start(), 2)
    revision = revoke(member, 1)
    member.stop()
    assert events(member, "key") == [("lease-revoke", revision)]


@pytest.mark.parametrize("output", ["text", "table", "json"])
def test_every_format_names_the_user(lab, output):
    member = lab.member(TRUSS, *QUICK)
    member.ctl("user", "add", "janitor:secret")
    member.ctl("user", "grant-role", "janitor", "root")
    member.enable_auth()
    member.put("key", "value")
    member.ctl("--user=janitor:secret", "del", "key")
    member.stop()
    lines = walctl("history", "-o", output, member.data, "key").lines
    assert [("root" in line, "janitor" in line) for line in lines if "key" in line] == [(True, False), (False, True)]


def test_invisible_characters_are_escaped(lab):
    member = lab.member(TRUSS, *QUICK)
    member.put("key", "a\u202eb")
    member.stop()
    assert walctl("history", member.data, "key").lines[0].endswith(r"a\u202eb")
