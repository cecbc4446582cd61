"""Every `snapctl` command reads from a stopped member's directory what a restart of the member would serve."""
import contextlib
import itertools
import json
import os
import random
import shutil
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection

import pytest

from e2e.repair.directories import QUICK
from harness import ETCD, TRUSS, b64, boltctl, etcd, snapctl, truss, wait_for, walctl
from harness.clients import GatewayError, NoResponse
from harness.faults import SmallDisk, flip_bit, overwrite

MISSING = "acknowledged writes may be missing"
LAST_VALUE = "last-value" * 300
LATER_RELEASES = [pytest.param(etcd(release), marks=pytest.mark.long) for release in ("3.5", "3.6", "3.7")]


def killed_after(lab, write, kind=TRUSS):
    """Returns a killed single member whose database has the key `early`, and nothing that `write` has done."""
    member = lab.member(kind, *QUICK)
    member.put("early", "1")
    member.stop()
    before = member.db.read_bytes()
    write(member.start())
    member.kill()
    member.db.write_bytes(before)
    return member


def put_keys(member):
    for number in range(20):
        member.put(f"key{number}", "value")
    member.put("last", LAST_VALUE)


def use_every_kind_of_request(member):
    put_keys(member)
    for lease in 1, 2:
        member.call("lease/grant", ID=lease, TTL=600)
        member.put(f"leased{lease}", lease=lease)
    member.call("lease/revoke", ID=1)
    member.call("kv/deleterange", key=b"key1", range_end=b"key2")
    member.call("kv/compaction", revision=member.put("key0", "new"), physical=True)
    alarm = {"memberID": member.id, "alarm": "NOSPACE"}
    member.call("maintenance/alarm", alarm, action="ACTIVATE")
    assert member.ctl("put", "rejected", "1", code=None).code != 0
    member.call("maintenance/alarm", alarm, action="DEACTIVATE")
    member.call("cluster/member/add", peerURLs=["http://127.0.0.1:1"], isLearner=True)
    assert member.ctl("member", "add", "twin", f"--peer-urls={member.peer_url}", code=None).code != 0
    member.enable_auth()
    member.call("auth/user/add", name="guest", password="guest")
    assert member.ctl("put", "denied", "1", "--user=guest:guest", code=None).code != 0
    member.put("final", "acknowledged")


def served(member):
    member.log_in("root", "secret")
    keys = member.call("kv/range", key=b"\0", range_end=b"\0")
    hashed = member.call("maintenance/hashkv") if member.kind.is_truss else {}
    return (keys["kvs"], keys["header"]["revision"], member.call("lease/leases")["leases"], member.call("auth/user/list")["users"],
            member.call("maintenance/alarm").get("alarms"), hashed.get("hash"))


def files_of(directory):
    return {path: (path.stat().st_mtime_ns, path.stat().st_size) for path in [directory, *directory.rglob("*")]}


def keys_in(source):
    return set(snapctl("get", source, "--keys-only").lines)


@pytest.mark.parametrize("kind", [TRUSS, ETCD, *LATER_RELEASES], ids=str)
def test_the_result_serves_what_a_restart_serves(lab, kind):
    member, snapshot = killed_after(lab, use_every_kind_of_request, kind), lab.dir / "cut.db"
    foreign = lab.write("scratch/db.tmp", "A store would remove a file of this name from its directory.")
    scratch = foreign.parent
    before = files_of(member.data)
    cut = snapctl("cut", member.data, snapshot, "--scratch", scratch, "-o", "json")
    assert cut.err == "" and cut.json["replayedEntries"] > 30 and cut.json["undecidedEntries"] == 0
    snapctl("verify", snapshot)
    lab.write("piped.db", snapctl("copy-db", member.data, "-").out.encode(errors="surrogateescape"))
    snapctl("diff", snapshot, lab.dir / "piped.db")
    copies = [lab.member(kind, *QUICK, start=False) for _ in range(2)]
    for copy, source in zip(copies, (snapshot, member.data)):
        assert snapctl("restore", source, *copy.identity_flags, "--keep-revisions", "-o", "json").json["revision"] == cut.json["revision"]
    assert files_of(member.data) == before and list(scratch.iterdir()) == [foreign]
    expected = served(member.start())
    assert int(expected[1]) == cut.json["revision"] and member.get("final") == "acknowledged"
    for copy in copies:
        assert served(copy.start()) == expected


@pytest.mark.parametrize("kind", [truss("3.4"), ETCD], ids=str)
def test_a_member_of_three_keeps_its_undecided_entries(lab, kind):
    cluster = lab.cluster(kind, kind, kind, flags=["--backend-batch-interval=1h"] * kind.is_truss)
    leader = cluster.leader()
    put_keys(leader)
    for follower in cluster.followers():
        follower.pause()
    # The put must arrive before the leader steps down. On a busy machine, starting etcdctl takes too long for that.
    with contextlib.closing(HTTPConnection(leader.endpoint)) as link:
        link.request("POST", "/v3/kv/put", json.dumps({"key": b64("undecided")}))
        wait_for(lambda: "undecided" in walctl("log", leader.data).out, "the entry to reach the WAL")
        leader.kill()
    cut = snapctl("cut", leader.data, lab.dir / "cut.db", "-o", "json")
    assert cut.json["undecidedEntries"] == 1 and "kept 1 WAL entry" in cut.err
    assert "kept 1 WAL entry" in snapctl("restore", leader.data, "--data-dir", lab.dir / "restored").err
    for source in leader.data, lab.dir / "cut.db", lab.dir / "restored":
        assert keys_in(source) == {"last", "undecided", *(f"key{number}" for number in range(20))}


def test_a_database_from_the_leader_is_used_if_the_wal_records_it(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--snapshot-count=10", "--snapshot-catchup-entries=1"])
    leader, follower = cluster.leader(), cluster.followers()[0]
    follower.stop()
    outdated = follower.db.read_bytes()
    put_keys(leader)
    follower.start("--snapshot-count=1000").stop()
    received = follower.db.read_bytes()
    follower.start("--snapshot-count=1000").put("after", "snapshot")
    follower.stop()
    follower.db.write_bytes(outdated)
    assert MISSING in snapctl("cut", follower.data, lab.dir / "cut.db", code=4).err
    index = max(int(path.stem.partition("-")[2], 16) for path in follower.db.parent.glob("*.snap"))
    follower.db.with_name(f"{index:016x}.snap.db").write_bytes(received)
    assert snapctl("cut", follower.data, lab.dir / "cut.db").err == ""
    snapctl("restore", follower.data, "--data-dir", lab.dir / "restored")
    assert keys_in(lab.dir / "cut.db") == keys_in(lab.dir / "restored") == keys_in(follower.data) == set(leader.items())
    unrecorded = follower.db.with_name(f"{index + 1000:016x}.snap.db")
    unrecorded.write_bytes(received)
    assert f"name {unrecorded}" in snapctl("get", follower.data, code=5).err


@pytest.fixture(scope="module")
def killed(module_lab):
    member = killed_after(module_lab, put_keys)
    os.truncate(member.wal_files[0], 1 << 16)
    for spare in member.data.glob("member/wal/*.tmp"):
        spare.unlink()
    return member


def last_value_in(wal):
    return wal.read_bytes().index(LAST_VALUE.encode())


# Each case changes the only WAL segment, and has the exit code.
DAMAGE = {
    "torn": (lambda wal: os.truncate(wal, last_value_in(wal) + 100), 4),
    "corrupt entry": (lambda wal: flip_bit(wal, wal.read_bytes().index(b"key10")), 4),
    "garbage": (lambda wal: overwrite(wal, 0, b"x" * (1 << 16)), 4),
    "elsewhere": (lambda wal: shutil.rmtree(wal.parent), 5),
}


@pytest.mark.parametrize("name", DAMAGE)
def test_a_wal_that_cannot_be_applied_is_an_error(lab, killed, name):
    damage, code = DAMAGE[name]
    data, made = shutil.copytree(killed.data, lab.dir / "data"), lab.dir / "made"
    damage(next(data.glob("member/wal/*.wal")))
    restore = ["restore", data, "--data-dir", made]
    for words in (["cut", data, made], ["cut", data, made, "--in-use"], ["cut", data, "-"], restore, [*restore, "--dry-run"], ["diff", data, data],
                  *([command, data] for command in ("get", "history", "status", "hashkv"))):
        result = snapctl(*words, code=code)
        assert MISSING in result.err and f"name {data}/member/snap/db" in result.err and not result.out and not made.exists()
    snapctl("cut", data / "member/snap/db", made)
    assert keys_in(made) == {"early"}


def test_corruption_in_entries_that_the_database_has_applied_is_no_error(lab, killed):
    data = shutil.copytree(killed.data, lab.dir / "data")
    wal = next(data.glob("member/wal/*.wal"))
    flip_bit(wal, wal.read_bytes().index(b"early"))
    assert len(keys_in(data)) == 22


def test_copies_of_a_directory_get_the_same_ids_only_with_the_same_wal(lab, killed):
    def cluster_of(source, *flags):
        return snapctl("restore", source, "--data-dir", lab.unique_path("restored"), *flags, "-o", "json").json["clusterID"]
    copy = lab.member(TRUSS, *QUICK, data=shutil.copytree(killed.data, lab.dir / "copy"), start=False)
    assert cluster_of(killed.data) == cluster_of(copy.data) == cluster_of(killed.data, "--dry-run")
    copy.start().put("later")
    copy.kill()
    shutil.copy(killed.db, copy.db)
    assert cluster_of(killed.data) != cluster_of(copy.data)


def test_a_wal_next_to_the_member_directory_is_found(lab, killed):
    data = shutil.copytree(killed.data, lab.dir / "data")
    shutil.move(data / "member/wal", data / "wal")
    assert snapctl("cut", data, lab.dir / "cut.db").err == "" and len(keys_in(lab.dir / "cut.db")) == 22


def test_without_a_replay_the_result_is_the_copy_of_the_database_file(lab, killed):
    plain = snapctl("cut", killed.db, lab.dir / "plain.db", "-o", "json").json
    assert "replayedEntries" not in plain and keys_in(lab.dir / "plain.db") == {"early"}
    # The member is not running, so --in-use has nothing to accept.
    assert snapctl("cut", killed.data, lab.dir / "cut.db", "--in-use").err == "" and len(keys_in(lab.dir / "cut.db")) == 22
    assert keys_in(killed.db) == {"early"} and snapctl("verify", killed.data, "-o", "json").json["liveKeys"] == 1


@pytest.mark.asan
def test_every_reader_applies_a_separate_wal(lab, killed):
    data, cut = shutil.copytree(killed.data, lab.dir / "data"), lab.dir / "cut.db"
    flags = ["--wal-dir", shutil.move(data / "member/wal", lab.dir / "volume")]
    assert snapctl("cut", data, cut, *flags).err == "" and len(keys_in(cut)) == 22
    for command in "get", "history", "hashkv":
        assert snapctl(command, data, *flags).output == snapctl(command, cut).out
    assert snapctl("status", data, *flags, "-o", "json").json["hash"] == snapctl("status", cut, "-o", "json").json["hash"]
    for other in cut, killed.data, data:
        assert snapctl("diff", other, data, "--touched", *flags).err == ""
    target = lab.member(TRUSS, *QUICK)
    snapctl("undelete", "last", "--from", data, *flags, "--endpoints", target.endpoint)
    assert target.get("last") == LAST_VALUE
    assert "either data directory" in snapctl("diff", data, shutil.copytree(data, lab.dir / "twin"), *flags, code=2).err
    assert "--wal-dir must name" in snapctl("get", data, "--wal-dir", lab.dir / "mistyped", code=3).err
    assert "next: snapctl cut" in snapctl("restore", data, "--data-dir", lab.dir / "restored", *flags, code=5).err
    assert "pass --wal-dir" in snapctl("diff", data, killed.db, code=5).err


@pytest.mark.asan
def test_only_a_reader_with_entries_to_apply_needs_a_temporary_directory(lab, killed):
    env, cut, restored = {"TMPDIR": lab.dir / "absent"}, lab.dir / "cut.db", lab.dir / "restored"
    assert snapctl("cut", killed.data, cut, env=env).err == "" and len(keys_in(cut)) == 22
    snapctl("restore", killed.data, "--all-members", "--data-dir", restored, "--initial-cluster=a=http://127.0.0.1:1,b=http://127.0.0.1:2", env=env)
    for name in "ab":
        assert snapctl("diff", cut, restored / f"{name}.etcd", "--touched", env=env).err == ""
    reader = snapctl("get", killed.data, "--keys-only", env=env, code=3)
    assert not reader.out and str(killed.data) in reader.err and "--scratch" in reader.err and "snapctl-" not in reader.err.partition("absent")[2]


def test_the_result_holds_no_value_that_the_replay_has_compacted(lab):
    member = lab.member(TRUSS, *QUICK)
    member.put("secret", "correct-horse" * 1000)
    member.stop()
    before = member.db.read_bytes()
    member.start().call("kv/compaction", revision=member.put("secret", "changed"))
    member.kill()
    member.db.write_bytes(before)
    snapctl("cut", member.data, lab.dir / "cut.db")
    snapctl("restore", member.data, "--data-dir", lab.dir / "restored")
    for made in "cut.db", "restored/member/snap/db":
        assert b"correct-horse" not in (lab.dir / made).read_bytes()


@pytest.mark.parametrize("kind", [TRUSS, ETCD], ids=str)
def test_a_restored_member_needs_no_database_commit(lab, killed, kind):
    member, again = lab.member(kind, *QUICK, start=False), lab.dir / "again"
    snapctl("restore", killed.db, *member.identity_flags)
    shutil.copytree(member.data, again)
    member.start().put("new", "1")
    member.put("new", "2")
    member.kill()
    shutil.copy(again / "member/snap/db", member.db)
    # The database of another restored backup would look the same.
    assert "may come from another history" in snapctl("cut", member.data, lab.dir / "cut.db").err
    assert keys_in(member.data) == {"early", "new"}
    # A second restore has a WAL of its own, so a member rejects that of the first.
    assert "does not belong" in snapctl("get", again, "new", "--wal-dir", member.data / "member/wal", code=4).err
    snapctl("diff", lab.dir / "cut.db", member.start().endpoint, "--touched")


def test_the_wal_of_another_history_is_not_applied(lab, killed):
    other = lab.member(TRUSS, *QUICK)
    other.put("other", "1")
    other.stop()
    data = shutil.copytree(killed.data, lab.dir / "data")
    shutil.copy(other.db, data / "member/snap/db")
    assert "does not belong" in snapctl("cut", data, lab.dir / "cut.db", code=4).err


@pytest.mark.isolated
def test_a_volume_that_fills_up_during_the_replay(lab):
    def write(member):
        for number in range(4):
            revision = member.put(f"large{number}", "x" * 1_000_000)
        member.call("kv/compaction", revision=revision)
    member, disk = killed_after(lab, write), SmallDisk(lab, lab.dir / "small", 2)
    assert "--scratch" in snapctl("get", member.data, "--keys-only", "--scratch", disk.path, code=3).err
    for words in ["cut", member.data, disk.path / "cut.db"], ["restore", member.data, "--data-dir", disk.path / "restored"]:
        message = snapctl(*words, code=3).err
        assert "No space left" in message and ".part" not in message and ".restoring" not in message and not list(disk.path.iterdir())
    # This volume has space for only one copy.
    disk = SmallDisk(lab, lab.dir / "shared", 6)
    assert snapctl("cut", member.data, disk.path / "cut.db", "--scratch", disk.path).err == ""
    assert boltctl("check", disk.path / "cut.db").lines == ["OK"] and len(keys_in(disk.path / "cut.db")) == 5


@pytest.mark.long
@pytest.mark.parametrize("seed", range(10))
@pytest.mark.parametrize("kind", [TRUSS, truss("3.4"), ETCD, *LATER_RELEASES], ids=str)
def test_a_member_that_is_killed_under_load(lab, kind, seed):
    chance, acknowledged = random.Random(seed), set()
    member = lab.member(kind, *QUICK, f"--snapshot-count={chance.choice([20, 10000])}", env={"ETCD_VERIFY": None})

    def write(writer):
        with contextlib.suppress(GatewayError, NoResponse):
            for number in itertools.count():
                member.put(key := f"{writer}/{number}", "x" * (number * 97 % 3000))
                acknowledged.add(key)
    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, writer) for writer in range(3)]
        count = chance.randrange(1, 300)
        wait_for(lambda: len(acknowledged) >= count, "the writes")
        member.kill()
    assert [writer.result() for writer in writers] == [None] * 3
    snapctl("cut", member.data, lab.dir / "cut.db")
    assert keys_in(lab.dir / "cut.db") >= acknowledged
    assert "0 added, 0 removed, 0 changed" in snapctl("diff", lab.dir / "cut.db", member.start().endpoint, "--touched").out
