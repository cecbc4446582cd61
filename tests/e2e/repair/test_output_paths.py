"""No output of snapctl or boltctl replaces an input of the command or a file of a member."""
import shutil

from e2e.repair.directories import DataDir
from harness import boltctl, snapctl


def test_outputs_replace_no_input_and_no_file_of_a_member(lab):
    member = lab.member()
    member.put("key", "value")
    data = DataDir(member.data)
    assert "would replace" in snapctl("save", data.db, "--endpoints", member.endpoint, code=5).err
    member.stop()
    copy = shutil.copy(data.db, lab.dir / "copy.part")
    (lab.dir / "to-snap").symlink_to(data.db.parent)
    (lab.dir / "to-segment").symlink_to(data.wal)
    files = [copy, data.db, data.wal, data.wal.with_name("last-sync"), data.path / "member/wal-location"]
    inodes = [file.stat().st_ino for file in files]
    for output in *files, lab.dir / "to-snap/db", lab.dir / "to-segment", data.wal.with_name(f"{9:016x}-{9:016x}.wal"):
        assert "would replace" in snapctl("cut", copy, output, code=5).err
        for command in "compact", "salvage", "plot":
            boltctl(command, copy, "--force", "--to", output, code=5)
    snapctl("cut", copy, lab.dir / "copy", code=5)  # the input has the name of the temporary file
    snapctl("cut", data.path, "db", cwd=data.db.parent, code=5)
    assert [file.stat().st_ino for file in files] == inodes
    for _ in range(2):
        snapctl("cut", data.path, data.db.with_name("backup.db"))
    assert member.start().get("key") == "value"
