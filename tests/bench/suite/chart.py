"""Draws the performance page's chart of the ratios between Truss and etcd."""
import itertools
from typing import NamedTuple
from xml.sax.saxutils import escape

PANELS = {"cpu_ms_per_s": "CPU time", "wal_syncs_per_s": "WAL syncs", "device_kb_per_s": "Disk writes", "anonymous_mb": "Anonymous memory"}
MARGIN, ROW_HEIGHT, TOP, LEFT, ALL_BARS, LABEL_WIDTH = 20, 48, 122, 250, 420, 75
WIDTH = LEFT + ALL_BARS + LABEL_WIDTH * len(PANELS) + 2 * MARGIN
# The colors are from Okabe and Ito's color-blind-safe palette.
STYLE = """<style>text{font:14px system-ui,sans-serif;fill:#20242a}.title{font-size:18px;font-weight:600}.strong{font-weight:600}
.soft{fill:#5d6570;font-size:12px}.page{fill:#fff}.less{fill:#0072b2}.more{fill:#d55e00}line{stroke:#20242a;stroke-dasharray:4 3}
@media(prefers-color-scheme:dark){text{fill:#e7e9ec}.soft{fill:#a2abb6}.page{fill:#0d1117}.less{fill:#4da3dc}line{stroke:#e7e9ec}}</style>"""


class Cell(NamedTuple):
    ratio: float | None
    remark: str = ""  # Why the ratio is missing, or how its load differs from the row's.


class Row(NamedTuple):
    name: str
    detail: str
    cells: list[Cell]  # One for each panel.


def text(x: float, y: float, words: str, kind: str = "", align: str = "start") -> str:
    return f'<text x="{x:.0f}" y="{y}" class="{kind}" text-anchor="{align}">{escape(words)}</text>'


def bar(x: float, y: float, cell: Cell, unit: float) -> list[str]:
    """`unit` is the length of a bar whose ratio is 1. Each cell draws its own part of etcd's line, which therefore crosses no remark."""
    if cell.ratio is None:
        return [text(x, y + 14, cell.remark, "soft")]
    return [f'<rect x="{x:.1f}" y="{y}" width="{unit * cell.ratio:.1f}" height="18" class="{"less" if cell.ratio <= 1 else "more"}"/>',
            f'<line x1="{x + unit:.1f}" y1="{y - 4}" x2="{x + unit:.1f}" y2="{y + 21}"/>',
            text(x + unit * max(cell.ratio, 1) + 8, y + 14, f"{cell.ratio:.2f}×"), *([text(x, y + 34, cell.remark, "soft")] if cell.remark else [])]


def draw(subject: str, baseline: str, rows: list[Row]) -> str:
    """Returns the chart as SVG. All panels have the same scale, and each is as wide as its longest bar."""
    longest = [max(1, *(cell.ratio or 0 for cell in panel)) for panel in zip(*(row.cells for row in rows), strict=True)]
    unit = ALL_BARS / sum(longest)
    starts = list(itertools.accumulate((unit * ratio + LABEL_WIDTH for ratio in longest[:-1]), initial=LEFT))
    bottom = TOP + ROW_HEIGHT * len(rows) - 16
    height, title = bottom + MARGIN, f"Resource use of {subject} relative to {baseline}"
    out = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" width="{WIDTH}" height="{height}" role="img">',
           f"<title>{title}</title>", STYLE, f'<rect width="{WIDTH}" height="{height}" class="page"/>', text(MARGIN, 30, title, "title"),
           text(MARGIN, 52, "Three members, mutual TLS, equal request rates. Disk writes are bytes, from separate runs. Shorter bars are better.")]
    for i, row in enumerate(rows):
        y = TOP + ROW_HEIGHT * i
        out += [text(MARGIN, y + 7, row.name.capitalize()), text(MARGIN, y + 23, row.detail, "soft")]
        out += [shape for x, cell in zip(starts, row.cells, strict=True) for shape in bar(x, y, cell, unit)]
    for x, name in zip(starts, PANELS.values(), strict=True):
        out += [text(x, TOP - 34, name, "strong"), text(x + unit, TOP - 14, "etcd = 1", "soft", "middle")]
    return "\n".join([*out, "</svg>", ""])
