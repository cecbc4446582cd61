"""The scripts choose between the system's packages and conda-forge. Stand-ins replace the package managers and CMake."""
import shutil

import pytest

from harness import SOURCE, run

MAMBA = 'echo "$*" >>"$0.calls"; while [ "$1" != --prefix ]; do shift; done; mkdir -p "$2/bin"'
CMAKE = 'if [ "$1" = --version ]; then echo "cmake version %s"; else %s; fi'
OLD_LIBRARY = 'echo " truss: missing or outdated dependencies: absl >= 20220623"; exit 1'


class System:
    """A checkout of the scripts, and a PATH with only basic commands."""

    def __init__(self, directory):
        self.root, self.bin = directory / "my checkout", directory / "bin"
        shutil.copytree(SOURCE / "scripts", self.root / "scripts")
        shutil.copy(SOURCE / "CMakeLists.txt", self.root)
        self.bin.mkdir()
        for name in "bash", "cat", "comm", "dirname", "grep", "mkdir", "nproc", "rm", "sed", "sort", "tail", "uname":
            (self.bin / name).symlink_to(shutil.which(name))
        self.add("id", "echo 1000")

    def add(self, name, script=":"):
        (self.bin / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.bin / name).chmod(0o755)

    def add_toolchain(self, cmake_version, configure):
        for name in "cc", "c++", "ninja", "pkg-config":
            self.add(name)
        self.add("cmake", CMAKE % (cmake_version, configure))

    def provide(self, code=0):
        return run(self.bin / "bash", "-c", 'source "$0/scripts/lib/common.sh"; provide_build; echo "${CXX:-system}"', self.root,
                   env={"PATH": self.bin}, code=code)

    def calls(self, name):
        return (self.bin / f"{name}.calls").read_text().splitlines()


@pytest.fixture
def system(tmp_path):
    return System(tmp_path)


@pytest.mark.parametrize("toolchain, named", [(None, "c++ cmake"), (("3.22.1", ":"), "found 3.22.1"), (("3.31.0", OLD_LIBRARY), "absl")])
def test_without_conda_two_lines_say_what_to_do(system, toolchain, named):
    if toolchain:
        system.add_toolchain(*toolchain)
    cause, advice = system.provide(code=2).err.splitlines()
    assert named in cause and "micromamba" in advice


@pytest.mark.parametrize("configure", [":", "echo a mistake in CMakeLists.txt; exit 1"])
def test_a_sufficient_system_gets_no_environment(system, configure):
    system.add_toolchain("4.0.0", configure)
    system.add("micromamba", MAMBA)
    assert system.provide().lines == ["system"]


@pytest.mark.parametrize("program", ["micromamba", "mamba", "conda"])
def test_the_environment_is_created_once_from_conda_forge_alone(system, program):
    system.add_toolchain("3.31.0", OLD_LIBRARY)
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


def test_only_a_build_directory_from_another_location_is_reset(system):
    system.add_toolchain("4.0.0", ":")
    kept, copied = system.root / "build/dev", system.root / "build/release"
    for directory in kept, copied:
        directory.mkdir(parents=True)
        (directory / "CMakeCache.txt").write_text(f"CMAKE_CACHEFILE_DIR:INTERNAL={kept}\n")
        (directory / "build.ninja").touch()
    assert "build/release was configured in another location" in system.provide().err
    assert list(system.root.glob("build/*/build.ninja")) == [kept / "build.ninja"]


def test_a_distribution_that_is_too_old_gets_no_packages(system):
    system.add("id", "echo 0")
    system.add("apt-get", 'echo "$1" >>"$0.calls"')
    system.add("dpkg-query")
    system.add("apt-cache", "echo '  Candidate: 3.22.1-1ubuntu1'")
    system.add("env", 'shift; exec "$@"')
    system.provide(code=2)
    assert system.calls("apt-get") == ["update"]


@pytest.mark.parametrize("go", [None, "echo 'invalid go version' >&2; exit 1"], ids=["missing", "too old"])
def test_an_unusable_go_is_reported_before_the_build(system, go):
    shutil.copytree(SOURCE / "packaging/etcd-tools", system.root / "packaging/etcd-tools")
    if go:
        system.add("go", go)
    result = run(system.bin / "bash", system.root / "scripts/archive", "--as-etcd", "3.6", env={"PATH": system.bin}, code=2)
    assert "require Go 1." in result.err and result.err.count("\n") == 1
