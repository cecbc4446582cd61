"""Provides the programs of the baseline release."""
import os
from pathlib import Path

import pytest

from e2e.releases.baseline import BASELINE
from harness import SOURCE, run


@pytest.fixture(scope="module")
def previous_programs():
    directory = os.environ.get("TRUSS_PREVIOUS_BIN")
    if not directory:
        directory = run(SOURCE / "tests/scripts/build-release.sh", BASELINE.name, env=dict(os.environ), timeout=None).lines[-1]
    assert f"Truss Version: {BASELINE.name}" in run(Path(directory, "member"), "--version").lines
    return Path(directory).resolve()
