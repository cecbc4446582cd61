"""Judges the survey's rows. A row has the CPU time, wall time and memory of each side, in milliseconds and megabytes."""
CPU, WALL, MB = range(3)
SLOW_PEER_MS = 100
LEAST_MEMORY_MB = 64
GROWTH = 13  # For ten times the data.
NOISE = 1.1


def is_judged_by_peer(row):
    """A call of the server has no input to hash. A quick peer tool measures only the start of a process."""
    return "peer" in row and ("hash" not in row or row["peer"][CPU] > SLOW_PEER_MS)


def cpu_share(row):
    """Returns the CPU time divided by its limit, which is half of the peer's, or `hashes` times that of hashing the input."""
    return row["truss"][CPU] / (row["peer"][CPU] / 2 if is_judged_by_peer(row) else row["hashes"] * row["hash"][CPU])


def misses(row, small=None):
    """Describes each target that a row of a tool misses. `small` is the same operation on a tenth of the data."""
    ours = row["truss"]
    checks = [(cpu_share(row), 1, "CPU time is {:.2f} times the limit"),
              (ours[WALL] / row["peer"][WALL] if is_judged_by_peer(row) else 0, 1, "wall time is {:.2f} times the peer's"),
              (ours[MB], max(LEAST_MEMORY_MB, row.get("member_mb", 0)), "memory is {} MB"),
              (ours[CPU] / small["truss"][CPU] if small else 0, GROWTH, "ten times the data costs {:.0f} times as much"),
              (ours[CPU] / row["before"][CPU] if "before" in row else 0, NOISE, "CPU time is {:.2f} times the earlier build's")]
    return [text.format(value) for value, limit, text in checks if value > limit]


def large_tool_rows(rows, megabytes):
    """Yields each tool's row on a large data set, with the targets that it misses."""
    measured = {(row["operation"], row["data"]): row for row in rows if "hash" in row}
    for (operation, data), row in measured.items():
        if data.endswith(f"-{megabytes}MB"):
            yield row, misses(row, measured.get((operation, f"{data.rpartition('-')[0]}-{megabytes // 10}MB")))
