"""`snapctl undelete` undoes the deletion that the user means."""
import os

import pytest

from e2e.backup.archive import Archive, against_etcd, compact, transact, twin_of
from e2e.manual.machines import compare
from e2e.manual.pages import block
from e2e.repair.directories import QUICK
from e2e.tools.test_snapctl_sources import delete, undelete
from harness import BIN, ETCD, TRUSS, run, snapctl, walctl
from harness.faults import flip_bit
from harness.programs import etcd_program


@pytest.fixture
def member(lab):
    return lab.member(TRUSS, *QUICK)


def lease_of(member, key):
    return member.call("kv/range", key=key.encode())["kvs"][0].get("lease")


def test_the_guide(member):
    path = os.pathsep.join(map(str, [BIN, etcd_program("etcdctl").parent, os.environ["PATH"]]))
    for name in "undelete-prepare", "undelete-list", "undelete-choose":
        result = run("bash", "-ec", block(name).text, env={"PATH": path, "ETCDCTL_ENDPOINTS": member.endpoint})
        compare(block(name), result.out + result.err, None)
    assert member.items() == {"/shop/color": "blue", "/shop/owner": "alice"}
    assert "rev 6 delete /shop/owner" in snapctl("history", member.endpoint, "--prefix", "/shop/").out
    member.stop()
    assert "revision 6" in walctl("history", member.data, "/shop/owner").lines[1]


def test_several_deletions_need_a_choice(member):
    transact(member, {"app/a1": "1", "app/a2": "2", "app/b": "3", "app/c": "4", "app/d": "5"})
    a, b, c, d = (delete(member, f"app/{name}") for name in "abcd")
    for flags in [], ["--dry-run"], ["--from", member.endpoint]:
        report = undelete(member, "--prefix=app/", *flags, "-o", "json", code=5).json
        assert [(each["firstRevision"], each["keys"]) for each in report["deletions"]] == [(a, 2), (b, 1), (c, 1), (d, 1)]
    for flags in [""], [f"{b}.."], [f"..{b}"], [f"{c}..{b}"], ["0"], [b, "--rev", a], [b, "--from", member.data]:
        undelete(member, "--prefix=app/", "--deleted-at", *flags, code=2)
    undelete(member, "--prefix=app/", "--deleted-at", a - 1, code=1)
    assert member.count() == 0
    member.put("app/b", "3")  # An interrupted run has restored this key.
    for restored in 1, 0:
        assert undelete(member, "--prefix=app/", f"--deleted-at={b}..{c}", "-o", "json").json["restored"] == restored
    undelete(member, "--prefix=app/a", "--only=app/b")
    undelete(member, "--prefix=app/", code=5)  # The remaining deletion is not the one that the user meant before.
    assert set(member.items()) == {"app/a1", "app/a2", "app/b", "app/c"}
    compact(member, c)
    assert "compacted" in undelete(member, "--prefix=app/", f"--deleted-at={c}..{d}", code=1).err
    assert member.count() == 4
    undelete(member, "--prefix=app/", "--deleted-at", d)
    assert member.get("app/d") == "5"


def test_a_long_list_shows_the_largest_deletions(member):
    transact(member, {f"app/{number:02}": "" for number in range(60)} | {"app/x1": "", "app/x2": ""})
    accident = delete(member, "app/x")
    for number in range(60):
        delete(member, f"app/{number:02}")
    lines = undelete(member, "--prefix=app/", code=5).lines
    assert lines[0].startswith(f"deleted at revision {accident}: 2 keys") and lines[50].startswith("and 11 ")


@against_etcd()
def test_a_key_gets_its_lease_back_or_stays_deleted(lab, kind):
    member = lab.member(kind, *QUICK)
    alive, ended = (member.call("lease/grant", TTL=600)["ID"] for _ in range(2))
    for key, lease in ("app/alive", alive), ("app/lock", ended), ("app/taken", ended):
        member.put(key, "old", lease=lease)
    snapctl("save", file := lab.dir / "backup.db", "--endpoints", member.endpoint)
    delete(member, "app/")
    member.call("lease/revoke", ID=ended)
    member.put("app/taken", "new")
    for flags in [], ["--from", file]:
        assert undelete(member, "--prefix=app/", *flags, "-o", "json").json["leased"] == 2
        assert member.items() == {"app/alive": "old", "app/taken": "new"} and lease_of(member, "app/alive") == alive
        delete(member, "app/alive")
    assert undelete(member, "app/lock", "-o", "json").json["withoutLease"] == 1
    assert lease_of(member, "app/lock") is None


@pytest.mark.parametrize("same_ids", [False, True])
def test_a_lease_of_another_cluster_has_not_ended(lab, member, same_ids):
    other = twin_of(lab, member) if same_ids else lab.member(TRUSS, *QUICK)
    for each in member, other:
        each.put("a-script", "the same")
        each.put("identity", each.endpoint)
    member.put("app/leased", lease=member.call("lease/grant", TTL=600)["ID"])
    member.put("app/plain")
    snapctl("save", file := lab.dir / "backup.db", "--endpoints", member.endpoint)
    # The key's revision is in the other cluster's future, then in its history, and then compacted.
    for step in lambda: None, lambda: other.put("x"), lambda: compact(other, other.put("x")):
        step()
        for source in [file], [member.endpoint, "--rev", member.revision()]:
            result = undelete(other, "--prefix=app/", "--from", *source, code=5)
            assert "app/leased" in result.err and "--only" in result.err and other.get("app/plain") is None
    assert undelete(other, "--prefix=app/", "--only=app/leased", "--from", file, "-o", "json").json["restored"] == 2


def test_a_lease_has_ended_in_a_cluster_that_had_it_before_a_compaction_or_a_restore(lab, member):
    lease = member.call("lease/grant", TTL=600)["ID"]
    member.put("app/leased", lease=lease)
    member.put("app/plain")
    snapctl("save", file := lab.dir / "backup.db", "--endpoints", member.endpoint)
    restored = lab.member(TRUSS, *QUICK, start=False)
    snapctl("restore", file, "--data-dir", restored.data)
    for each in member, restored.start():
        each.call("lease/revoke", ID=lease)
        delete(each, "app/")
    compact(member, member.put("other"))
    for each in member, restored:
        report = undelete(each, "--prefix=app/", "--from", file, "-o", "json").json
        assert (report["restored"], report["leased"]) == (1, 1)


def test_the_newest_state_of_an_archive_is_used_only_if_it_lacks_nothing(lab, member):
    archive = Archive(lab)
    revision = transact(member, {"app/a": "1", "app/b": "2", "other/c": "3"})
    archiver = archive.follow(member)
    archive.reaches(delete(member, "app/a"))
    archive.finish(archiver)
    member.call("kv/deleterange", key=b"a", range_end=b"z")
    assert "--rev 0" in undelete(member, "--from", archive.address, "--prefix=app/", code=5).err
    undelete(member, "--from", archive.address, "app/a", code=1)
    assert member.count() == 0
    for count, flags in enumerate([["--prefix=other/"], ["--prefix=app/", "--rev=0"], ["--prefix=app/", "--rev", revision]], 1):
        undelete(member, "--from", archive.address, *flags)
        assert member.count() == count


def test_an_archive_with_a_gap_needs_a_chosen_state(lab, member):
    archive = Archive(lab)
    archiver = archive.follow(member)
    for key in "abc":
        archive.reaches(member.put(f"app/{key}"))
    archive.finish(archiver)
    sorted(archive.address.glob("*/*.seg"))[-2].unlink()
    delete(member, "app/")
    for selector in "--prefix=app/", "--namespace=shop":
        assert "cannot be searched" in undelete(member, "--from", archive.address, selector, code=4).err
    undelete(member, "--from", archive.address, "--prefix=app/", "--rev=2")
    assert list(member.items()) == ["app/a"]


def test_a_lost_commit_stops_the_restore_unless_the_wal_has_it(lab, member):
    source = lab.member(ETCD, *QUICK)
    source.put("key", "value")
    source.restart().stop()
    flip_bit(source.db, 40)
    assert "boltctl salvage" in undelete(member, "key", "--from", source.db, code=4).err
    assert member.count() == 0
    undelete(member, "key", "--from", source.data, code=1)
    assert member.get("key") == "value"


def restrict(member):
    """Lets the user `app` read the keys under `r` and write those under `w`."""
    member.call("auth/role/add", name="app")
    for access, key, end in ("READ", b"r", b"s"), ("READWRITE", b"w", b"x"):
        member.call("auth/role/grant", name="app", perm={"permType": access, "key": key, "range_end": end})
    for name in "root", "app":
        member.call("auth/user/add", name=name, password="pw")
        member.call("auth/user/grant", user=name, role=name)
    member.call("auth/enable")


def test_a_lease_that_the_user_may_not_use_is_found_before_any_write(member):
    shared, own = (member.call("lease/grant", TTL=600)["ID"] for _ in range(2))
    transact(member, {f"write/{number:02}": "" for number in range(70)} | {"read/a": ""})
    for key, lease in ("other", shared), ("write/shared", shared), ("write/own", own):
        member.put(key, lease=lease)
    before = member.revision()
    member.call("kv/deleterange", key=b"r", range_end=b"x")
    restrict(member)
    flags = "--user=app:pw", "--prefix=write/"
    assert "cannot write read/a" in undelete(member, *flags, "--prefix=read/", "--rev", before, code=3).err
    for more in [], ["--dry-run"]:
        error = undelete(member, *flags, *more, code=5).err
        assert "cannot restore write/shared, so nothing was written" in error and "--only" in error
    report = undelete(member, *flags, "--only=write/shared", "-o", "json").json
    assert (report["restored"], report["withoutLease"]) == (72, 1)


def test_a_dry_run_needs_the_permission_to_write(member):
    transact(member, {"read/a": "", "write/a": "hidden-value"})
    member.call("kv/deleterange", key=b"r", range_end=b"x")
    restrict(member)
    assert "permission denied" in undelete(member, "--user=app:pw", "read/a", "--dry-run", code=3).err
    for _ in range(2):
        assert "to restore: 1" in undelete(member, "--user=app:pw", "write/a", "--dry-run").out
    assert walctl("dump", "--fields", member.data).out.count("hidden-value") == 1
