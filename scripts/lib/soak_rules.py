"""The decisions of scripts/soak: the parts and their sizes, the verdict of a run, when a result still counts, and the table."""

import re
from collections.abc import Mapping
from dataclasses import dataclass

PASSED, FAILED, UNFINISHED, UNAVAILABLE = "passed", "failed", "failed: did not finish", "cannot run"
TABLE = re.compile(r"(?<=<!-- scripts/soak: begin -->\n).*?(?=<!-- end -->)", re.DOTALL)
MAX_DETAIL = 200  # The page has a word limit, and the log has every reason.


@dataclass(frozen=True)
class Part:
    size: str = "complete"  # This text can name the {amount} and the {percent}.
    full: int = 100  # The amount at 100 percent.
    variable: str = ""  # This environment variable overrides the amount, in multiples of `unit`.
    unit: int = 1

    def amount(self, environment: Mapping[str, str]) -> int:
        return number(environment, self.variable) * self.unit or max(1, self.full * percent(environment) // 100)


# The parts run in this order.
PARTS = {
    "guest": Part("{amount:,} power cuts", 100, "POWER_CUTS"),
    "upstream": Part("end-to-end tests, {amount:,} robustness runs", 200),
    "sanitized": Part(),
    "full-check": Part(),
    "races": Part("{amount:,} s", 900, "RACES_MINUTES", 60),
    "large": Part("{amount:,} MB", 4000, "LARGE_MB"),
    "crash": Part("{percent}%"),
    "simulate": Part("{amount:,} seeds, {percent}% of the older copies", 30000, "SIMULATE_SEEDS"),
    "tests": Part(),
    "rotate": Part(),
    "kill9": Part("{amount:,} rounds", 200, "KILL9_ROUNDS"),
    "cluster": Part("{amount:,} rounds", 120, "CLUSTER_ROUNDS"),
    "consistency": Part("{amount:,} s", 3600),
    "e2e": Part("{amount:,} s of backup faults", 1800),
    "releases": Part("{percent}%"),
    "fuzz": Part("{amount:,} s", 1800, "FUZZ_MINUTES", 60),
    "newest": Part(),
    "builds": Part(),
    "lint": Part(),
    "busy": Part("{amount:,} rounds", 20, "BUSY_ROUNDS"),
    "kubernetes": Part("{percent}%"),
    "deploy": Part(),
    "anywhere": Part(),
    "install": Part(),
}


@dataclass(frozen=True)
class Sources:
    commit: str
    digest: str  # The hash of all files except the documentation, or "" if they changed during the run.
    uncommitted: bool


@dataclass(frozen=True)
class Result:
    sources: Sources
    size: str
    status: str = UNFINISHED
    detail: str = ""
    seconds: int | None = None
    earlier_failures: int = 0


def number(environment: Mapping[str, str], variable: str) -> int:
    """Returns 0 if the variable is not set. Raises ValueError if it is not a number."""
    text = environment.get(variable) or "0"
    if not text.isdecimal():
        raise ValueError(f'{variable} is "{text}"; set it to a whole number')
    return int(text)


def percent(environment: Mapping[str, str]) -> int:
    return max(1, number(environment, "SOAK_PERCENT")) if environment.get("SOAK_PERCENT") else 100


def is_documentation(path: str) -> bool:
    return path.endswith(".md") or path.startswith("docs/")


def still_counts(saved: Result, sources: Sources, size: str) -> bool:
    """A failure counts too, so that resuming neither repeats a finished part nor hides a flaky one."""
    return saved.status in (PASSED, FAILED) and saved.sources.digest == sources.digest and saved.size == size


def failures_so_far(saved: Result | None, sources: Sources) -> int:
    return saved.earlier_failures + (saved.status == FAILED) if saved and saved.sources.digest == sources.digest else 0


def verdict(code: int, report: str) -> tuple[str, str]:
    """Returns the status and its detail, from the exit code and the report of scripts/lib/soak-part."""
    counts = re.match(r"(\d+) (\d+) (\d+)\n", report)
    if not counts:
        return FAILED, f"killed by signal {-code}" if code < 0 else f"a build or another step exited with {code}"
    passed, failed, skipped = map(int, counts.groups())
    reasons = "; ".join(dict.fromkeys(re.findall(r"SKIPPED:? *(.*)", report)))
    if failed:
        return FAILED, f"{failed:,} of {passed + failed:,} tests"
    if not passed:
        return (UNAVAILABLE, reasons) if skipped else (FAILED, "no test ran")
    if code:
        return FAILED, f"exited with {code}"
    return PASSED, f"{skipped:,} of {passed + skipped:,} tests skipped: {reasons}" if skipped else ""


def succeeded(statuses: list[str], in_ci: bool) -> bool:
    return PASSED in statuses and set(statuses) <= ({PASSED} if in_ci else {PASSED, UNAVAILABLE})


def row(name: str, result: Result) -> str:
    commit = result.sources.commit + " with uncommitted changes" * result.sources.uncommitted
    commit += ", changed during the run" * (not result.sources.digest)
    duration = "" if result.seconds is None else f"{result.seconds // 3600}:{result.seconds // 60 % 60:02}:{result.seconds % 60:02}"
    detail = re.sub(r"([\\|<\[])", r"\\\1", result.detail[:MAX_DETAIL]) + "..." * (len(result.detail) > MAX_DETAIL)
    outcome = result.status + f" ({detail})" * bool(detail) + f"; earlier failed runs: {result.earlier_failures}" * bool(result.earlier_failures)
    return f"| `{name}` | {commit} | {result.size} | {duration} | {outcome} |"


def with_results(page: str, results: Mapping[str, Result]) -> str:
    """Replaces the rows of `results` in the page. The other rows stay, because they may come from another machine."""
    table = TABLE.search(page)
    if not table:
        raise ValueError("docs/internals/testing.md lacks the comments around the table of results; restore them")
    rows = {name: f"| `{name}` | | | | not run |" for name in PARTS}
    rows |= {match[1]: match[0] for match in re.finditer(r"^\| `(.+?)` .*", table[0], re.MULTILINE)}
    rows |= {name: row(name, result) for name, result in results.items()}
    ordered = [line for part in PARTS for name, line in rows.items() if name.split()[0] == part]
    lines = ["| Part | Commit | Size | Duration | Result |", "|---|---|---|--:|---|", *ordered, ""]
    return page[:table.start()] + "\n".join(lines) + page[table.end():]
