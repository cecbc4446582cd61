"""SVG pictures of what was measured."""
import math
from xml.sax.saxutils import escape

OURS, THEIRS, SOFT = "#2e86de", "#e67e22", "#f4f4f4"


def document(width, height, parts):
    head = (f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}" '
            'font-family="sans-serif" font-size="12">')
    return "\n".join([head, f'<rect width="{width}" height="{height}" fill="#ffffff"/>', *parts, "</svg>", ""])


def text(x, y, words, anchor="start"):
    return f'<text x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}">{escape(words)}</text>'


def bar(x, y, width, height, color):
    return f'<rect x="{x:.1f}" y="{y:.1f}" width="{max(width, 0):.1f}" height="{height}" fill="{color}"/>'


def line(x1, y1, x2, y2, color, dash=""):
    return f'<line x1="{x1:.1f}" y1="{y1:.1f}" x2="{x2:.1f}" y2="{y2:.1f}" stroke="{color}" stroke-dasharray="{dash}"/>'


def bars(title, rows, unit):
    """Draws one pair of bars for each row of (name, Truss value, etcd value)."""
    left, width, step = 130, 480, 40
    most = max([max(a, b) for _, a, b in rows] + [1e-9])
    out = [text(8, 16, f"{title} ({unit})"), bar(left + 330, 6, 12, 12, OURS), text(left + 346, 16, "Truss"),
           bar(left + 400, 6, 12, 12, THEIRS), text(left + 416, 16, "etcd 3.4.23")]
    for i, (name, a, b) in enumerate(rows):
        y = 30 + step * i
        out.append(text(left - 8, y + 18, name, "end"))
        for j, (value, color) in enumerate(((a, OURS), (b, THEIRS))):
            out += [bar(left, y + 15 * j, width * value / most, 13, color), text(left + width * value / most + 5, y + 11 + 15 * j, f"{value:.4g}")]
    return document(left + width + 70, 36 + step * len(rows), out)


def latency(rows):
    """Latency at 99 % over the offered rate, logarithmic upwards; rows: (rate, ours, theirs)."""
    left, top, width, height = 70, 40, 520, 240
    most_x, values = max(r[0] for r in rows) * 1.05, [v for r in rows for v in r[1:] if v > 0]
    low, high = math.floor(math.log10(min(values))), math.ceil(math.log10(max(values)))

    def x(rate):
        return left + width * rate / most_x

    def y(value):
        return top + height * (high - math.log10(max(value, 1e-6))) / max(high - low, 1)

    out = [text(left, 18, "p99 put latency: one member, no TLS, fixed request rate (ms)"), bar(left, top, width, height, SOFT)]
    out += [part for power in range(low, high + 1) for part in
            (line(left, y(10**power), left + width, y(10**power), "#d0d0d0"), text(left - 6, y(10**power) + 4, f"{10**power:g}", "end"))]
    for column, name, color in ((1, "Truss", OURS), (2, "etcd 3.4.23", THEIRS)):
        points = " ".join(f"{x(r[0]):.1f},{y(r[column]):.1f}" for r in rows)
        out += [f'<polyline fill="none" stroke="{color}" stroke-width="2" points="{points}"/>',
                text(x(rows[-1][0]) - 4, y(rows[-1][column]) - 6, name, "end")]
        out += [f'<circle cx="{x(r[0]):.1f}" cy="{y(r[column]):.1f}" r="3" fill="{color}"/>' for r in rows]
    out += [text(x(r[0]), top + height + 16, f"{r[0]:.0f}", "middle") for r in rows]
    out.append(text(left + width, top + height + 32, "puts per second", "end"))
    return document(left + width + 40, top + height + 44, out)
