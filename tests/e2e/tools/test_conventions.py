"""The four tools follow docs/reference/tool-conventions.md and docs/reference/exit-codes.md."""
import contextlib
import os
import pty
import re
import termios

import pytest

from e2e.repair.directories import QUICK
from e2e.tools.help_pages import accepts, options, pages, section
from harness import BIN, SOURCE, TRUSS, run
from harness.faults import overwrite

EXIT_CODES = (SOURCE / "docs/reference/exit-codes.md").read_text()
CONVENTIONS = (SOURCE / "docs/reference/tool-conventions.md").read_text()
# Command lines for each exit code, which the fixture `shell` runs.
EXAMPLES = {
    0: ["snapctl verify good", "snapctl verify running", "boltctl check running", "walctl history good absent", "walctl log good --prefix absent",
        "boltctl dump good key --prefix absent", "boltctl scan good --prefix absent", "walctl info bad", "walctl survey bad", "boltctl info bad"],
    1: ["walctl verify bad", "walctl dump bad", "boltctl check bad", "boltctl salvage bad --dry-run", "boltctl get good key 999",
        "snapctl verify bad", "snapctl get good --only absent", "snapctl history good --only absent", "snapctl diff good good --rev-a 2"],
    2: ["walctl fsck", "peerbench mix --duration soon", "snapctl get good --rev 999", "boltctl page good 99999"],
    3: ["walctl fsck absent", "boltctl keys good absent", "snapctl verify absent", "peerbench compare absent absent", "boltctl dump good >/dev/full",
        "snapctl save new.db --endpoints $DOWN", "snapctl get $DOWN", "snapctl history $DOWN", "peerbench top --endpoints $DOWN"],
    4: ["snapctl cut bad new.db", "snapctl get bad", "snapctl status bad", "boltctl compact bad --to new.db", "boltctl info notes.txt",
        "peerbench compare notes.txt notes.txt"],
    5: ["boltctl compact good", "boltctl compact running --in-place", "snapctl status running", "snapctl restore good --data-dir bad",
        "walctl repair bad", "peerbench channels --target $DOWN", "peerbench link $DOWN"],
    130: ["timeout --preserve-status -s INT 1 walctl log -f good"]}


def quoted(text):
    return re.findall(r"`([^`]+)`", text)


@pytest.fixture(scope="module")
def shell(module_lab):
    """Runs a command line. `good` is a data directory, `bad` is a copy with a corrupt database page and a corrupt WAL record, and `running`
    belongs to a running member. $DOWN is an unreachable endpoint."""
    root = module_lab.dir
    member = module_lab.member(TRUSS, *QUICK, data=root / "good")
    for number in range(20):
        member.put(f"/{'long/' * 20}{number}", "amount=1" * 100)
    member.stop()
    run("cp", "-a", "--sparse=always", "good", "bad", cwd=root)
    member.data = root / "bad"
    member.db.write_bytes(member.db.read_bytes().replace(b"amount=1", b"amount=9"))
    overwrite(member.wal_files[0], 5000, b"garbage")
    module_lab.member(TRUSS, *QUICK, data=root / "running")
    module_lab.write("notes.txt", "This is not a database.\n")
    env = {"PATH": f"{BIN}:{os.environ['PATH']}", "DOWN": f"http://127.0.0.1:{module_lab.port()}"}
    return lambda line, code=0: run("bash", "-c", line, cwd=root, env=env, code=code)


@pytest.mark.parametrize(("line", "code"), [(line, code) for code, lines in EXAMPLES.items() for line in lines])
def test_exit_code(shell, line, code):
    shell(line, code)


def test_every_documented_exit_code_has_examples():
    table = EXIT_CODES.partition("## walctl, snapctl")[2].partition("###")[0]
    assert [int(code) for code in re.findall(r"^\| (\d+) \|", table, re.MULTILINE)] == list(EXAMPLES)


def test_every_exit_code_in_the_help_is_documented():
    for name, page in pages().items():
        for code in re.findall(r"^  (\d+)", section(page, "EXIT CODES"), re.MULTILINE):
            assert name in quoted(EXIT_CODES.partition("### Findings")[2]) if code == "1" else f"| {code} |" in EXIT_CODES, name


def test_every_command_lists_the_shared_name_and_accepts_all_other_spellings():
    concepts = {flag: quoted(others) for flag, others in re.findall(r"^\| `(--\S+)` \|(.*?)\|", CONVENTIONS, re.MULTILINE)}
    for name, page in pages().items():
        listed = options(page)
        assert "--output" in listed and {flag for flag, value in listed.items() if value == "PREFIX"} <= {"--prefix"}, name
        for flag, others in concepts.items():
            spellings = [other for other in others if other.startswith("--") and flag != "--output"]
            assert not set(spellings) & set(listed), (name, flag)
            assert flag not in listed or not spellings or accepts(*name.split(), *spellings), (name, flag)


def test_a_flag_of_walctl_and_boltctl_always_takes_the_same_kind_of_value():
    kinds = {pair for name, page in pages().items() if name.startswith(("walctl", "boltctl")) for pair in options(page).items()}
    flags = [flag for flag, _ in kinds]
    assert sorted(pair for pair in kinds if flags.count(pair[0]) > 1) == []


@pytest.mark.parametrize(("old", "new"), [
    ("boltctl top good --by versions --rows 1 -o json", "boltctl top good --by versions --limit 1 -w json"),
    ("walctl top good --by key --limit 1", "walctl top good --by key --rows 1 -w simple"),
    ("snapctl get good --rev 3", "snapctl get good --revision 3")])
def test_spellings_are_equivalent(shell, old, new):
    assert shell(old) == shell(new)


@pytest.mark.parametrize(("line", "error"), [
    ("snapctl extract good", "no such command: extract"), ("walctl remember good", "no such command: remember"),
    ("walctl log good --key /long", "no such option: --key"), ("peerbench channels --remote $DOWN", "no such option: --remote")])
def test_an_unknown_name_is_a_usage_error(shell, line, error):
    assert error in shell(line, 2).err


@pytest.mark.parametrize(("line", "flag"), [
    ("boltctl top good --by bucket", "--depth=2"), ("boltctl plot good", "--force"), ("boltctl compact good --dry-run", "--discard-original"),
    ("snapctl get good", "--timeline=2"), ("snapctl diff good good", "--key=/long"), ("snapctl status good", "--check-hash"),
    ("walctl fsck good", "--output=table")])
def test_a_flag_without_effect_causes_a_warning(shell, line, flag):
    plain, flagged = shell(line), shell(f"{line} {flag}")
    assert "no effect" not in plain.err and f"warning: {flag.partition('=')[0]} has no effect" in flagged.err
    assert plain.out == flagged.out


@pytest.mark.parametrize("line", ["walctl survey good", "walctl info good", "walctl fsck good", "walctl top good --by key",
                                  "walctl dump good -o table", "boltctl buckets good", "boltctl info good", "boltctl top good", "snapctl verify good",
                                  "boltctl dump good -o table", "snapctl history good -o table"])
def test_tables_fit_the_terminal(module_lab, shell, line):
    screen, terminal = pty.openpty()
    termios.tcsetwinsize(terminal, (24, 80))
    tool, *words = line.split()
    process, text = module_lab.spawn(BIN / tool, *words, stdout=terminal, cwd=module_lab.dir), b""
    os.close(terminal)
    with open(screen, "rb", buffering=0) as output, contextlib.suppress(OSError):
        while chunk := output.read(65536):
            text += chunk
    assert process.wait() == 0
    assert max(len(row) for row in text.decode().splitlines() if not row.startswith("next: ")) <= 80


def test_no_output_replaces_a_pipe_or_reaches_a_members_file_through_a_link(shell):
    before = shell("mkfifo pipe && ln -s good/member/snap link && sha256sum good/member/snap/db").out
    for command in "snapctl cut good", "boltctl compact good --force --to":
        for output in "pipe", "link/db":
            shell(f"{command} {output}", 5)
    assert shell("test -p pipe && sha256sum good/member/snap/db").out == before
