"""etcd and Truss serve every key of a directory that `walctl repair` or `walctl reset-members` has changed."""
import functools
import os
import types

import pytest

from e2e.repair.directories import QUICK, DataDir, put_keys
from harness import BIN, ETCD, TRUSS, etcd, run, snapctl, walctl
from harness.plugin import EVERY_RELEASE

KEYS = {f"key{number}": f"value {number}" for number in range(1, 151)}


def cluster_id(member):
    return member.call("cluster/member/list")["header"]["cluster_id"]


def member_count(member):
    return len(member.call("cluster/member/list")["members"])


@pytest.fixture(scope="module")
def original(module_lab):
    """Returns the directory of a stopped etcd that holds KEYS, with its hash and its cluster ID."""
    @functools.cache
    def make(release, snapshot_count=50):
        member = module_lab.member(etcd(release), *QUICK, f"--snapshot-count={snapshot_count}")
        put_keys(member, "key", 1, 150)
        made = types.SimpleNamespace(copy=DataDir(member.data).copy, hash=member.hash_kv(), cluster_id=cluster_id(member))
        member.stop()
        return made
    return make


@pytest.fixture(params=EVERY_RELEASE)
def release(request):
    return request.param


@pytest.fixture(params=["etcd", "truss"])
def kind(request, release):
    return TRUSS if request.param == "truss" else etcd(release)


def remember(old, member, *flags):
    """Gives `member` a copy of the old directory, with the membership of its own cluster and the old revisions."""
    old.copy(member.data)
    member.initial_state = "existing"
    members = member.initial_cluster or f"{member.name}={member.peer_url}"
    walctl("reset-members", "--initial-cluster", members, "--keep-revisions", *flags, member.data)
    return member


def undo(member, **options):
    walctl("reset-members", "--undo", member.data / "member/remember.undo", member.data, **options)


@pytest.mark.parametrize("snapshot_count, corrupt, verdict", [
    pytest.param(50, DataDir.tear_tail, "SAFE-TRIM", id="torn-tail"),
    pytest.param(50, lambda data: data.corrupt_entry(60), "COVERED", id="applied-entry"),
    pytest.param(100000, lambda data: data.corrupt_entry(100), "COVERED", id="entry-that-no-snapshot-covers")])
def test_repair(lab, original, snapshot_count, corrupt, verdict):
    data = original("3.4", snapshot_count).copy(lab.dir / "data")
    corrupt(data)
    walctl("repair", "--dry-run", data.path, code=None)
    assert data.verdict() == verdict
    walctl("repair", data.path)
    assert data.verdict() == "CLEAN"
    for kind in ETCD, TRUSS:
        copy = data.copy(lab.unique_path("copy"))
        member = lab.member(kind, *QUICK, data=copy.path)
        assert member.items() == KEYS
        member.put("after", "repair")
        member.stop()
        assert copy.verdict() == "CLEAN", kind


def test_remember_makes_a_new_cluster_of_one(lab, original, release, kind):
    old = original(release)
    member = remember(old, lab.member(kind, *QUICK, name="new", start=False))
    walctl("fsck", member.data)
    member.start()
    assert (member.items(), member.hash_kv(), member_count(member)) == (KEYS, old.hash, 1)
    assert cluster_id(member) != old.cluster_id
    member.put("after", "one")
    member.stop()
    undo(member, code=5)  # Undo is refused after the member has run.
    assert member.start().get("after") == "one"


@pytest.mark.parametrize("truss_members", [0, 1, 3], ids=["etcd", "mixed", "truss"])
def test_remember_makes_a_new_cluster_of_three(lab, original, release, truss_members):
    old = original(release)
    cluster = lab.cluster(*[TRUSS] * truss_members, *[etcd(release)] * (3 - truss_members), start=False)
    for member in cluster:
        member.initial_cluster = cluster.initial_cluster
        remember(old, member, "--name", member.name)
    for member in cluster.start():
        assert (member.items(serializable=True), member.hash_kv(), member_count(member)) == (KEYS, old.hash, 3), member
    cluster[0].put("round", "trip")
    assert cluster[2].get("round") == "trip"


def test_an_interrupted_remember_prevents_a_start_until_it_is_undone(lab, original, release, kind):
    member = remember(original(release), lab.member(kind, *QUICK, start=False))
    segment = member.data / "member/wal/0000000000000000-0000000000000000.wal"
    segment.rename(segment.with_name("0000000000000000-ffffffffffffffff.wal"))  # The segment has this name while reset-members works.
    copy = DataDir(member.data).copy(lab.dir / "copy")
    assert not lab.member(kind, data=copy.path, start=False).launch().try_serving()
    undo(member)
    assert member.start().items() == KEYS


@pytest.mark.long
def test_remember_needs_almost_no_disk_space_for_a_large_database(lab):
    """TRUSS_DB_MIB is the approximate size of the database. The test needs twice that much disk space."""
    if not (BIN / "truss_make_db").exists():
        pytest.skip("truss_make_db is not built")
    member = lab.member(ETCD, "--quota-backend-bytes=8589934592", env={"GOMAXPROCS": None}, start=False)
    run(BIN / "truss_make_db", lab.dir / "large.db", int(os.environ.get("TRUSS_DB_MIB", 2000)) * 960, 1000, timeout=900)
    snapctl("restore", lab.dir / "large.db", "--skip-hash-check", *member.identity_flags, timeout=900)
    (lab.dir / "large.db").unlink()
    put_keys(member.launch().wait_serving(900), "late", 1, 20)
    before = member.hash_kv()
    member.kill()

    def disk_usage():
        return sum(file.stat().st_blocks * 512 for file in member.data.rglob("*"))

    for member.kind in ETCD, TRUSS:
        used = disk_usage()
        walctl("reset-members", "--initial-cluster", f"s1={member.peer_url}", "--keep-revisions", member.data, timeout=900)
        assert disk_usage() - used < 1_000_000
        member.launch().wait_serving(900)
        assert (member.hash_kv(), member.get("late20")) == (before, "value 20")
        member.stop()
