"""The recovery of a single member loses only the writes of which no file has an intact copy."""
import shutil

import pytest

from e2e.repair.directories import PAGE, put_keys
from e2e.repair.next_commands import follow
from e2e.repair.test_no_false_alarm import flip_every_copy
from harness import ETCD, TRUSS, boltctl, snapctl, walctl
from harness.faults import overwrite

ONLY_IN_THE_WAL = "--backend-batch-interval=1h"


def with_old_needle(lab, *flags):
    """Returns a stopped member with 101 keys. Both transactions of its database share the key `old`."""
    member = lab.member(TRUSS, *flags)
    member.put("old", "needle-value")
    put_keys(member, "key", 1, 90)
    put_keys(member.restart(), "key", 91, 100)
    member.restart().stop()
    return member


def recovered(lab, member, *flags, in_doubt=False):
    steps = follow(lab, walctl("fsck", member.data, *flags, code=13))
    assert [command.split()[1] for command, _ in steps] == ["salvage", "restore"]
    assert "lacks the last" not in steps[0][1].err
    assert ("may be missing or differ" in steps[0][1].out) == in_doubt
    snapctl("verify", f"{member.data}.salvaged")
    return lab.member(TRUSS, data=member.data.with_name(member.data.name + ".restored"))


@pytest.mark.parametrize("setup", ["plain", "auth", "wal-dir"])
def test_an_old_lost_record_does_not_cost_the_newest_writes(lab, setup):
    flags = [f"--wal-dir={lab.dir / 'wal'}"] * (setup == "wal-dir")
    member = with_old_needle(lab, *flags).start(ONLY_IN_THE_WAL)
    if setup == "auth":
        member.enable_auth()
        assert member.http("/v3/kv/put", {"key": b"denied"}).status != 200
    put_keys(member, "new", 1, 20)
    member.kill()
    for file in member.db, *lab.dir.rglob("*.wal"):
        flip_every_copy(file, b"needle-value")
    restored = recovered(lab, member, *flags, in_doubt=True)
    if setup == "auth":
        restored.log_in("root", "secret")
    assert (restored.count(), restored.get("new20")) == (120, "value 20")


def test_the_entries_before_a_corrupt_one_restore_a_lost_page(lab):
    member = lab.member(TRUSS)
    for number in range(30):
        member.put(f"key{number}", f"<value {number}>" + "x" * 900)
    expected = member.restart().restart().items()
    member.stop()
    while (offset := member.db.read_bytes().find(b"<value 8>")) >= 0:
        overwrite(member.db, offset - offset % PAGE, bytes(PAGE))
    flip_every_copy(member.wal_files[-1], b"<value 20>")
    assert recovered(lab, member).items() == expected


def test_a_salvage_in_place_applies_no_uncommitted_entry(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--election-timeout=2000"])
    leader = cluster.leader()
    leader.put("committed", "value")
    for follower in cluster.followers():
        follower.kill()
    leader.ctl("put", "uncommitted", "needle-value", "--command-timeout=1s", code=1)
    leader.kill()
    boltctl("salvage", leader.data, "--in-place", "--discard-original", code=None)
    assert b"needle-value" not in leader.db.read_bytes()


@pytest.mark.parametrize("old_wal", ["intact", "corrupt", "repaired"])
def test_a_restored_member_refuses_its_old_wal(lab, old_wal):
    flag = f"--wal-dir={lab.dir / 'wal'}"
    member = with_old_needle(lab, flag)
    if old_wal != "intact":
        flip_every_copy(next(lab.dir.rglob("*.wal")), b"needle-value")
    if old_wal == "repaired":
        member.start().stop()
    source, member.data = member.db, lab.dir / "restored"
    snapctl("restore", source, "--skip-hash-check", "--bump-revision=1000000", "--mark-compacted", *member.identity_flags)
    assert "foreign-database" in walctl("fsck", member.data, flag, code=13).out
    assert not member.launch().try_serving() and "--wal-dir must name" in member.last_line
    member.flags.remove(flag)
    assert member.start().count() == 101 and member.revision() > 1_000_000


@pytest.mark.parametrize("value, starts", [(b"value 55", True), (b"needle-value", False)], ids=["copy in the old WAL", "no copy"])
def test_a_second_corruption_during_the_repair_of_the_wal(lab, value, starts):
    member = with_old_needle(lab)
    segment = member.wal_files[-1]
    flip_every_copy(segment, b"needle-value")
    member.start().stop()
    shutil.move(f"{segment}.corrupt", segment)  # The repair ends with the opposite rename.
    flip_every_copy(member.db, value)
    forecast = walctl("fsck", member.data, "-o", "json", code=None).json["member"]
    assert (forecast["outcome"], forecast["cases"]) == ("repairs" if starts else "refuses", ["interrupted-repair", "corrupt-database"])
    assert member.launch().try_serving() == starts
    assert not starts or (member.count(), member.get("key55")) == (101, "value 55")


def test_the_wal_of_another_cluster_is_not_replayed_silently(lab):
    member, other = lab.member(TRUSS), with_old_needle(lab).start()
    member.put("key", "value")
    other.call("kv/compaction", revision=other.revision())
    for stopped in member, other:
        stopped.stop()
    report = boltctl("salvage", member.data, "--wal-dir", other.data / "member/wal", "--to", lab.dir / "salvaged", "-o", "json", code=1).json
    assert "does not belong" in report["notRefilled"] and report["refilledFrom"] == 0
    shutil.rmtree(member.data / "member/wal")
    shutil.copytree(other.data / "member/wal", member.data / "member/wal")
    assert "does not belong" in boltctl("salvage", member.data, "--to", lab.dir / "mixed", code=1).err


def test_an_empty_wal_directory_is_not_answered_with_the_flag_that_named_it(lab):
    member = with_old_needle(lab)
    (lab.dir / "empty").mkdir()
    message = walctl("fsck", member.data, "--wal-dir", lab.dir / "empty", code=None).err
    assert "volume is mounted" in message and "pass --wal-dir" not in message


def test_a_second_restore_refuses_the_wal_of_the_first(lab):
    member, flag = with_old_needle(lab), f"--wal-dir={lab.dir / 'wal'}"
    backup, member.data = member.db, lab.dir / "first"
    snapctl("restore", "--keep-revisions", backup, "--skip-hash-check", flag, *member.identity_flags)
    member.start(flag).put("abandoned", "value")
    member.stop()
    member.data = lab.dir / "second"
    snapctl("restore", "--keep-revisions", backup, "--skip-hash-check", *member.identity_flags)
    assert not member.launch(flag).try_serving() and "--wal-dir must name" in member.last_line
    assert member.start().count() == 101


def test_a_copy_of_the_restored_wal_is_accepted_after_etcd_has_used_it(lab):
    member = lab.member(ETCD)
    member.put("key", "value")
    member.stop()
    backup, member.data = member.db, lab.dir / "restored"
    snapctl("restore", "--keep-revisions", backup, "--skip-hash-check", *member.identity_flags)
    member.flags.append(f"--wal-dir={shutil.copytree(member.data / 'member/wal', lab.dir / 'wal')}")
    member.start().restart().stop()
    member.kind = TRUSS
    assert member.start().get("key") == "value"


def test_a_silently_corrupt_value_of_etcd_does_not_prevent_the_replay(lab):
    member = lab.member(ETCD)
    member.put("old", "needle-value")
    put_keys(member, "key", 1, 5)
    put_keys(member.restart(ONLY_IN_THE_WAL), "new", 1, 5)
    member.kill()
    flip_every_copy(member.db, b"needle-value")
    follow(lab, boltctl("salvage", member.data, "--to", lab.dir / "salvaged", code=1))
    restored = lab.member(TRUSS, data=f"{member.data}.restored")
    assert (restored.get("old"), restored.get("new5")) == ("needle-value", "value 5")


def test_a_used_copy_of_the_restored_wal_is_accepted_without_the_original(lab):
    member = with_old_needle(lab)
    backup, member.data = member.db, lab.dir / "restored"
    snapctl("restore", "--keep-revisions", backup, "--skip-hash-check", *member.identity_flags)
    member.flags.append(f"--wal-dir={shutil.copytree(member.data / 'member/wal', lab.dir / 'wal')}")
    restored = member.db.read_bytes()
    member.start().put("new", "value")
    member.kill()
    member.db.write_bytes(restored)
    (member.data / "member/wal-location").unlink()  # The directory is now as etcd leaves it when it is killed before its first commit.
    assert not member.launch().try_serving() and "move member/wal aside" in member.last_line
    (member.data / "member/wal").rename(lab.dir / "aside")
    assert member.start().get("new") == "value"


def test_a_restored_database_with_authentication_does_not_get_the_old_entries(lab):
    member = with_old_needle(lab).start()
    member.enable_auth()
    member.stop()
    old, member.data = member.data, lab.dir / "restored"
    snapctl("restore", "--keep-revisions", old / "member/snap/db", *member.identity_flags)
    shutil.copy(member.db, old / "member/snap/db")
    assert boltctl("salvage", old, "--to", lab.dir / "salvaged", "-o", "json", code=1).json["refilledFrom"] == 0


def set_alarm(member, action):
    member.call("maintenance/alarm", action=action, memberID=str(member.id), alarm="NOSPACE")


def purge_first_entries(member):
    """Replaces the WAL of a stopped member with one that starts at the database's last entry, as a purge can."""
    flip_every_copy(member.wal_files[-1], b"needle-value")
    walctl("repair", member.data)


@pytest.mark.parametrize("disarmed", [True, False], ids=["disarmed", "active"])
def test_a_replay_starts_with_the_alarms_of_the_database(lab, disarmed):
    member = with_old_needle(lab).start()
    set_alarm(member, "ACTIVATE")
    member.stop()
    purge_first_entries(member)
    if disarmed:
        set_alarm(member.start(), "DEACTIVATE")
        member.put("between", "value")
        member.stop()
    assert (member.start(ONLY_IN_THE_WAL).http("/v3/kv/put", {"key": b"new", "value": b"needle-of-new"}).status == 200) == disarmed
    member.kill()
    boltctl("salvage", member.data, "--to", lab.dir / "salvaged")
    assert (b"needle-of-new" in (lab.dir / "salvaged").read_bytes()) == disarmed


def test_a_replay_does_not_bring_back_a_revoked_lease(lab):
    member = with_old_needle(lab).start()
    member.call("lease/grant", ID="7", TTL="600")
    member.stop()
    purge_first_entries(member)
    member.start().call("lease/revoke", ID="7")
    member.restart(ONLY_IN_THE_WAL).put("new", "value")
    member.kill()
    follow(lab, boltctl("salvage", member.data, "--to", lab.dir / "salvaged"))
    restored = lab.member(TRUSS, data=f"{member.data}.restored")
    assert restored.get("new") == "value" and not restored.call("lease/leases").get("leases")


def test_a_salvage_in_place_leaves_the_newer_entries_to_the_member(lab):
    member = with_old_needle(lab).start(ONLY_IN_THE_WAL)
    put_keys(member, "new", 1, 2)
    member.kill()
    assert boltctl("salvage", member.data, "--in-place", "-o", "json").json["refilledFrom"] == 0
    assert member.start().get("new2") == "value 2"


def test_a_salvage_in_place_does_not_fit_a_restored_database_to_its_old_wal(lab):
    member = with_old_needle(lab)
    old, member.data = member.data, lab.dir / "restored"
    snapctl("restore", "--keep-revisions", old / "member/snap/db", *member.identity_flags)
    restored, member.data = member.db, old
    shutil.copy(restored, member.db)
    assert boltctl("salvage", old, "--in-place", "-o", "json", code=1).json["refilledFrom"] == 0
    assert not member.launch().try_serving()


def test_a_salvage_replays_no_entry_that_a_snapshot_has_overtaken(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--snapshot-count=30", "--snapshot-catchup-entries=5", "--election-timeout=2000"])
    leader, followers = cluster.leader(), cluster.followers()
    leader.put("committed", "value")
    leader.call("maintenance/hash")  # This commits the database.
    for follower in followers:
        follower.kill()
    leader.ctl("put", "uncommitted", "needle-value", "--command-timeout=500ms", code=1)
    leader.kill()
    outdated = leader.db.read_bytes()
    for follower in followers:
        follower.launch()
    put_keys(followers[0].wait_serving(), "key", 1, 50)
    leader.start().put("after", "value")
    leader.stop()
    # The member then looks as if it had crashed between recording the snapshot and installing it.
    records = [words for line in walctl("dump", "--raw", leader.data).lines if (words := line.split())[2:3] in (["entry"], ["snapshot"])]
    received = next(at for at, words in enumerate(records) if at > 0 and words[2] == "snapshot")
    overwrite(leader.wal_files[-1], next(int(words[1]) for words in records[received:] if words[2] == "entry"), bytes(1 << 20))
    leader.db.write_bytes(outdated)
    report = boltctl("salvage", leader.data, "--to", lab.dir / "salvaged", "-o", "json", code=1).json
    assert "received a snapshot" in report["notRefilled"] and b"needle-value" not in (lab.dir / "salvaged").read_bytes()
