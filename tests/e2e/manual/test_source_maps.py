"""Checks that libs/README.md and cmd/README.md agree with the source tree."""
import re

from harness.programs import SOURCE


def rows(page):
    return [line for line in (SOURCE / page).read_text().splitlines() if line.startswith("| ") and "](" in line]


def test_the_map_of_libraries_gives_each_include_path_and_target():
    listed = {re.search(r"\]\((.*?)\)", row)[1]: row for row in rows("libs/README.md")}
    directories = {str(path.parent.relative_to(SOURCE / "libs")): path for path in (SOURCE / "libs").rglob("CMakeLists.txt")}
    assert set(listed) == set(directories)
    for directory, build_file in directories.items():
        names = [f"`truss::{name}`" for name in re.findall(r"truss_library\((\w+)", build_file.read_text())]
        names += [f"`truss/{path.name}/`" for path in build_file.parent.glob("include/truss/*")]
        assert [name for name in names if name not in listed[directory]] == [], directory


def test_the_map_of_commands_gives_the_file_of_each_command():
    listed = {re.search(r"\]\((.*?)\)", row)[1]: set(re.findall(r"`([\w-]+)`", row.split("|")[2])) for row in rows("cmd/README.md")}
    defined = {str(path.relative_to(SOURCE / "cmd")): set(re.findall(r'root\s*\.command\(\s*"([\w-]+)"', path.read_text()))
               for path in (SOURCE / "cmd").glob("*/*.cc")}
    assert listed == {path: commands for path, commands in defined.items() if commands}
