"""The results of one section, as they are stored in docs/bench/SECTION.json."""
import dataclasses
import json
import statistics
from typing import Any

from harness import SOURCE

DIRECTORY = SOURCE / "docs/bench"

# One measurement. "server" is "truss", "etcd", "before" or "floor", and "case" is the load. The other values are numbers.
Run = dict[str, Any]


@dataclasses.dataclass
class Results:
    date: str
    machine: str
    other_cores: float  # The average CPU use of other processes and of the kernel's own threads.
    versions: dict[str, str]
    settings: dict[str, Any]
    runs: list[Run]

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

    @property
    def cases(self) -> list[str]:
        return list(dict.fromkeys(run["case"] for run in self.runs))

    def median(self, case: str, server: str, figure: str) -> float | None:
        values = [run[figure] for run in self.runs if (run["case"], run["server"]) == (case, server) and figure in run]
        return statistics.median(values) if values else None

    def ratio(self, case: str, figure: str, server: str = "truss", baseline: str = "etcd") -> float | None:
        """Divides the medians. Returns None if a figure is missing or the baseline's figure is 0."""
        value, divisor = self.median(case, server, figure), self.median(case, baseline, figure)
        return value / divisor if value is not None and divisor else None

    def failures(self, server: str) -> int:
        return sum(run.get("failed", 0) for run in self.runs if run["server"] == server)
