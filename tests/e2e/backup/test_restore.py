"""What a restore from an archive brings back, from Truss and from etcd."""
import json
import os
import shutil

import pytest

from e2e.backup.archive import Archive, against_etcd, compact, leases, records, transact
from harness import SOURCE, GatewayError, b64, wait_for

pytestmark = against_etcd()
RECORDED = SOURCE / "tests/libs/tools/archive/format-1"


def test_each_revision_comes_back(member, archive):
    member.call("lease/grant", ID=1, TTL=1000)
    transact(member, {"old/1": "a", "old/2": "b"})
    first = member.put("held", "by 1", lease=1)
    archiver = archive.follow(member, "--hash-every=30ms")
    for lease in (2, 3):
        member.call("lease/grant", ID=lease, TTL=1000 * lease)
    member.put(b"\x00\xff\n", "", lease=2)
    mixed = transact(member, {"a": "1", "z": "2"}, "old/")
    member.call("lease/revoke", ID=1)
    member.put("old/1", "again")
    last = member.put("a", "2")
    states = {revision: records(member, revision) for revision in range(first, last + 1)}
    compact(member, mixed)
    archive.caught_up()
    wait_for(lambda: archive.drill(member)["hashRevision"] == last, "a hash of the last revision")
    archive.finish(archiver)
    assert {revision: archive.records("--rev", revision) for revision in states} == states
    archive.replace(member, archive.address, "--keep-revisions")
    assert {revision: records(member, revision) for revision in states} == states
    assert (member.revision(), leases(member)) == (last, {2: 2000, 3: 3000})
    archive.replace(member, archive.address, "--revision", mixed)
    assert (member.revision(), records(member)) == (2_000_000_000, states[mixed])
    with pytest.raises(GatewayError, match="compacted"):
        records(member, mixed)
    member.call("lease/revoke", ID=1)
    assert member.get("held") is None


def test_single_keys_by_time(lab, member, archive):
    archiver = archive.follow(member)
    member.put("größe", "tuesday")
    archive.caught_up()
    tuesday = archive.caught_up()["time"]
    transact(member, {"other": "x"}, "größe")
    archive.finish(archiver)
    changes = [line.partition("Z ")[2] for line in archive.command("history", "--only", "größe").lines]
    assert changes == ['rev 2 put größe "tuesday"', "rev 3 delete größe"]
    assert [change["keyText"] for change in archive.json_lines("history", "--since", tuesday)] == ["other", "größe"]
    assert "1 added, 1 removed" in archive.command("diff", archive.address, "--at-a", tuesday, code=1).out
    archive.command("diff", member.endpoint, "--touched")
    archive.snapctl("undelete", "--from", archive.address, "--at", tuesday, "--only", "größe", "--to", member.endpoint)
    assert member.get("größe") == "tuesday"
    chosen = archive.json_lines("restore", "--at", tuesday, "--dry-run", "--data-dir", lab.dir / "new")[0]
    assert (chosen["requestedTime"], chosen["archivedRevision"], chosen["keys"]) == (tuesday, 2, 1)
    assert "the nearest later restorable state" in archive.command("get", "--at", "2d ago", code=2).err
    assert "--at is empty" in archive.command("restore", "--at", "", "--dry-run", code=2).err
    assert "old" in archive.drill(member, "--max-age=1ms", "--metrics", lab.dir / "drill.prom", code=1)["error"]
    assert "\ntruss_archive_drill_success 0\n" in (lab.dir / "drill.prom").read_text()
    os.mkfifo(lab.dir / "pipe")
    assert "pipe" in archive.command("drill", "--member", member.kind.program, "--max-age=1ms", "--metrics", lab.dir / "pipe", code=None).err
    assert (lab.dir / "pipe").is_fifo()


def test_users_come_back_and_secrets_are_encrypted(member, archive):
    member.enable_auth("pw")
    encrypt, decrypt = archive.keygen()
    assert "--user" in archive.snapctl(*archive.archiver_words([member]), code=2).err
    archive.follow(member, "--user=root:pw", *encrypt).kill()
    member.put("secret", "swordfish")
    archiver = archive.follow(member, "--user=root:pw", *encrypt)
    member.call("auth/user/add", name="late", password="pw")
    archive.wait_status(lambda status: status["spans"][0]["bases"] == 2, "the base that a new user causes")
    archive.finish(archiver)
    assert not [path for path in archive.address.glob("*/*") if b"swordfish" in path.read_bytes()]
    archive.command("verify")
    assert "--decrypt-with" in archive.command("get", code=5).err
    assert "--encrypt-to" in archive.snapctl(*archive.archiver_words([member]), code=5).err
    archive.drill(member, *decrypt)
    archive.replace(member, archive.address, *decrypt)
    member.log_in("late", "pw")
    with pytest.raises(GatewayError, match="permission denied"):
        member.items()
    member.log_in("root", "pw")
    assert member.get("secret") == "swordfish"


def test_three_members_are_restored(lab, kind, member, archive):
    member.put("a", "1")
    archive.finish(archive.follow(member))
    cluster = lab.cluster(kind, kind, kind, start=False)
    archive.command("restore", "--all-members", "--initial-cluster", cluster.initial_cluster, "--data-dir", lab.dir)
    for restored in cluster:
        restored.data = lab.dir / f"{restored.name}.etcd"
    assert [records(restored) for restored in cluster.start()] == [records(member)] * 3


def test_an_archive_of_release_0_3_is_read_and_continued(lab, member):
    archive, key = Archive(lab, shutil.copytree(RECORDED, lab.dir / "recorded")), ("--decrypt-with", RECORDED / "test.key")
    expected = json.loads((RECORDED / "expected.json").read_text())
    for state in expected["states"]:
        assert archive.records(*state["flags"], *key) == {name: tuple(kv) for name, kv in state["keys"].items()}
    archive.command("verify")
    assert archive.drill(member, *key)["hash"] == expected["hash"]
    archive.replace(member, archive.address, *key)
    assert {str(lease): ttl for lease, ttl in leases(member).items()} == expected["leases"]
    assert member.call("auth/user/list")["users"] == expected["users"]
    member.put("after the upgrade", "1")
    archive.finish(archive.follow(member, "--encrypt-to", key[1]))
    assert archive.records(*key)[b64("after the upgrade")][0] == b64("1")


def test_save_leaves_free_pages_out(lab, member, archive):
    dense, full = lab.dir / "dense.db", lab.dir / "full.db"

    def save(path, *flags):
        return archive.snapctl("save", path, "--endpoints", member.endpoint, "-o", "json", *flags).json
    for i in range(6):
        member.put(f"big/{i}", "x" * 500_000)
    save(full)  # A snapshot makes the member commit the keys.
    transact(member, {"a": "1"}, "big/")
    compact(member, member.put("b", "1"))
    wait_for(lambda: member.put("b", "2") and save(dense)["droppedBytes"], "free pages")
    save(full, "--keep-free-pages")
    assert dense.stat().st_size * 20 < full.stat().st_size
    assert archive.snapctl("history", dense, "-o", "json").out == archive.snapctl("history", full, "-o", "json").out
    archive.snapctl("verify", dense)
    keys = records(member)
    assert records(archive.replace(member, dense)) == keys
