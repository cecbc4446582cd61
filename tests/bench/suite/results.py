"""The results of one section, as they are stored in docs/bench/SECTION.json."""
import dataclasses
import json
import statistics
from typing import Any

from harness import SOURCE

DIRECTORY = SOURCE / "docs/bench"

# One measurement. "server" is "truss", "etcd" or "before", and "case" is the load. The figures are numbers.
Run = dict[str, Any]
TOLERANCE = 1.1
RATES_OF_COSTS = {"cpu_ms_per_s", "wal_syncs_per_s", "db_commits_per_s", "device_kb_per_s", "flushes_per_s"}


def higher_is_better(figure: str) -> bool:
    return figure.endswith(("per_s", "per_second", "per_core", "finished")) and figure not in RATES_OF_COSTS


@dataclasses.dataclass
class Results:
    date: str
    machine: str
    other_cores: float  # The average CPU use of other processes and of the kernel's own threads.
    versions: dict[str, str]
    settings: dict[str, Any]
    runs: list[Run]
    archive: bool = True  # Whether Truss was the `member` of the release archive.
    note: str = ""  # How the method of these runs differs from the current one. The pages print it.

    @classmethod
    def load(cls, section: str) -> "Results":
        """Returns results without runs if the section has not been measured."""
        path = DIRECTORY / f"{section}.json"
        return cls(**json.loads(path.read_text())) if path.exists() else cls("", "", 0, {}, {}, [])

    def save(self, section: str) -> None:
        """Writes one line for each run."""
        fields = "".join(f" {json.dumps(name)}: {json.dumps(value)},\n" for name, value in vars(self).items() if name != "runs")
        runs = ",\n".join(f"  {json.dumps(run)}" for run in self.runs)
        (DIRECTORY / f"{section}.json").write_text(f'{{\n{fields} "runs": [\n{runs}\n ]\n}}\n')

    def add_other_cases(self, earlier: "Results") -> None:
        """Adds the runs of the cases that only `earlier` has. A run of another version than `versions` names its own."""
        kept = [run for run in earlier.runs if run["case"] not in self.cases]
        for run in kept:
            if (version := earlier.versions[run["server"]]) != self.versions.get(run["server"]):
                run.setdefault("version", version)
        if kept:
            order = earlier.cases + self.cases
            self.runs = sorted(kept + self.runs, key=lambda run: order.index(run["case"]))
            self.versions = earlier.versions | self.versions
            self.other_cores, self.archive = max(self.other_cores, earlier.other_cores), self.archive and earlier.archive
            if "jobs" in self.settings:
                self.settings["jobs"] = max(self.settings["jobs"], earlier.settings["jobs"])

    @property
    def cases(self) -> list[str]:
        return list(dict.fromkeys(run["case"] for run in self.runs))

    def values(self, case: str, server: str, figure: str) -> list[float]:
        return [run[figure] for run in self.runs if (run["case"], run["server"]) == (case, server) and figure in run]

    def median(self, case: str, server: str, figure: str) -> float | None:
        values = self.values(case, server, figure)
        return statistics.median(values) if values else None

    def ratio(self, case: str, figure: str, server: str = "truss", baseline: str = "etcd") -> float | None:
        """Divides the medians. Returns None if a figure is missing or the baseline's figure is 0."""
        value, divisor = self.median(case, server, figure), self.median(case, baseline, figure)
        return value / divisor if value is not None and divisor else None

    def failures(self, server: str) -> int:
        return sum(run.get("failed", 0) for run in self.runs if run["server"] == server)

    def regressions(self) -> list[tuple[str, str]]:
        """Returns the cases and figures whose median is more than a tenth worse than that of the earlier build."""
        def is_worse(case: str, figure: str) -> bool:
            now, before = (self.median(case, server, figure) for server in ("truss", "before"))
            if now is None or before is None or figure.endswith("_percent"):
                return False
            return before > TOLERANCE * now if higher_is_better(figure) else now > TOLERANCE * before
        measured = dict.fromkeys((run["case"], figure) for run in self.runs for figure, value in run.items() if isinstance(value, int | float))
        return [pair for pair in measured if is_worse(*pair)]
