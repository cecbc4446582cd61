"""The nightly workflow runs every part of scripts/soak at least once a week."""
import re

from soak_rules import PARTS

from harness import SOURCE

WORKFLOW = (SOURCE / ".github/workflows/nightly.yml").read_text()
NIGHTLY = re.search(r"^  NIGHTLY: (.*)", WORKFLOW, re.MULTILINE)[1]
WEEKLY = re.search(r"^  WEEKLY: \|\n((?:    .*\n)+)", WORKFLOW, re.MULTILINE)[1]


def test_every_part_is_scheduled():
    assert set(PARTS) == {*NIGHTLY.split(), *WEEKLY.split()}


def test_the_rotation_has_one_line_for_each_day():
    assert len(WEEKLY.splitlines()) == 7
