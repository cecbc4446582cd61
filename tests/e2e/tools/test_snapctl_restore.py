"""etcd and Truss start on each other's snapshots, whether snapctl or etcdctl restores them."""
import types

import pytest

from e2e.repair.directories import QUICK
from harness import BIN, ETCD, GatewayError, etcdctl, run, snapctl, truss
from harness.faults import SmallDisk

KINDS = [ETCD, truss("3.4")]
each_kind = pytest.mark.parametrize("kind", KINDS, ids=lambda kind: f"to-{kind}")


def all_keys(member):
    return member.call("kv/range", key=b"\0", range_end=b"\0")["kvs"]


def state(member):
    revision = member.revision()
    return revision, member.hash_kv(revision), all_keys(member)


@pytest.fixture(scope="module", params=KINDS, ids=lambda kind: f"from-{kind}")
def saved(request, module_lab):
    """A snapshot that etcdctl saved. It has several versions of keys, deletions, a lease and a compaction."""
    member, file = module_lab.member(request.param, *QUICK), module_lab.unique_path("snapshot", ".db")
    for number in range(1, 41):
        member.put(f"key/{number % 17}", f"value {number}")
    member.call("kv/deleterange", key=b"key/3")
    member.put("leased", "v", lease=member.call("lease/grant", TTL=5000)["ID"])
    member.call("kv/compaction", revision=30, physical=True)
    member.put("big", "x" * 90000)
    member.call("kv/deleterange", key=b"key/4")
    made = types.SimpleNamespace(file=file, data=member.data, state=state(member), revision=member.revision(), hash=member.hash_kv())
    member.ctl("snapshot", "save", file)
    member.stop()
    return made


def test_hashkv_of_the_snapshot_and_of_the_directory_is_the_members(saved):
    assert [snapctl("hashkv", path, "-o", "json").json["hash"] for path in (saved.file, saved.data)] == [saved.hash] * 2


def test_verify_accepts_the_snapshot(saved):
    snapctl("verify", saved.file, code=0)


def test_status_matches_etcdctl(saved):
    assert snapctl("status", saved.file, "-o", "json").out.startswith(etcdctl("snapshot", "status", saved.file, "-w", "json").out.rstrip("}\n"))
    assert snapctl("status", saved.file, "-o", "table").out == etcdctl("snapshot", "status", saved.file, "-w", "table").out


@each_kind
@pytest.mark.parametrize("restore", [lambda *words: snapctl(*words, "--keep-revisions"), lambda *words: etcdctl("snapshot", *words)],
                         ids=["snapctl", "etcdctl"])
def test_one_member(lab, saved, kind, restore):
    member = lab.member(kind, *QUICK, start=False)
    restore("restore", saved.file, *member.identity_flags, "--initial-cluster-token=restored")
    assert state(member.start()) == saved.state
    member.put("after", "restore")
    assert member.restart().get("after") == "restore"


@each_kind
def test_three_members(lab, saved, kind):
    cluster = lab.cluster(kind, kind, kind, start=False)
    for member in cluster:
        member.initial_cluster = cluster.initial_cluster
        snapctl("restore", saved.file, *member.identity_flags, "--keep-revisions")
    assert [state(member) for member in cluster.start()] == [saved.state] * 3
    cluster[2].put("after", "three")
    assert cluster.assert_same_hashes()[0] == saved.revision + 1


def test_a_default_restore_keeps_the_keys_and_compacts_the_old_revisions(lab, saved):
    member = lab.member(ETCD, *QUICK, start=False)
    snapctl("restore", saved.file, *member.identity_flags)
    for member.kind in KINDS:
        assert member.restart().revision() >= saved.revision + 10**9
        with pytest.raises(GatewayError, match="compacted"):
            member.get("key/1", revision=saved.revision - 1)
        assert member.get("leased") == "v"
        member.put("bumped", str(member.kind))


def test_one_command_restores_all_members(lab, saved):
    cluster = lab.cluster(ETCD, KINDS[1], KINDS[1], start=False)
    flags = [saved.file, "--initial-cluster", cluster.initial_cluster, "--data-dir", lab.dir / "restored"]
    assert snapctl("restore", *flags, code=2).err.endswith("--all-members\n")
    snapctl("restore", *flags, "--all-members", "--dry-run")
    assert not (lab.dir / "restored").exists()
    snapctl("restore", *flags, "--all-members")
    for member in cluster:
        member.data = lab.dir / f"restored/{member.name}.etcd"
    assert [(member.revision(), all_keys(member)) for member in cluster.start()] == [(saved.revision + 10**9, saved.state[2])] * 3


@pytest.mark.isolated
def test_a_destination_that_is_full_or_read_only(lab):
    member, file, disk = lab.member(KINDS[1], *QUICK), lab.dir / "backup.db", SmallDisk(lab, lab.dir / "small", 100)
    snapctl("save", file, "--endpoints", member.endpoint)
    target = disk.path / "restored"
    command = "restore", file, "--all-members", "--data-dir", target, "--initial-cluster=a=http://127.0.0.1:1,b=http://127.0.0.1:2"
    failed = snapctl(*command, code=3)
    assert "No space left" in failed.err and "0.tmp" not in failed.err and not failed.out and not list(target.iterdir())
    run("mount", "-o", "remount,size=200m", disk.path)
    snapctl(*command)
    assert f"--data-dir {target}.new" in snapctl(*command, code=5).err
    disk.fill()
    piped = run("bash", "-c", f"cat {file} | {BIN}/snapctl status - --scratch {disk.path}", code=3)
    assert "No space left" in piped.err and "truss-input" not in piped.err
    run("mount", "-o", "remount,ro", disk.path)
    for flag in "--data-dir", "--wal-dir":
        assert "Read-only" in snapctl("restore", file, flag, disk.path / "new", "--dry-run", code=3).err


def test_flags_that_cannot_turn_off_the_bump_are_rejected(saved):
    for flag in "--bump-revision=0", "--mark-compacted=false":
        assert "--keep-revisions" in snapctl("restore", saved.file, "--dry-run", flag, code=2).err
        snapctl("restore", saved.file, "--dry-run", flag, "--keep-revisions")
    snapctl("restore", saved.file, "--dry-run", "--bump-revision=1", "--mark-compacted")


@pytest.mark.parametrize("wal", ["wal", "a/b/wal", "member/log", "./member/wal/"])
def test_the_wal_may_be_inside_the_data_directory(lab, saved, wal):
    for existing in [None, ".", wal] if wal == "wal" else [None, "."]:
        member = lab.member(KINDS[1], *QUICK, start=False)
        member.flags.append(flag := f"--wal-dir={member.data}/{wal}")
        if existing:
            (member.data / existing).mkdir(parents=True)
        snapctl("restore", saved.file, "--name=s1", f"--data-dir={member.data}", f"--initial-cluster=s1={member.peer_url}", flag, "--keep-revisions")
        assert state(member.start()) == saved.state and not list(member.data.rglob("*.restoring"))
