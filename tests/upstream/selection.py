"""Reads selection.toml, which says which of etcd's tests run at a compatibility level."""
import dataclasses
import fnmatch
import tomllib
from pathlib import Path

FILE = Path(__file__).with_name("selection.toml")


@dataclasses.dataclass(frozen=True)
class Selection:
    """Each test is named as SUITE/TEST or SUITE/TEST/SUBTEST. A `*` matches any text."""

    not_applicable: list[str]
    skipped_by_etcd: list[str]
    alone: list[str]
    scenarios: list[str]

    @staticmethod
    def of(level: str) -> "Selection":
        tables = tomllib.loads(FILE.read_text())

        def tests(kind: str) -> list[str]:
            return [test for group in tables[kind] if level in group.get("levels", [level]) for test in group["tests"]]
        return Selection(tests("not_applicable"), tests("skipped_by_etcd"), tests("alone"), tests("scenarios"))

    def applies(self, test: str) -> bool:
        return not _matches(test, self.not_applicable)

    def excluded_subtests(self, test: str) -> list[str]:
        """Returns the subtests of a top-level test that do not apply, without the name of the suite."""
        return [name.split("/", 1)[1] for name in self.not_applicable if name.startswith(test + "/")]

    def runs_alone(self, test: str) -> bool:
        return _matches(test, self.alone)

    def may_skip_itself(self, test: str) -> bool:
        return _matches(test, self.skipped_by_etcd)


def _matches(test: str, patterns: list[str]) -> bool:
    return any(fnmatch.fnmatchcase(test, pattern) for pattern in patterns)
