"""Truss uses the names snapctl and boltctl only where snapd and bolt do not. tests/packaging/other-packages.sh uses the real packages."""
import re
import shutil

import pytest

from harness import run
from harness.programs import BIN, SOURCE

LINKS = {"bin/snapctl", "share/man/man1/snapctl.1", "share/bash-completion/completions/snapctl", "share/zsh/site-functions/_snapctl",
         "share/fish/vendor_completions.d/snapctl.fish"}


def other_program(path):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.unlink(missing_ok=True)
    path.write_text("#!/bin/sh\nexit 99\n")
    path.chmod(0o755)
    return path


def install(prefix):
    for link in LINKS:
        (prefix / link).parent.mkdir(parents=True)
    shutil.copytree(SOURCE / "docs/completion", prefix / "share/truss/completion")
    shutil.copy(SOURCE / "packaging/short-names", prefix / "share/truss")
    shutil.copy(SOURCE / "docs/man/snapctl.1", prefix / "share/man/man1/truss-snapctl.1")
    shutil.copy(BIN / "snapctl", prefix / "bin/truss-snapctl")
    return prefix


def links_after(action, prefix):
    run(prefix / "share/truss/short-names", action)
    return {str(path.relative_to(prefix)) for path in prefix.rglob("*") if path.is_symlink()}


@pytest.mark.parametrize("directory", ["usr", "usr/local"])
def test_links_exist_only_while_the_name_is_free(lab, directory):
    prefix = install(lab.dir / "a root" / directory)
    assert links_after("update", prefix) == LINKS == links_after("update", prefix)
    other = other_program(lab.dir / "a root/usr/bin/snapctl")
    for action in "update", "install", "remove":
        assert links_after(action, prefix) == set()
        run(other, code=99)
    other.unlink()
    assert links_after("update", prefix) == LINKS
    shutil.rmtree(prefix / "share/truss/completion")
    (prefix / "bin/truss-snapctl").unlink()
    assert links_after("remove", prefix) == set()


def test_a_dangling_link_to_another_program_is_kept(lab):
    prefix = install(lab.dir / "usr")
    (prefix / "bin/snapctl").symlink_to("../lib/snapd/snapctl")
    for action in "update", "install", "remove":
        assert links_after(action, prefix) == {"bin/snapctl"}


def test_only_an_installation_replaces_the_copies_from_a_tarball(lab):
    prefix = install(lab.dir / "usr/local")
    for link in links_after("update", prefix):
        target = (prefix / link).resolve()
        (prefix / link).unlink()
        shutil.copy(target, prefix / link)
    assert links_after("update", prefix) == set()
    assert links_after("install", prefix) == LINKS


@pytest.mark.parametrize(("path", "prefix"), [("{truss}:{others}", ""), ("{others}:{truss}", "truss-"), ("{others}", f"{BIN}/truss-")],
                         ids=["truss-first", "others-first", "others-only"])
def test_suggestions_never_start_the_program_of_another_package(lab, path, prefix):
    for name in "snapctl", "boltctl":
        other_program(lab.dir / "others" / name)

    def output(program, *words):
        return run(BIN / program, *words, cwd=lab.dir, env={"PATH": path.format(truss=BIN, others=lab.dir / "others")}, code=None).output

    for program in "walctl", "snapctl", "boltctl", "peerbench":
        assert set(re.findall(r"([^\s`]*)(?:snap|bolt)ctl ", output(program, "--help"))) == {prefix}
    assert f"See: {prefix}boltctl check --help\n" in output("boltctl", "check")
    (lab.dir / "snapctl").write_text("A file keeps its name.")
    printed = output("snapctl", "prune", "snapctl", "--keep", "1d")
    assert f"`{prefix}snapctl verify`" in printed and f"next: {prefix}snapctl verify snapctl\n" in printed
