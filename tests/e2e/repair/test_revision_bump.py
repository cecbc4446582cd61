"""No recovery that raises the revision reuses a revision or changes the outcome of a logged request."""
import json
import shutil

import pytest

from e2e.repair.directories import QUICK
from e2e.repair.next_commands import follow, next_command
from harness import ETCD, TRUSS, boltctl, etcd, run, snapctl, truss, walctl
from harness.faults import SmallDisk
from harness.plugin import EVERY_RELEASE
from harness.polling import wait_for

BILLION = 10**9
BUMP = ["--bump-revision", str(BILLION), "--mark-compacted"]
LAZY = ["--backend-batch-interval=1h"]  # The database stays behind the WAL.
WARNING = "new writes reuse revisions"


def update(member, key, value):
    """Writes as Kubernetes does: only if the key still has the revision that was read."""
    revision = member.call("kv/range", {"key": key.encode()})["kvs"][0]["mod_revision"]
    assert member.call("kv/txn", {"compare": [{"key": key.encode(), "target": "MOD", "mod_revision": revision}],
                                  "success": [{"request_put": {"key": key.encode(), "value": value.encode()}}]})["succeeded"]


def state(member):
    return member.call("kv/range", {"key": b"\0", "range_end": b"\0"})["kvs"]


def crash_with_unapplied_entries(member):
    """Returns the keys and the revision that clients have seen."""
    member.put("first", "value")
    member.restart(*LAZY)
    for lease in 1, 2:
        member.call("lease/grant", {"ID": lease, "TTL": 3600})
        member.put(f"leased{lease}", "value", lease=lease)
    member.call("lease/revoke", {"ID": 2})
    for number in range(5):
        update(member, "first", f"value {number}")
    seen = state(member), member.revision()
    member.kill()
    assert walctl("info", "-o", "json", member.data).json["db"]["revision"] < seen[1]
    assert json.loads(walctl("survey", "-o", "json", member.data).out)[0]["revision"] == seen[1]
    return seen


def remember(member, *flags, **options):
    members = member.initial_cluster or f"{member.name}={member.peer_url}"
    return walctl("reset-members", member.data, "--name", member.name, "--initial-cluster", members, *flags, **options)


def recover(member, method):
    if method == "force":
        return member.start("--force-new-cluster", *BUMP)
    assert remember(member).err.count("\n") == 1
    walctl("fsck", member.data)
    return member.start()


@pytest.fixture(params=["remember", "force"])
def method(request):
    return request.param


def test_unapplied_entries_keep_their_outcome(lab, method):
    member = lab.member(TRUSS, *QUICK)
    keys, revision = crash_with_unapplied_entries(member)
    recover(member, method)
    assert (state(member), member.revision()) == (keys, revision + BILLION)
    assert "compacted" in member.ctl("watch", "first", "--rev", revision + 1, code=None).output
    member.call("lease/revoke", {"ID": 1})
    assert list(member.items()) == ["first"]
    member.kill()
    walctl("fsck", member.data)
    assert member.start().revision() == revision + BILLION + 1


def test_unapplied_entries_are_checked_for_permission(lab, method):
    member = lab.member(TRUSS, *QUICK)
    member.put("first", "value")
    member.restart(*LAZY)
    member.ctl("user", "add", "guest:guest")
    member.enable_auth()
    member.ctl("--user=guest:guest", "put", "first", "forbidden", code=1)
    member.put("second", "allowed")
    member.kill()
    recover(member, method).log_in("root", "secret")
    assert member.items() == {"first": "value", "second": "allowed"}


def test_a_directory_can_be_recovered_again_and_again(lab):
    member = lab.member(TRUSS, *QUICK).restart()
    for count, method in enumerate(["remember", "remember", "force", "force", "remember"], 1):
        member.restart().put(f"key{count}")  # After a start without it, --force-new-cluster acts again.
        member.kill()
        recover(member, method)
        assert (member.count(), member.revision()) == (count, 1 + count + count * BILLION)


@pytest.mark.parametrize("release", EVERY_RELEASE)
def test_copies_become_identical_members_of_etcd_and_truss(lab, release):
    old = lab.member(truss(release), *QUICK)
    keys, revision = crash_with_unapplied_entries(old)
    cluster = lab.cluster(etcd(release), truss(release), truss(release), start=False)
    for member in cluster:
        shutil.copytree(old.data, member.data)
        member.initial_cluster = cluster.initial_cluster
        remember(member)
    cluster.start()
    assert [state(member) for member in cluster] == [keys] * 3
    cluster[0].put("after", "recovery")
    assert cluster[0].revision() == revision + BILLION + 1
    cluster.assert_same_hashes()


def test_etcd_joins_and_starts_after_a_forced_bump(lab):
    cluster = lab.cluster(*[truss("3.4")] * 3)
    survivor = cluster.leader()
    survivor.put("key", "value")
    cluster.stop()
    survivor.start("--force-new-cluster", *BUMP)
    cluster.members[:] = [survivor]
    newcomer = cluster.add(ETCD).start()
    wait_for(lambda: newcomer.revision() == 2 + BILLION, "the new member to have the raised revision")
    newcomer.put("after", "recovery")
    cluster.assert_same_hashes()
    survivor.kind = ETCD
    assert survivor.restart().revision() == 3 + BILLION


def test_different_bumps_give_different_clusters_and_undo_restores_the_database(lab):
    member = lab.member(TRUSS, *QUICK)
    keys, revision = crash_with_unapplied_entries(member)
    before, clusters = member.db.read_bytes(), set()
    for bump in 1000, 2000:
        clusters.add(json.loads(remember(member, "--bump-revision", bump, "--mark-compacted", "-o", "json").out)["clusterId"])
        walctl("reset-members", "--undo", member.data / "member/remember.undo", member.data)
    assert len(clusters) == 2 and member.db.read_bytes() == before
    assert (state(member.start()), member.revision()) == (keys, revision)


def test_every_reader_of_an_interrupted_reset_names_the_undo(lab):
    member = lab.member(TRUSS, *QUICK)
    keys, revision = crash_with_unapplied_entries(member)
    remember(member)
    # These are the files of a command that was killed before it replaced the database.
    snap, [segment] = member.db.parent, member.wal_files
    member.db.rename(snap / "db.remembering")
    (snap / "db.remembered.1").rename(member.db)
    segment.rename(segment.with_name(f"{0:016x}-{2**64 - 1:016x}.wal"))
    assert member.launch().wait() == 1 and "--undo" in member.last_line
    refusals = [walctl(command, member.data, code=5) for command in ("repair", "survey", "fsck")]
    refusals.append(remember(member, code=5))
    for source in member.data, member.db, f"{snap}/./db":
        refusals += [boltctl(command, source, "--to", lab.dir / "new.db", code=5) for command in ("salvage", "compact")]
        refusals += [snapctl("cut", source, lab.dir / "new.db", code=5), snapctl("status", source, code=5)]
    assert all("reset-members --undo" in next_command(refusal) for refusal in refusals)
    follow(lab, refusals[0])
    assert (state(member.start()), member.revision()) == (keys, revision)


def test_a_forced_start_without_a_bump_warns(lab):
    member = lab.member(TRUSS, *QUICK)
    member.put("key")
    member.restart("--force-new-cluster").wait_for_log(WARNING)


@pytest.mark.isolated
def test_a_full_disk_leads_to_keep_revisions(lab):
    source = lab.member(TRUSS, *QUICK)
    for number in range(3):
        source.put(f"key{number}", "v" * 10**6)
    source.stop()
    disk = SmallDisk(lab, lab.unique_path("disk"), 100, "tmpfs")
    member = lab.member(TRUSS, *QUICK, data=disk.path / "data", start=False)
    run("cp", "-a", "--sparse=always", source.data, member.data)
    disk.fill(leave=10**6)
    files = sorted(member.data.rglob("*"))
    error = remember(member, code=3).err
    assert "--keep-revisions" in error and "remembering" not in error and sorted(member.data.rglob("*")) == files
    assert remember(member, "--keep-revisions").err == ""
    (disk.path / "filler").unlink()
    assert (member.start().count(), member.revision()) == (3, 4)


def test_a_dry_run_has_the_ids_and_the_refusals_of_the_real_run(lab):
    member = lab.member(TRUSS, *QUICK)
    member.stop()
    planned = remember(member, "--dry-run", "-o", "json")
    assert f"raised by {BILLION}" in planned.err
    assert remember(member, "-o", "json").json["clusterId"] == planned.json["clusterId"]
    assert remember(member, "--dry-run", code=5).err == remember(member, code=5).err


def test_equal_wals_with_different_keys_give_different_clusters(lab):
    source, clusters = lab.member(TRUSS, *QUICK, start=False), set()
    for value in "ab":
        source.start().put("key", value)
        source.stop()
        member = lab.member(TRUSS, name="default", start=False)
        snapctl("restore", source.data, "--keep-revisions", "--data-dir", member.data)
        clusters.add(walctl("reset-members", member.data, "--initial-cluster=new=http://127.0.0.1:1", "-o", "json").json["clusterId"])
    assert len(clusters) == 2


@pytest.mark.parametrize("flags, message", [
    (["--force-new-cluster", *BUMP[:2]], "must be used together"), (["--force-new-cluster", BUMP[2]], "must be used together"),
    (BUMP, "require --force-new-cluster"), (["--force-new-cluster", *BUMP], "this directory has none")])
def test_the_member_rejects_a_bump_that_cannot_work(lab, flags, message):
    member = lab.member(TRUSS, start=False)
    assert not member.launch(*flags).try_serving()
    assert message in member.log and not member.db.exists()


def test_survey_admits_what_it_cannot_know(lab):
    cluster = lab.cluster(*[TRUSS] * 3)
    cluster[0].put("key")
    cluster.assert_same_hashes()
    cluster.stop()
    alone = walctl("survey", cluster[0].data).out
    assert "an unknown number of later writes" in alone and "walctl reset-members" in alone
    assert "unknown" not in walctl("survey", cluster[0].data, cluster[1].data).out


@pytest.mark.parametrize("kind", [TRUSS, ETCD], ids=["truss", "etcd"])
def test_a_crash_while_the_database_is_replaced_can_be_undone_after_a_failed_start(lab, kind):
    member = lab.member(truss("3.4"), *QUICK)
    keys, revision = crash_with_unapplied_entries(member)
    remember(member)
    member.db.rename(member.db.with_name("db.remembering"))
    member.wal_files[0].rename(member.wal_files[0].with_name("0000000000000000-ffffffffffffffff.wal"))
    member.kind = kind
    assert not member.launch().try_serving()
    walctl("reset-members", "--undo", member.data / "member/remember.undo", member.data)
    recover(member, "remember")
    assert (state(member), member.revision()) == (keys, revision + BILLION)
