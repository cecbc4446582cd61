"""Builds the test program of Kubernetes' integration package apiserver/storage from the published Go modules."""
import json
import os
import re
import shutil
import subprocess
from pathlib import Path

from harness import Unavailable

MODULE, VERSION = "k8s.io/kubernetes", "v1.38.0-rc.0"
PACKAGE = f"{MODULE}/test/integration/apiserver/storage"
GO_ENV = {"CGO_ENABLED": "0", "GOWORK": "off", "GOFLAGS": "-mod=mod -buildvcs=false"}
# Without optimization, debug information and parallel compilers, the build needs much less time and memory.
BUILD_FLAGS = ["-p=1", "-vet=off", "-gcflags=all=-dwarf=false", "-gcflags=k8s.io/...=-N -l -dwarf=false", "-ldflags=-s -w"]


def build(directory: Path) -> Path:
    """Builds the test program in a directory unless it exists there, and returns its path."""
    program = directory / "apiserver-storage.test"
    if program.exists():
        return program
    if not shutil.which("go"):
        raise Unavailable(f"no Go to build {program.name} with")
    directory.mkdir(parents=True, exist_ok=True)
    print(f"building {PACKAGE}@{VERSION} in {directory}", flush=True)
    if not (directory / "go.mod").exists():
        module = json.loads(_go(directory, "mod", "download", "-json", f"{MODULE}@{VERSION}"))
        (directory / "go.mod").write_text(module_file(Path(module["GoMod"]).read_text()))
    _go(directory, "test", "-c", *BUILD_FLAGS, "-o", str(program), PACKAGE)
    return program


def module_file(kubernetes_module_file: str) -> str:
    """Returns a go.mod that requires Kubernetes. Its staging modules, which the download lacks, are published with the major version 0."""
    staging_modules = re.findall(r"(k8s\.io/\S+) => \./staging", kubernetes_module_file)
    lines = ["module kubeintegration", re.search(r"^go \S+", kubernetes_module_file, re.MULTILINE)[0], f"require {MODULE} {VERSION}"]
    lines += [f"replace {name} => {name} v0{VERSION.removeprefix('v1')}" for name in staging_modules]
    return "\n".join(lines) + "\n"


def _go(directory: Path, *arguments: str) -> str:
    done = subprocess.run(["go", *arguments], cwd=directory, env=os.environ | GO_ENV, capture_output=True, text=True)
    if done.returncode != 0:
        raise SystemExit(f"`go {' '.join(arguments)}` failed in {directory}:\n{done.stdout}{done.stderr}")
    return done.stdout
