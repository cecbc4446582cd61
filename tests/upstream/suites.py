"""Builds etcd's test programs from the published Go module, and runs one test of them at a time."""
import dataclasses
import json
import os
import re
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from harness.programs import ETCD_VERSIONS, SOURCE

from . import sandbox

MODULE = "go.etcd.io/etcd/tests/v3"
# Module proxies can offer the tests, and the module with the sample configuration, later than the server.
TEST_VERSIONS = {"3.5": "3.5.36", "3.6": "3.6.17", "3.7": "3.7.4"}
SAMPLE_VERSIONS = {"3.5": "3.5.33", "3.6": "3.6.14", "3.7": "3.7.1"}
BUILD_TAGS = {"e2e": "", "common": "e2e", "robustness": ""}


@dataclasses.dataclass(frozen=True)
class Run:
    """One finished test process."""

    log: Path
    output: str
    succeeded: bool
    seconds: float
    cpu_seconds: float

    def tests(self, verdict: str) -> list[str]:
        """Returns the tests and subtests that ended with PASS, FAIL or SKIP."""
        return re.findall(rf"^ *--- {verdict}: (\S+) \(", self.output, re.MULTILINE)


def exactly(test: str) -> str:
    """Returns the pattern for `-test.run` or `-test.skip` that matches one test or subtest. A `*` in the name matches any text."""
    return "/".join("^" + re.escape(part).replace(r"\*", ".*") + "$" for part in test.split("/"))


def _stop_when(process: subprocess.Popen, condition: Callable[[], bool]) -> None:
    """Returns when the process has ended or has been told to end. The caller collects its exit status."""
    while not os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT):
        if condition():
            process.stdin.close()
            return
        time.sleep(2)


class Suites:
    """The tests of one etcd release, and the programs that they start."""

    def __init__(self, level: str, programs: Path, last_release: Path, results: Path, timeout: int) -> None:
        self.level, self.programs, self.last_release, self.results, self.timeout = level, programs, last_release, results, timeout
        self.version = "v" + TEST_VERSIONS[level]
        self.build_dir = SOURCE / f"build/oracle/tools/tests-{self.version}-for-{ETCD_VERSIONS[level]}"
        self.build_dir.mkdir(parents=True, exist_ok=True)
        if not (self.build_dir / "go.mod").exists():
            self._go("mod", "init", "tools")
        self.fixtures = self._download(f"{MODULE}@{self.version}") / "fixtures"
        self.sample_configuration = self._download(f"go.etcd.io/etcd/v3@v{SAMPLE_VERSIONS[level]}") / "etcd.conf.yml.sample"

    def build(self, suite: str) -> Path:
        """Builds the test program of a suite unless it exists, and returns its path."""
        program = self.build_dir / f"{suite}.test"
        if not program.exists():
            print(f"building {MODULE}/{suite}@{self.version}", flush=True)
            # The tests expect the version of the server module that they are built with.
            self._go("get", f"{MODULE}/{suite}@{self.version}", f"go.etcd.io/etcd/server/v3@v{ETCD_VERSIONS[self.level]}")
            self._go("test", "-c", "-vet=off", "-tags", BUILD_TAGS[suite], "-o", str(program), f"{MODULE}/{suite}")
        return program

    def tests(self, suite: str) -> list[str]:
        """Returns the top-level tests of a suite."""
        listed = self._run(suite, ["-test.list=^Test"], self.results / f"{suite}.list")
        if not listed.succeeded:
            raise SystemExit(f"The tests cannot be listed; see {listed.log}. They need permission to create namespaces.")
        return listed.output.split()

    def run(self, suite: str, test: str, log_name: str, without: list[str], give_up: Callable[[str], bool] | None = None) -> Run:
        """Runs a test, except for the subtests in `without`, and saves its output and that of its servers.

        The test is killed as soon as `give_up` returns true for the output so far.
        """
        flags = ["-test.v", f"-test.timeout={self.timeout}s", f"-test.run={exactly(test)}", f"-test.skip={'|'.join(map(exactly, without))}"]
        return self._run(suite, flags, self.results / suite / f"{log_name}.log", give_up)

    def _run(self, suite: str, flags: list[str], log: Path, give_up: Callable[[str], bool] | None = None) -> Run:
        log.parent.mkdir(parents=True, exist_ok=True)
        command = sandbox.command([str(self.build(suite)), *flags], failpoint_endpoint=suite == "robustness")
        with tempfile.TemporaryDirectory() as root, log.open("wb") as output:
            # The servers' logs go to the output because of EXPECT_DEBUG. A failed robustness test keeps its history in RESULTS_DIR.
            env = {"PATH": os.environ["PATH"], "HOME": root, "TMPDIR": root, "EXPECT_DEBUG": "true", "RESULTS_DIR": str(log.with_suffix(""))}
            start = time.monotonic()
            process = subprocess.Popen(command, cwd=self._lay_out(Path(root), suite), env=env, stdin=subprocess.PIPE, stdout=output, stderr=output)
            if give_up:
                _stop_when(process, lambda: give_up(log.read_text(errors="replace")))
            _, status, usage = os.wait4(process.pid, 0)
            process.stdin.close()
        return Run(log, log.read_text(errors="replace"), status == 0, time.monotonic() - start, usage.ru_utime + usage.ru_stime)

    def _lay_out(self, root: Path, suite: str) -> Path:
        """Links the files that the tests expect in a checkout of etcd, and returns the working directory of the suite."""
        links = {f"bin/{name}": self.programs / name for name in ("etcd", "etcdctl", "etcdutl")}
        links |= {"bin/etcd-last-release": self.last_release, "tests/fixtures": self.fixtures, "etcd.conf.yml.sample": self.sample_configuration}
        for directory in "bin", f"tests/{suite}":
            (root / directory).mkdir(parents=True)
        for name, target in links.items():
            (root / name).symlink_to(target)
        return root / "tests" / suite

    def _download(self, module: str) -> Path:
        return Path(json.loads(self._go("mod", "download", "-json", module))["Dir"])

    def _go(self, *arguments: str) -> str:
        env = os.environ | {"GOTOOLCHAIN": "local", "GOFLAGS": "-mod=mod"}
        done = subprocess.run(["go", *arguments], cwd=self.build_dir, env=env, capture_output=True, text=True)
        if done.returncode != 0:
            raise SystemExit(f"`go {' '.join(arguments)}` failed in {self.build_dir}:\n{done.stdout}{done.stderr}")
        return done.stdout
