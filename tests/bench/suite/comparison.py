"""Presents docs/bench/production.json as the README's chart and as the first table of the performance page.

For each load, the file holds the lowest and highest measured ratio of Truss to etcd. The disk ratio is null if Truss wrote nothing.
"""
import json
from xml.sax.saxutils import escape

MARGIN, ROW_HEIGHT, TOP, WIDTH = 20, 48, 122, 820
PANELS = [("cpu", "CPU time", 250), ("disk", "Bytes written to disk", 530)]  # JSON key, title, x of the axis
UNIT = 110  # The length of a bar whose ratio is 1.
# The colors are from Okabe and Ito's color-blind-safe palette.
STYLE = """<style>text{font:14px system-ui,sans-serif;fill:#20242a}.title{font-size:18px;font-weight:600}.strong{font-weight:600}
.soft{fill:#5d6570;font-size:12px}.page{fill:#fff}.less{fill:#0072b2}.more{fill:#d55e00}.similar{fill:#8a929c}.spread{opacity:.45}
line{stroke:#20242a;stroke-dasharray:4 3}
@media(prefers-color-scheme:dark){text{fill:#e7e9ec}.soft{fill:#a2abb6}.page{fill:#0d1117}.less{fill:#4da3dc}line{stroke:#e7e9ec}}</style>"""


def read(path):
    with open(path, encoding="utf-8") as file:
        return json.load(file)


def ratio_text(ratios):
    if ratios is None:
        return "no writes"
    low, high = ratios
    return f"{low:g}" if low == high else f"{low:g}–{high:g}"


def table(results):
    """Returns the column titles and the rows of the table."""
    rows = [[load["name"], f"{load['writes']:,}", f"{load['reads']:,}", f"{load['value_kb']} KB", ratio_text(load["cpu"]), ratio_text(load["disk"])]
            for load in results["loads"]]
    return ["Load", "Writes per second", "Reads per second", "Value size", "CPU time, Truss ÷ etcd", "Disk bytes written, Truss ÷ etcd"], rows


def text(x, y, words, kind="", align="start"):
    return f'<text x="{x:.0f}" y="{y}" class="{kind}" text-anchor="{align}">{escape(words)}</text>'


def bar(x, y, ratios):
    """Draws a solid bar up to the lowest ratio and a lighter one up to the highest."""
    if ratios is None:
        return [text(x, y + 14, ratio_text(ratios), "soft")]
    low, high = ratios
    kind = "less" if high < 1 else "more" if low > 1 else "similar"
    return [f'<rect x="{x}" y="{y}" width="{UNIT * low:.1f}" height="18" class="{kind}"/>',
            f'<rect x="{x + UNIT * low:.1f}" y="{y}" width="{UNIT * (high - low):.1f}" height="18" class="{kind} spread"/>',
            text(x + UNIT * max(high, 1) + 8, y + 14, f"{ratio_text(ratios)}×")]


def row(y, load):
    rates = f"{load['writes']:,} writes/s, {load['reads']:,} reads/s, {load['value_kb']} KB" if load["writes"] else "no requests"
    out = [text(MARGIN, y + 7, load["name"]), text(MARGIN, y + 23, rates, "soft")]
    return out + [shape for key, _, x in PANELS for shape in bar(x, y, load[key])]


def draw(results, path):
    """Writes the chart to `path` as SVG."""
    bottom = TOP + ROW_HEIGHT * len(results["loads"]) - 16
    height, title = bottom + 40, f"Resource use of Truss relative to {results['baseline']}"
    out = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" width="{WIDTH}" height="{height}" role="img">',
           f"<title>{title}</title>", STYLE, f'<rect width="{WIDTH}" height="{height}" class="page"/>', text(MARGIN, 30, title, "title"),
           text(MARGIN, 52, "Three members, mutual TLS, equal request rates. Shorter bars are better.")]
    for i, load in enumerate(results["loads"]):
        out += row(TOP + ROW_HEIGHT * i, load)
    for _, name, x in PANELS:
        out += [text(x, TOP - 34, name, "strong"), text(x + UNIT, TOP - 14, "etcd = 1", "soft", "middle"),
                f'<line x1="{x + UNIT}" y1="{TOP - 8}" x2="{x + UNIT}" y2="{bottom}"/>']
    legend = "Blue: Truss uses less. Orange: Truss uses more. Gray: about equal. A lighter bar end shows the range between runs."
    out.append(text(MARGIN, bottom + 24, legend, "soft"))
    with open(path, "w", encoding="utf-8") as file:
        file.write("\n".join([*out, "</svg>", ""]))
