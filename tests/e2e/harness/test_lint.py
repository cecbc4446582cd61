"""The lint script, on a shallow clone of a small project."""
import os
import shutil
import subprocess

import pytest

from harness.programs import SOURCE

FAULT = "#pragma once\ninline void spin_%s() { int i = 0; while (i < 1) {} }\n"
COPIED = ["scripts/lib/check-lint", "scripts/lib/changed-files", ".clang-tidy"]
FILES = {
    ".gitignore": "build\n",
    "CMakeLists.txt": "cmake_minimum_required(VERSION 4.4)\nproject(p CXX)\nadd_library(p old.cc)\n",
    "scripts/lint-exempt": "\n".join([*COPIED, "old.cc", "old.h"]),
    "old.cc": '#include "old.h"\n#include "new.h"\n',
    "old.h": FAULT % "old",
    "new.h": FAULT % "new" + '#include "old.h"\n',
}


def test_lint_of_a_shallow_clone_covers_new_headers_and_spares_exempt_ones(tmp_path):
    if not shutil.which("clang-tidy-22"):
        pytest.skip("clang-tidy-22 is not installed")
    origin, clone = tmp_path / "origin", tmp_path / "clone"
    (origin / "scripts/lib").mkdir(parents=True)
    for name in COPIED:
        shutil.copy(SOURCE / name, origin / name)
    for name, text in FILES.items():
        (origin / name).write_text(text)
    commit = "git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m test"
    subprocess.run(f'git init -qb main && git add . && {commit} && {commit} && git clone -q --depth 1 "file://$PWD" ../clone && cd ../clone && '
                   "cmake -GNinja -B build/release -DCMAKE_EXPORT_COMPILE_COMMANDS=ON && ninja -C build/release", shell=True, cwd=origin, check=True)

    def lint(base):
        return subprocess.run([clone / COPIED[0]], env=os.environ | {"TRUSS_BASE": base}, capture_output=True, text=True)

    for base in "origin/main", "HEAD^":
        done = lint(base)
        assert done.returncode == 1 and "new.h:2" in done.stdout and "old.h:2" not in done.stdout, done
    (clone / "old.cc").write_text(FILES["old.cc"] + "// Only an exempt file has changed.\n")
    assert lint("origin/main").returncode == 0


def test_the_changed_files_are_those_of_recent_commits_and_their_includers(tmp_path):
    if not shutil.which("git"):
        pytest.skip("git is not installed")
    files = {"old.cc": "", "a/inner.h": "", "a/include/x/outer.h": '#include "inner.h"', "b/user.cc": '#include "x/outer.h"',
             "b/inner.h": "", "b/other.cc": '#include "inner.h"', COPIED[1]: (SOURCE / COPIED[1]).read_text()}
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    commit = "git -c user.name=test -c user.email=test@example.com commit -qa --allow-empty -m test"

    def changed_after(commands):
        return subprocess.check_output(f"{commands} && TRUSS_BASE=main python3 {COPIED[1]}", shell=True, cwd=tmp_path, text=True).split()

    assert changed_after(f"git init -qb main && git add . && {commit}") == sorted(files)
    expected = ["a/include/x/outer.h", "a/inner.h", "b/user.cc"]
    assert changed_after(f"{f'{commit} && ' * 5} echo >> a/inner.h && {commit} && {commit}") == expected
    assert changed_after("echo >> old.cc") == ["old.cc"]
