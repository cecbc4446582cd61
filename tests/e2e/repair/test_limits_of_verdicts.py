"""walctl says nothing about files that it has not seen, and reports what keeps intact files from starting."""
import pytest

from e2e.repair.directories import QUICK, DataDir, put_keys
from e2e.repair.next_commands import last_resort, next_command, type_in
from e2e.repair.test_no_false_alarm import flip_every_copy
from harness import ETCD, TRUSS, walctl
from harness.faults import SmallDisk


def stopped(lab, kind, *flags, **options):
    member = lab.member(kind, *QUICK, *flags, **options)
    put_keys(member, "key", 1, 9)
    member.stop()
    return member


@pytest.mark.parametrize("place", ["disk/etcd-wal", "disk/wal", "disk/member/wal"])
def test_a_wal_without_its_database_is_not_called_lost(lab, place):
    wal = lab.dir / place
    wal.parent.mkdir(parents=True)
    member = stopped(lab, TRUSS, f"--wal-dir={wal}")
    assert "only the WAL was checked" in walctl("fsck", wal).out
    flip_every_copy(next(wal.glob("*.wal")), b"value 5")
    for words in [wal], ["--wal-dir", wal, lab.dir / "mistyped"]:
        fsck = walctl("fsck", *words, code=13)
        assert f"--wal-dir {wal} DATA-DIR" in fsck.out and "restore" not in fsck.out and "Truss member" not in fsck.out
        walctl("repair", *words, code=5)
    survey = walctl("survey", wal)
    assert "unknown" in survey.lines[1].split() and next_command(survey) == f"walctl fsck {wal}"
    assert "revision" in walctl("survey", "-o", "json", wal).json[0]["unknown"]
    walctl("fsck", "--wal-dir", wal, member.data, code=11)


@pytest.mark.parametrize("name", ["snap", "snap/db"])
def test_a_dangling_link_is_no_missing_database(lab, name):
    member = stopped(lab, TRUSS)
    (member.data / "member" / name).rename(lab.dir / "unmounted")
    (member.data / "member" / name).symlink_to(lab.dir / "volume/target")
    for command in "fsck", "info", "survey", "repair":
        assert "mount its volume" in walctl(command, member.data, code=3).err


@pytest.mark.parametrize("kind", [TRUSS, ETCD], ids=str)
def test_a_corrupt_wal_does_not_hide_a_foreign_database(lab, kind):
    member = stopped(lab, kind)
    foreign = member.db.read_bytes()
    member.wipe()
    put_keys(member.start(), "other", 1, 9)
    member.stop()
    flip_every_copy(member.wal_files[-1], b"value 3")
    assert walctl("fsck", member.data, code=11).lines[1] == "COVERED"
    member.db.write_bytes(foreign)
    assert "does not contain the value that the entry wrote" in walctl("fsck", member.data, code=13).out
    walctl("repair", member.data, code=5)


def test_info_shows_an_unreadable_state_as_unknown(lab):
    member = stopped(lab, TRUSS)
    member.wal_files[-1].write_bytes(bytes(4096))
    assert {"term", "commit", "lastIndex"} <= set(walctl("info", "-o", "json", member.data).json["unknown"])
    assert ["commit:", "unknown"] in [line.split() for line in walctl("info", member.data).lines]


@pytest.mark.isolated
@pytest.mark.parametrize("volume, lacks", [("data", "space"), ("data", "inodes"), ("wal", "space"), ("only data", "space")])
def test_a_full_volume_is_reported(lab, volume, lacks):
    disk = SmallDisk(lab, lab.dir / "disk", 200, mount_options="nr_inodes=50")
    flags = {"data": [], "wal": [f"--wal-dir={disk.path}/wal"], "only data": [f"--wal-dir={lab.dir}/wal"]}[volume]
    member = stopped(lab, ETCD, *flags, data=None if volume == "wal" else disk.path / "data")
    assert "too full" not in walctl("fsck", *flags, member.data).out
    disk.fill() if lacks == "space" else disk.fill_inodes()
    fsck = walctl("fsck", *flags, member.data)
    assert f"the volume of {disk.path}" in fsck.lines[3] and lacks in fsck.lines[3] and "remove other files" in fsck.out
    assert fsck.lines[0].startswith("Free some space")
    assert "starts" not in [row["does"] for row in walctl("info", "-o", "json", *flags, member.data).json["releases"]]
    if (volume, lacks) == ("data", "space"):
        member.kind = TRUSS
        assert member.start().count() == 9


@pytest.mark.parametrize("kind", [ETCD, TRUSS], ids=str)
def test_a_voter_that_never_started_is_reported(lab, kind):
    member = lab.member(kind, *QUICK)
    member.put("key", "value")
    mistyped = f"http://127.0.0.1:{lab.port()}"
    member.call("cluster/member/add", peerURLs=[mistyped])
    member.stop()
    fsck = walctl("fsck", member.data)
    assert f"({mistyped}) was added, but had never started" in fsck.out and "no quorum" in fsck.out
    assert type_in(lab, last_resort(fsck)).code == 0
    assert "never started" not in walctl("fsck", member.data).out
    assert member.start().get("key") == "value"


def test_survey_leaves_a_single_member_alone_unless_it_is_damaged(lab):
    member = stopped(lab, TRUSS)
    assert "reset-members" not in walctl("survey", member.data).out
    DataDir(member.data).tear_tail()
    assert next_command(walctl("survey", member.data)) == f"walctl fsck {member.data}"
