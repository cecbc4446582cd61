"""Control characters in a file name stay text in messages, reports, charts and suggested commands."""
import os
from xml.etree import ElementTree

import pytest

from e2e.repair.directories import QUICK
from harness import BIN, TRUSS, run
from harness.faults import overwrite

NAME = "it's <&\x1b[2J\r\x7f\x9b\u202e\uffff\udcff\nforged"


@pytest.fixture(scope="module")
def shell(module_lab):
    """Runs a command line. The directory $D has the data directories `good` and `bad`."""
    root = module_lab.dir / NAME
    member = module_lab.member(TRUSS, *QUICK, data=root / "good")
    for number in range(20):
        member.put(f"/{number}", "amount=1" * 100)
    member.stop()
    run("cp", "-a", "--sparse=always", "good", "bad", cwd=root)
    member.data = root / "bad"
    overwrite(member.db, 8192, b"?" * 65536)
    overwrite(member.wal_files[0], 5000, b"garbage")
    (root / "bad/member/wal" / NAME).touch()
    env = {"PATH": f"{BIN}:{os.environ['PATH']}", "D": NAME}
    return lambda line, code=None: run("bash", "-c", f"IFS=; {line}", cwd=module_lab.dir, env=env, code=code)


@pytest.mark.parametrize("command", [
    "walctl info", "walctl fsck", "walctl verify", "walctl survey", "walctl repair --dry-run", "snapctl verify", "snapctl status",
    "snapctl restore --skip-hash-check --data-dir $D/restored", "boltctl info", "boltctl check", "boltctl compact --to $D/compact",
    "boltctl salvage --force --to $D/salvaged", "peerbench compare $D", "walctl"])
def test_output_has_no_control_characters(shell, command):
    for name in "good", "bad", "missing":
        output = shell(f"{command} $D/{name}").output
        assert output.replace("\n", "").isprintable() and "\nforged" not in output
    assert r"\x1b[2J" in output


def test_a_failed_drill_shows_the_name_as_text(lab):
    assert run(BIN / "snapctl", "drill", NAME, cwd=lab.dir, code=None).out.strip().isprintable()


@pytest.mark.isolated  # A member that ignores its config file listens on the default ports.
def test_the_member_names_a_file_in_one_line(lab):
    error = run(BIN / "member", "--config-file", NAME, cwd=lab.dir, code=1).err
    assert error.strip().isprintable() and r"\x1b[2J" in error


def test_a_chart_is_valid_xml(shell):
    chart = ElementTree.fromstring(shell("boltctl plot $D/good --duration 1s", 0).out)
    assert r"<&\x1b[2J" in "".join(chart.itertext())


def test_a_suggested_command_can_be_pasted(shell):
    command = shell("touch $D/chart; boltctl plot $D/good --to $D/chart", 5).err.partition("\nnext: ")[2].strip()
    assert command.isprintable()
    shell(f"{command} && test -s $D/chart", 0)
