"""Runs the programs in steady_load/, which keep a stock client busy and report what it saw in each phase."""
import functools
import json
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from harness import SOURCE, Unavailable, go_program
from harness.programs import ETCD_VERSIONS

SOURCES = Path(__file__).with_name("steady_load")
JETCD_VERSION = "0.8.7"
POM = f"""<project><modelVersion>4.0.0</modelVersion><groupId>test</groupId><artifactId>load</artifactId><version>1</version>
<dependencies><dependency><groupId>io.etcd</groupId><artifactId>jetcd-core</artifactId><version>{JETCD_VERSION}</version></dependency>
</dependencies></project>"""


class Load:
    """A running load program."""

    def __init__(self, lab, *command):
        self._process = lab.spawn(*command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        assert self._process.child.stdout.readline() == b"ready\n", self._process.log

    def begin(self, phase):
        self._process.child.stdin.write(phase.encode() + b"\n")

    def finish(self):
        """Waits for the requests in flight, and returns the results by phase."""
        self._process.child.stdin.close()
        return json.loads(self._process.child.stdout.read())


@functools.cache
def build_go_load():
    """Returns the path of the Go program, built with the client of etcd 3.7. This needs the network on first use."""
    version = ETCD_VERSIONS["3.7"]
    with tempfile.TemporaryDirectory() as module:
        shutil.copy(SOURCES / "main.go", module)
        Path(module, "go.mod").write_text(f"module steady_load\n\ngo 1.27\n\nrequire go.etcd.io/etcd/client/v3 v{version}\n")
        return go_program(module, f"steady-load-{version}")


def patroni_load_command():
    """Returns the command of the program that uses Patroni's client, without its arguments."""
    return [sys.executable, SOURCES / "patroni_loop.py"]


def java_load_command():
    """Returns the command of the Java program, without its arguments. This needs Maven Central on first use."""
    if not shutil.which("mvn"):
        raise Unavailable("no Maven to fetch jetcd with")
    home = SOURCE / f"build/oracle/tools/jetcd-{JETCD_VERSION}"
    if not (home / "complete").exists():
        home.mkdir(parents=True, exist_ok=True)
        (home / "pom.xml").write_text(POM)
        fetch = subprocess.run(["mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=lib"], cwd=home, capture_output=True)
        if fetch.returncode != 0:
            raise Unavailable("Maven Central is unreachable")
        (home / "complete").touch()
    return ["java", "--source", "25", "-XX:TieredStopAtLevel=1", "-cp", f"{home}/lib/*", SOURCES / "SteadyLoad.java"]
