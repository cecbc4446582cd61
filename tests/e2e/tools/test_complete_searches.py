"""The reading commands report the input that they could not read, and what they did not search."""
import re
import shutil

import pytest

from harness import ETCD, TRUSS, boltctl, walctl


@pytest.fixture(scope="module")
def original(module_lab):
    member = module_lab.member(TRUSS, "--max-txn-ops=5000")
    for name in "abc":
        member.put(f"/app/{name}", f"value-{name}" * 100)
    member.call("kv/deleterange", key=b"/app/c")
    member.put("leased", lease=member.call("lease/grant", TTL=500, ID=0xabc)["ID"])
    member.call("lease/revoke", ID=0xabc)
    member.call("lease/grant", TTL=500, ID=0x7def << 48)
    member.call("kv/txn", success=[{"request_put": {"key": b"many/%d" % number}} for number in range(4100)])
    member.stop()
    return member.data


@pytest.fixture
def data(lab, original):
    return shutil.copytree(original, lab.dir / "copy", ignore=shutil.ignore_patterns("*.tmp", "*reserve*"))


def overwrite(path, old, new):
    with path.open("r+b") as file:
        start = file.read(4 << 20)
        assert old in start and len(old) == len(new)
        file.seek(0)
        file.write(start.replace(old, new))


def test_a_prefix_matches_what_boltctl_prints(original):
    assert len(boltctl("dump", original, "key", "--prefix=/app/").lines) == 4
    assert boltctl("dump", original, "--prefix=/app/c").lines[::2] == ["bucket key", '5_0t  deleted "/app/c"']
    assert boltctl("keys", original, "key", "--prefix=/app/c").lines == ['4_0  "/app/c"', '5_0t  "/app/c"']
    assert boltctl("keys", original, "lease", "--prefix=7def").lines == ["7def000000000000"]
    assert "was not searched" in boltctl("keys", original, "--prefix=/app/").err


def test_get_finds_deletions_and_etcd_keys(original):
    for word in "5", "5_0", "/app/c":
        assert boltctl("get", original, "key", word).lines == ['deleted "/app/c"']
    boltctl("get", original, "key", "/app/d", code=1)


def test_an_undecodable_record_is_not_called_absent(lab):
    member = lab.member(ETCD)  # Only a database without checksums lets a reader reach such a record.
    for name in "abc":
        member.put(f"/app/{name}", f"value-{name}" * 100)
    member.stop()
    data = member.data
    overwrite(data / "member/snap/db", b"\n\x06/app/b", b"\x0f\x06/app/b")
    assert "cannot be decoded" in boltctl("dump", data, "key", "--prefix=/app/b", code=1).err
    assert "cannot be decoded" in boltctl("get", data, "key", "/app/b", code=4).err
    assert "cannot be read" in boltctl("scan", data, "--prefix=/app/b", code=1).err
    assert "figures for keys may be wrong" in boltctl("top", data, code=1).err
    assert "revisions" in walctl("history", data, "/app/a").err


def test_a_key_with_a_corrupt_byte_is_not_called_absent(data):
    overwrite(data / "member/snap/db", b"/app/b", b"/app/x")
    for command, *words in ["dump"], ["keys", "key", "--prefix=/app/b"], ["get", "key", "/app/b"]:
        assert "checksum mismatch" in boltctl(command, data, *words, code=4).err
    assert "may be wrong" in boltctl("scan", data, "--prefix=/app/b", code=1).err


def test_a_corrupt_page_is_reported(data):
    page = boltctl("pages", data, "--type=leaf", "-o", "json").json_lines[-2]["id"]
    with (data / "member/snap/db").open("r+b") as file:
        file.seek(page * boltctl("info", data, "-o", "json").json["pageSize"])
        file.write(bytes(64))
    assert "omits" in boltctl("scan", data, code=1).err
    assert "omits" in boltctl("plot", data, code=1).err


def test_a_corrupt_wal_record_is_reported(data):
    overwrite(next(data.glob("member/wal/*.wal")), b"value-b", b"garbage")
    for command, *words in ["dump"], ["log"], ["top"], ["history", "/app/b"]:
        assert "may lack entries" in walctl(command, data, *words, code=1).err
    assert "cannot follow" in walctl("log", "-f", data, code=4).err


def test_entries_that_the_wal_no_longer_has_are_reported(lab, data):
    walctl("reset-members", "--initial-cluster=new=http://127.0.0.1:1", data)
    member = lab.member(TRUSS, data=data)
    member.put("later")
    member.stop()
    for command in "dump", "log":
        late = walctl(command, data, "--from-index=1", code=1)
        assert "later" in late.out and walctl(command, data, *re.search(r"(--from-index \d+) selects", late.err)[1].split()).out == late.out


def test_walctl_searches_every_request(original):
    assert len(walctl("history", original, "many/4099").lines) == 1
    assert "lease revoke id=abc" in walctl("log", original).out
    assert "revocations" in walctl("log", original, "--prefix=leased").err
    assert "no match among the entries" in walctl("history", original, "other").err
