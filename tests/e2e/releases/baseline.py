"""Locates the baseline, which is the one release whose interface is recorded, and reads the accepted differences from it."""
import itertools
import tomllib
from typing import NamedTuple

from e2e.releases.behavior.observer import expand
from harness import SOURCE

RELEASES = SOURCE / "tests/data/releases"
BASELINE, = (path.parent for path in RELEASES.glob("*/commit"))
ACCEPTED_FILE = RELEASES / "accepted-differences.toml"


class Difference(NamedTuple):
    case: str
    change: str

    @property
    def needs_values(self):
        """Whether only a comparison with the baseline's programs can find this difference, because the recording omits its subject."""
        return self.change.startswith(("value ", "file "))


class Accepted(NamedTuple):
    differences: set
    removed: set  # These lines of the baseline's lists no longer apply.


def parse_accepted(text):
    accepted = Accepted(set(), set())
    for entry in tomllib.loads(text).get("accepted", []):
        assert {"reason"} < entry.keys() <= {"reason", "differences", "removed"} and all(entry.values()), f"incomplete entry: {entry}"
        accepted.removed.update(entry.get("removed", "").strip().splitlines())
        for line in entry.get("differences", "").strip().splitlines():
            cases, *changes = line.split(" | ")
            assert changes, f"incomplete entry: {line}"
            accepted.differences.update(map(Difference._make, itertools.product(expand(cases), changes)))
    return accepted


ACCEPTED = parse_accepted(ACCEPTED_FILE.read_text())


def recorded_list(name):
    """Returns the lines of one of the baseline's lists, such as `words`."""
    return set((BASELINE / name).read_text().splitlines())
