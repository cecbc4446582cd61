"""Decides which differences from an earlier release fail a test, according to the list of accepted differences."""
import itertools
import re
import tomllib
from typing import NamedTuple

from e2e.releases.behavior.facts import differences
from e2e.releases.behavior.observer import expand
from e2e.releases.interface import RELEASES

ACCEPTED_FILE = RELEASES / "accepted-differences.toml"


class Difference(NamedTuple):
    release: str
    case: str
    change: str

    @property
    def needs_values(self):
        """Whether only a comparison with the release's programs can find this difference, because recordings omit its subject."""
        return bool(re.match("(value|file) ", self.change))


def parse_accepted(text):
    """Returns every combination of release, case and change that the entries list."""
    accepted = set()
    for entry in tomllib.loads(text).get("accepted", []):
        assert entry.keys() == {"wrong_result", "releases", "differences"} and all(entry.values()), f"incomplete entry: {entry}"
        for line in entry["differences"].strip().splitlines():
            cases, *changes = line.split(" | ")
            assert changes, f"incomplete entry: {line}"
            accepted.update(map(Difference._make, itertools.product(entry["releases"], expand(cases), changes)))
    return accepted


def failures(release, old, new, accepted):
    """Returns a line for each difference in the cases of `old` that is not accepted, and for each accepted one that does not occur."""
    found = {Difference(release, case, change) for case in old
             for change in (differences(old[case], new[case]) if case in new else ["the case no longer runs"])}
    expected = {one for one in accepted if one.release == release and one.case in old}
    return ([f"differs from {release}: {one.case} | {one.change}" for one in sorted(found - expected)]
            + [f"stale entry for {release} in {ACCEPTED_FILE.name}: {one.case} | {one.change}" for one in sorted(expected - found)])
