"""No program deletes, replaces or overwrites a file that Truss did not create."""
import os
import shutil
import stat

import pytest

from harness import TRUSS, boltctl, peerbench, snapctl, wait_for, walctl
from harness.faults import SmallDisk, flip_bit

# Each name resembles one that Truss uses.
NAMES = ["notes", "lost+found/#12", "backups/monday.db", "tmp-notes", "tmp7/notes", "db.tmp.mine", "db.bak", "dump.corrupt", "2.tmp",
         "2024-01-05-notes", "rollback-plan", "wal.tmp/notes", "wal.new/notes", "wal.probe", "reserve.tmp", "boltctl-bench.db"]
PURGING = ["--snapshot-count=5", "--max-snapshots=1", "--max-wals=1"]


class Foreign:
    """Files of the operator, each of which holds its own path."""

    def __init__(self, lab):
        self.lab, self.paths = lab, []

    def add(self, path):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(str(path))
        self.paths.append(path)
        return path

    def fill(self, *directories):
        for directory in directories:
            for name in NAMES:
                self.add(directory / name)

    def fill_member(self, member, wal=None):
        inner = member.data / "member"
        self.fill(member.data, inner, inner / "snap", inner / "quarantine", wal or inner / "wal")

    def link(self, make_link, *paths):
        """Puts links to foreign files at names that Truss uses for its temporary files."""
        for path in paths:
            path.unlink(missing_ok=True)
            make_link(self.add(self.lab.unique_path("target")), path)

    def assert_intact(self):
        assert self.paths and [path for path in self.paths if not path.is_file() or path.read_bytes() != bytes(path)] == []


@pytest.fixture
def foreign(lab):
    files = Foreign(lab)
    yield files
    files.assert_intact()


@pytest.fixture(params=[os.symlink, os.link], ids=["symbolic", "hard"])
def make_link(request):
    return request.param


def stopped_member(lab, *flags):
    member = lab.member(TRUSS, *flags)
    for number in range(20):
        member.put(f"key{number}", f"<value {number}>")
    member.stop()
    return member


def corrupt(path, text):
    """Changes every copy of `text` in a file."""
    contents = path.read_bytes()
    offset = contents.index(text)
    while offset >= 0:
        flip_bit(path, offset)
        offset = contents.find(text, offset + 1)


@pytest.mark.parametrize("place", ["default", "directory", "link"])
def test_first_start_purging_and_restart(lab, foreign, place):
    member, wal = lab.member(TRUSS, *PURGING, start=False), None if place == "default" else lab.dir / "wal"
    if place == "link":
        (lab.dir / "disk").mkdir()
        wal.symlink_to(lab.dir / "disk")
    if wal:
        member.flags.append(f"--wal-dir={wal}")
    foreign.fill(lab.dir)
    foreign.fill_member(member, wal)
    member.start()
    for number in range(30):
        member.put(f"key{number}")
    member.ctl("defrag")
    member.kill()
    assert member.start().count() == 30
    assert member.stop() is not None and (place != "link" or wal.is_symlink())


def test_links_at_the_temporary_names_of_a_member(lab, foreign, make_link):
    member = lab.member(start=False)
    inner = member.data / "member"
    for name in "snap", "wal":
        (inner / name).mkdir(parents=True)
    names = ["wal/0.tmp", "wal/1.tmp", "snap/db.tmp", "snap/db.tmp.repair", "snap/db.tmp.fetched", "snap/db.tmp.received",
             "snap/db.tmp.received.crc", "snap/tmp1"]
    for turn in range(2):
        foreign.link(make_link, *(inner / name for name in names))
        member.start().put(f"key{turn}")
        member.kill()
    assert member.start().count() == 2


@pytest.mark.isolated
@pytest.mark.parametrize("mounted", ["data", "data/member", "wal"])
def test_first_start_on_a_mount_point(lab, foreign, mounted):
    foreign.fill(SmallDisk(lab, lab.dir / mounted, 400).path)
    member = lab.member(TRUSS, f"--wal-dir={lab.dir}/wal", data=lab.dir / "data")
    member.put("key", "value")
    member.kill()
    assert member.start().get("key") == "value"


def test_repairs_and_rejoin(lab, foreign):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS)
    member = cluster.followers()[0]
    for number in range(20):
        member.put(f"key{number}", f"<value {number}>")
    foreign.fill_member(member)
    member.stop()
    with open(member.db, "r+b") as db:
        db.write(bytes(8192))
    member.start().wait_for_log("repaired the database")
    member.stop()
    corrupt(member.wal_files[0], b"<value 9>")
    member.start().wait_for_log("repaired a corrupt WAL")
    member.stop()
    (member.data / "member/lost-data").touch()  # The directory was bootstrapped by mistake, so --rejoin empties it.
    member.start("--rejoin").wait_for_log("is a voting member again")
    assert member.count() == 20


def test_a_running_member_leaves_a_directory_alone_that_has_replaced_its_own(lab):
    def contents():
        return {path: path.read_bytes() for path in member.data.rglob("*") if path.is_file()}

    other, member = stopped_member(lab, "--snapshot-count=2"), lab.member(TRUSS, *PURGING)
    member.put("mine", "value")
    member.data.rename(lab.dir / "moved")
    other.data.rename(member.data)
    before = contents()
    snapctl("save", f"--endpoints={member.client_url}", lab.dir / "replaced.db")
    assert b"mine" in (lab.dir / "replaced.db").read_bytes() and member.serves()
    for number in range(10):  # The member cannot write its next .snap file.
        member.ctl("put", f"key{number}", "value", "--dial-timeout=1s", "--command-timeout=1s", code=None)
        if not member.running:
            break
    member.wait_for_log("the directory was replaced while the member was running")
    member.stop()
    assert contents() == before


def test_a_snapshot_can_be_saved_after_the_directory_was_deleted(lab):
    member = lab.member()
    member.put("mine", "value")
    shutil.rmtree(member.data)
    snapctl("save", f"--endpoints={member.client_url}", lab.dir / "rescued.db")
    assert b"mine" in (lab.dir / "rescued.db").read_bytes()


def test_a_file_at_the_path_of_a_unix_socket(lab, foreign):
    member = lab.member(start=False)
    member.flags.append(f"--listen-client-urls={member.client_url},unix://{lab.dir}/socket:0")
    member.start()
    (lab.dir / "socket:0").unlink()
    foreign.add(lab.dir / "socket:0")
    member.stop()
    assert member.launch().wait() == 1 and "address already in use" in member.log


def test_log_rotation_keeps_a_link_and_other_logs(lab, foreign):
    foreign.add(lab.dir / "logs/real-notes.log")
    (lab.dir / "logs/real.log").write_bytes(b"\n" * (1 << 20))
    (lab.dir / "etcd.log").symlink_to(lab.dir / "logs/real.log")
    lab.member(TRUSS, f"--log-outputs={lab.dir}/etcd.log", "--enable-log-rotation", '--log-rotation-config-json={"maxsize":1,"maxbackups":1}')
    wait_for(lambda: list(lab.dir.glob("logs/real-2*.log")), "a rotated log")
    assert (lab.dir / "etcd.log").is_symlink()


def test_auto_tls_does_not_write_through_a_link(lab, foreign, make_link):
    member = lab.member(start=False)
    (member.data / "fixtures/client").mkdir(parents=True)
    foreign.link(make_link, member.data / "fixtures/client/key.pem")
    member.start("--auto-tls", f"--listen-client-urls={member.client_url},https://127.0.0.1:{lab.port()}")
    assert (member.data / "fixtures/client/cert.pem").exists()


def test_walctl(lab, foreign):
    member = stopped_member(lab)
    foreign.fill_member(member)
    corrupt(member.wal_files[0], b"<value 9>")
    walctl("repair", member.data)
    foreign.assert_intact()
    walctl("reset-members", "--initial-cluster", f"new={member.peer_url}", member.data)
    foreign.assert_intact()
    walctl("reset-members", "--undo", member.data / "member/remember.undo", member.data)
    foreign.assert_intact()
    foreign.add(member.data / "member/wal.walctl-tmp/notes")
    assert "Truss did not create this" in walctl("reset-members", "--initial-cluster", f"new={member.peer_url}", member.data, code=5).err
    assert member.start().count() == 20


@pytest.mark.isolated
def test_walctl_repairs_a_wal_at_a_mount_point(lab, foreign):
    wal = SmallDisk(lab, lab.dir / "wal", 400).path
    foreign.fill(wal)
    member = stopped_member(lab, f"--wal-dir={wal}")
    corrupt(next(wal.glob("*.wal")), b"<value 9>")
    walctl("repair", "--wal-dir", wal, member.data)
    foreign.assert_intact()
    assert member.start().count() == 20


def test_snapctl_boltctl_and_peerbench(lab, foreign, make_link):
    member, out = lab.member(), lab.dir / "out"
    member.put("key", "value")
    foreign.fill(out)
    foreign.link(make_link, out / "saved.part", out / "cut.part", out / "compact.boltctl-tmp")
    snapctl("save", f"--endpoints={member.client_url}", out / "saved")
    member.stop()
    snapctl("cut", member.data, out / "cut")
    boltctl("compact", member.data, "--to", out / "compact")
    boltctl("bench", out, "--commits", "5", "--keys", "10")
    peerbench("doctor", "--data-dir", out, "--duration", "100ms", code=None)
    os.mkfifo(out / "pipe")
    snapctl("cut", member.data, out / "pipe", code=5)
    boltctl("compact", member.data, "--force", "--to", out / "pipe", code=5)
    assert stat.S_ISFIFO((out / "pipe").stat().st_mode)


@pytest.mark.parametrize("name", ["data.restoring", "data.restoring/notes", "data.restoring/member/snap/notes", "wal.restoring/notes"])
def test_restore_keeps_what_it_finds_at_its_temporary_names(lab, foreign, name):
    member = stopped_member(lab)
    foreign.add(lab.dir / name)
    restore = ["restore", member.data, "--data-dir", lab.dir / "data", "--wal-dir", lab.dir / "wal"]
    assert "Truss did not create this" in snapctl(*restore, code=5).err
    assert not (lab.dir / "data").exists() and not (lab.dir / "wal").exists()
