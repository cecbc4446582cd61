"""The scripts choose between the system's packages and conda-forge. Stand-ins replace the package managers, CMake and Python."""
import shutil

import pytest

from harness import SOURCE, run

MAMBA = 'echo "$*" >>"$0.calls"; while [ "$1" != --prefix ]; do shift; done; mkdir -p "$2/bin"'
CMAKE = 'if [ "$1" = --version ]; then echo "cmake version %s"; else %s; fi'
PYTHON = 'case $2 in venv) mkdir -p "$3/bin"; cp "$0" "$3/bin/python3" ;; pip) echo "$*" >>"%s" ;; *) echo Python 3.15.1 ;; esac'
OLD_LIBRARY = 'echo " truss: missing or outdated dependencies: absl >= 20220623"; exit 1'


class System:
    """A checkout of the scripts, and a PATH with only basic commands."""

    def __init__(self, directory):
        self.root, self.bin = directory / "my checkout", directory / "bin"
        shutil.copytree(SOURCE / "scripts", self.root / "scripts")
        shutil.copy(SOURCE / "CMakeLists.txt", self.root)
        for name in ".python-version", "cmake/TrussPackages.cmake", "tests/requirements.txt":
            (self.root / name).parent.mkdir(exist_ok=True)
            shutil.copy(SOURCE / name, self.root / name)
        self.bin.mkdir()
        for name in "bash", "cat", "comm", "cp", "dirname", "flock", "grep", "mkdir", "nproc", "rm", "sed", "sort", "tail", "uname":
            (self.bin / name).symlink_to(shutil.which(name))
        self.add("id", "echo 1000")

    def add(self, name, script=":"):
        (self.bin / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.bin / name).chmod(0o755)

    def add_toolchain(self, cmake_version, configure, gcc_version="16.2.0"):
        for name in "cc", "ninja", "pkg-config":
            self.add(name)
        self.add("c++", f"echo {gcc_version}")
        self.add("cmake", CMAKE % (cmake_version, configure))

    def add_apt(self, glibc_version):
        self.add("id", "echo 0")
        self.add("apt-get", 'echo "$1" >>"$0.calls"')
        self.add("dpkg-query")
        self.add("apt-cache", f'case $2 in libc6) echo "  Candidate: {glibc_version}" ;; cmake) echo "  Candidate: 3.25.1-1" ;; esac')
        self.add("env", 'shift; exec "$@"')

    def shell(self, commands, code=0):
        return run(self.bin / "bash", "-c", f'source "$0/scripts/lib/common.sh"; {commands}', self.root, env={"PATH": self.bin}, code=code)

    def provide(self, code=0):
        return self.shell('provide_build; echo "${CXX:-system}"', code)

    def calls(self, name):
        return (self.bin / f"{name}.calls").read_text().splitlines()


@pytest.fixture
def system(tmp_path):
    return System(tmp_path)


@pytest.mark.parametrize("toolchain, named", [
    (None, "c++ cmake"),
    (("3.25.1", ":", "12"), "GCC >= 16 (c++ is version 12) cmake >= 4.4 (found 3.25.1)"),
    (("4.4.0", OLD_LIBRARY), "absl"),
])
def test_without_conda_two_lines_say_what_to_do(system, toolchain, named):
    if toolchain:
        system.add_toolchain(*toolchain)
    cause, advice = system.provide(code=2).err.splitlines()
    assert named in cause and "micromamba" in advice


@pytest.mark.parametrize("configure", [":", "echo a mistake in CMakeLists.txt; exit 1"])
def test_a_sufficient_system_gets_no_environment(system, configure):
    system.add_toolchain("4.4.0", configure)
    system.add("micromamba", MAMBA)
    assert system.provide().lines == ["system"]


@pytest.mark.parametrize("program", ["micromamba", "mamba", "conda"])
def test_the_environment_is_created_once_from_conda_forge_alone(system, program):
    system.add_toolchain("4.4.0", OLD_LIBRARY)
    system.add(program, MAMBA)
    for _ in range(2):
        assert system.provide().lines == [f"{system.root}/build/conda/build/bin/c++"]
    (call,) = system.calls(program)
    assert "--override-channels --channel conda-forge" in call


def test_an_unfinished_or_outdated_environment_is_created_again(system):
    system.add("micromamba", MAMBA + "; exit 1")
    assert "could not create the environment" in system.provide(code=2).err
    system.add("micromamba", MAMBA)
    system.provide()
    with open(system.root / "scripts/conda-packages", "a") as packages:
        packages.write("newcomer build\n")
    system.provide()
    assert ["newcomer" in call for call in system.calls("micromamba")] == [False, False, True]


@pytest.mark.parametrize("location, major, cause", [("dev", 4, "in another location"), ("release", 3, "by CMake 3.4")])
def test_only_a_stale_build_directory_is_reset(system, location, major, cause):
    system.add_toolchain("4.4.0", ":")
    kept, stale = system.root / "build/dev", system.root / "build/release"
    for directory, origin, version in (kept, kept, 4), (stale, system.root / "build" / location, major):
        directory.mkdir(parents=True)
        (directory / "CMakeCache.txt").write_text(
            f"CMAKE_CACHEFILE_DIR:INTERNAL={origin}\nCMAKE_CACHE_MAJOR_VERSION:INTERNAL={version}\nCMAKE_CACHE_MINOR_VERSION:INTERNAL=4\n")
        (directory / "build.ninja").touch()
    assert f"build/release was configured {cause}" in system.provide().err
    assert list(system.root.glob("build/*/build.ninja")) == [kept / "build.ninja"]


def test_a_distribution_that_is_too_old_gets_no_packages(system):
    system.add_apt("2.35-0ubuntu3")
    system.provide(code=2)
    assert system.calls("apt-get") == ["update"]


def test_debian_12_provides_the_libraries_for_a_newer_toolchain(system):
    system.add_apt("2.36-9+deb12u13")
    system.add_toolchain("4.4.0", ":")
    assert system.provide().lines == ["system"]
    assert system.calls("apt-get") == ["update", "install"]


def test_an_old_python_gets_one_line(system):
    system.add("python3", "echo Python 3.11.2")
    (line,) = system.shell("provide_python", code=1).err.splitlines()
    assert "need Python 3.15" in line and "micromamba" in line


def test_python_packages_are_installed_once_for_each_list(system):
    system.add("python3", "echo Python 3.11.2")
    system.add("python3.15", PYTHON % (system.bin / "pip.calls"))
    for addition in "", "", "newcomer==1\n":
        with open(system.root / "tests/requirements.txt", "a") as requirements:
            requirements.write(addition)
        found = system.shell("provide_python & provide_python; wait; command -v python3")
        assert found.lines == [f"{system.root}/build/python/bin/python3"]
    assert len(system.calls("pip")) == 2


@pytest.mark.parametrize("go", [None, "echo 'invalid go version' >&2; exit 1"], ids=["missing", "too old"])
def test_an_unusable_go_is_reported_before_the_build(system, go):
    shutil.copytree(SOURCE / "packaging/etcd-tools", system.root / "packaging/etcd-tools")
    if go:
        system.add("go", go)
    result = run(system.bin / "bash", system.root / "scripts/archive", "--as-etcd", "3.6", env={"PATH": system.bin}, code=2)
    assert "require Go 1." in result.err and result.err.count("\n") == 1
