"""Collects and prints the survey's rows."""
import re
import subprocess

from . import targets
from .meter import shell

COLUMNS = {"truss": "CPU ms", "peer": "peer CPU", "before": "before"}
HEADER = f"{'operation':44}{'data':17}" + "".join(f"{name:>10}{'wall ms':>10}{'MB':>5}" for name in COLUMNS.values()) + f"{'/ limit':>8}"


class Table:
    def __init__(self, only, with_before):
        self.only, self.rows = only, []
        self.builds = ["truss", "before"] if with_before else ["truss"]
        self.sides = [*self.builds, "peer"]

    def wants(self, data, *operations):
        return any(re.search(self.only, f"{operation} {data}") for operation in operations)

    def add(self, operation, data, measure, sides=None, **facts):
        """Calls `measure` with each side, for a Cost. The results of all sides that have one must be equal."""
        if not self.wants(data, operation):
            return
        row = {"operation": operation, "data": data, **facts}
        self.rows.append(row)
        try:
            costs = {side: measure(side) for side in sides or self.sides}
        except (RuntimeError, OSError, subprocess.CalledProcessError) as error:
            row["fault"] = f"{error}: {shell('tail -1 stderr')[:200].strip()}"
            print(f"{operation:44}{data:17}FAILED: {row['fault']}", flush=True)
            return
        results = {side: cost.result for side, cost in costs.items() if cost.result is not None}
        if len(set(results.values())) > 1:
            row["fault"] = f"the results differ: {results}"
        row |= {side: [round(cost.cpu * 1e3, 3), round(cost.wall * 1e3, 3), round(cost.mb)] for side, cost in costs.items()}
        print(self.line(row), flush=True)

    @staticmethod
    def line(row):
        cells = "".join("{:10.2f}{:10.2f}{:5}".format(*row[side]) if side in row else " " * 25 for side in COLUMNS)
        return f"{row['operation']:44}{row['data']:17}{cells}{targets.cpu_share(row):8.2f} {row.get('fault', '')}".rstrip()
