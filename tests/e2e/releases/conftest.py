"""Provides the programs of the previous release."""
import os
from pathlib import Path

import pytest

from e2e.releases.behavior.recording import VERSIONS
from harness import SOURCE, run


@pytest.fixture(scope="module")
def previous_programs():
    directory = os.environ.get("TRUSS_PREVIOUS_BIN")
    if not directory:
        directory = run(SOURCE / "tests/scripts/build-release.sh", VERSIONS[-1], env=dict(os.environ), timeout=None).lines[-1]
    assert f"Truss Version: {VERSIONS[-1]}" in run(Path(directory, "member"), "--version").lines
    return Path(directory).resolve()
