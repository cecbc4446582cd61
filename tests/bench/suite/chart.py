"""Draws the performance page's chart of the ratios between Truss and etcd."""
from typing import NamedTuple
from xml.sax.saxutils import escape

PANELS = {"cpu_ms_per_s": "CPU time", "device_kb_per_s": "Bytes written to disk", "anonymous_mb": "Anonymous memory"}
MARGIN, ROW_HEIGHT, TOP, LEFT, PANEL_WIDTH, LONGEST_BAR = 20, 48, 122, 250, 200, 135
WIDTH = LEFT + PANEL_WIDTH * len(PANELS)
# The colors are from Okabe and Ito's color-blind-safe palette.
STYLE = """<style>text{font:14px system-ui,sans-serif;fill:#20242a}.title{font-size:18px;font-weight:600}.strong{font-weight:600}
.soft{fill:#5d6570;font-size:12px}.page{fill:#fff}.less{fill:#0072b2}.more{fill:#d55e00}line{stroke:#20242a;stroke-dasharray:4 3}
@media(prefers-color-scheme:dark){text{fill:#e7e9ec}.soft{fill:#a2abb6}.page{fill:#0d1117}.less{fill:#4da3dc}line{stroke:#e7e9ec}}</style>"""


class Row(NamedTuple):
    name: str
    detail: str
    ratios: list[float | None]  # One for each panel.


def text(x: float, y: float, words: str, kind: str = "", align: str = "start") -> str:
    return f'<text x="{x:.0f}" y="{y}" class="{kind}" text-anchor="{align}">{escape(words)}</text>'


def bar(x: float, y: float, ratio: float | None, unit: float) -> list[str]:
    """`unit` is the length of a bar whose ratio is 1."""
    if ratio is None:
        return [text(x, y + 14, "–", "soft")]
    return [f'<rect x="{x}" y="{y}" width="{unit * ratio:.1f}" height="18" class="{"less" if ratio <= 1 else "more"}"/>',
            text(x + unit * max(ratio, 1) + 8, y + 14, f"{ratio:.2f}×")]


def draw(baseline: str, rows: list[Row]) -> str:
    """Returns the chart as SVG."""
    unit = LONGEST_BAR / max(1, *(ratio or 0 for row in rows for ratio in row.ratios))
    bottom = TOP + ROW_HEIGHT * len(rows) - 16
    height, title = bottom + MARGIN, f"Resource use of Truss relative to {baseline}"
    out = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" width="{WIDTH}" height="{height}" role="img">',
           f"<title>{title}</title>", STYLE, f'<rect width="{WIDTH}" height="{height}" class="page"/>', text(MARGIN, 30, title, "title"),
           text(MARGIN, 52, "Three members, mutual TLS, equal request rates. Shorter bars are better.")]
    for i, row in enumerate(rows):
        y = TOP + ROW_HEIGHT * i
        out += [text(MARGIN, y + 7, row.name.capitalize()), text(MARGIN, y + 23, row.detail, "soft")]
        out += [shape for panel, ratio in enumerate(row.ratios) for shape in bar(LEFT + PANEL_WIDTH * panel, y, ratio, unit)]
    for panel, name in enumerate(PANELS.values()):
        x = LEFT + PANEL_WIDTH * panel
        out += [text(x, TOP - 34, name, "strong"), text(x + unit, TOP - 14, "etcd = 1", "soft", "middle"),
                f'<line x1="{x + unit:.1f}" y1="{TOP - 8}" x2="{x + unit:.1f}" y2="{bottom}"/>']
    return "\n".join([*out, "</svg>", ""])
