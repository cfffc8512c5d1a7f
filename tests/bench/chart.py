# SPDX-License-Identifier: MIT
"""Draws the overhead report's chart as a self-contained SVG that supports light and dark themes."""

import math
from xml.sax.saxutils import escape

import overhead_report

WIDTH, HEIGHT, MARGIN = 840, 668, 24
COUNTERS = ("sorted_list", "append_list", "ours", "no_expiry")  # in drawing order, back to front

STYLE = """
text { font: 13px system-ui, -apple-system, 'Segoe UI', 'DejaVu Sans', sans-serif; fill: var(--ink) }
.title { font-size: 16px; font-weight: 600 } .muted, .tick { fill: var(--muted) } .tick { font-size: 12px }
.end { text-anchor: end } .middle { text-anchor: middle }
.screen { fill: var(--screen) } .grid { stroke: var(--grid) } .base { fill: var(--base) }
.line { fill: none; stroke-width: 2 }
%s
svg { --screen: #ffffff; --ink: #1f2328; --muted: #59636e; --grid: #d1d9e0; --base: #c8d1da;
      --ours: #0969da; --no_expiry: #59636e; --append_list: #b35900; --sorted_list: #8250df }
@media (prefers-color-scheme: dark) {
svg { --screen: #0d1117; --ink: #e6edf3; --muted: #9198a1; --grid: #30363d; --base: #3d444d;
      --ours: #4493f8; --no_expiry: #9198a1; --append_list: #e09b13; --sorted_list: #ab7df8 } }
""" % "\n".join(".fill-%s { fill: var(--%s) } .line-%s { stroke: var(--%s) }" % ((name,) * 4) for name in COUNTERS)


def label(x, y, text, kind=""):
    return '<text x="%.1f" y="%.1f" class="%s">%s</text>' % (x, y, kind, escape(text))


def box(x, y, width, height, kind):
    return '<rect x="%.1f" y="%.1f" width="%.1f" height="%.1f" class="%s"/>' % (x, y, width, height, kind)


def rule(x1, y1, x2, y2):
    return '<line x1="%.1f" y1="%.1f" x2="%.1f" y2="%.1f" class="grid"/>' % (x1, y1, x2, y2)


# ---- Bar chart of instructions per job ----

BARS_Y, BAR_PITCH, BAR_HEIGHT, BARS_X = 84, 32, 20, 200


def bars(document):
    found = document["counters"]
    off = found["ours"]["read_jobs"]["instructions"]
    rows = [("no_expiry", found["no_expiry"]), ("ours", found["ours"]), ("append_list", found["append_list"]),
            ("sorted_list", found["sorted_list"])]
    maximum = max(row["read_jobs_counting"]["instructions"] for _, row in rows)
    scale = (WIDTH - MARGIN - 170 - BARS_X) / maximum
    parts = [label(MARGIN, 36, "Client instructions per job (GETJOB and ACKJOB)", "title"),
             label(MARGIN, 58, "The colored end of each bar is the overhead of counting. The client stays on one node.",
                   "muted"),
             label(BARS_X - 10, BARS_Y + 15, overhead_report.OFF, "end"),
             box(BARS_X, BARS_Y, off * scale, BAR_HEIGHT, "base"),
             label(BARS_X + off * scale + 8, BARS_Y + 15, "{:,.0f}".format(off))]
    for i, (counter, row) in enumerate(rows, 1):
        y = BARS_Y + i * BAR_PITCH
        total = row["read_jobs_counting"]["instructions"]
        edges = [BARS_X + value * scale for value in (0, off, total)]
        for left, right, kind in zip(edges, edges[1:], ("base", "fill-" + counter)):
            parts.append(box(left, y, right - left, BAR_HEIGHT, kind))
        parts.append(label(BARS_X - 10, y + 15, overhead_report.LABELS[counter], "end"))
        parts.append(label(edges[-1] + 8, y + 15, "{:,.0f}  (+{:,.0f}, {:.1f}%)".format(
            total, total - off, 100 * (total - off) / off)))
    return parts


# ---- Log-log plots of counter cost by window size ----

PLOTS_Y, PLOT_HEIGHT, PLOT_WIDTH = 372, 236, 350
PLOTS_X = (MARGIN + 46, MARGIN + 46 + PLOT_WIDTH + 46)
MIN_LOG, MAX_LOG = 1, 7  # range of the y axis, as powers of 10


def plot_y(instructions):
    return PLOTS_Y + PLOT_HEIGHT * (MAX_LOG - math.log10(instructions)) / (MAX_LOG - MIN_LOG)


def plot_x(left, events):
    return left + 10 + (PLOT_WIDTH - 20) * (math.log10(events) - 2) / 4


def format_power(log):
    """Formats 10 ** log as an axis label, such as "100 k"."""
    return "%d%s" % (10 ** (log % 3), ("", " k", " M")[log // 3])


def plot(document, left, keys):
    parts = [label(left, PLOTS_Y - 14, "{:,} origin{}".format(keys, "" if keys == 1 else "s"))]
    for log in range(MIN_LOG, MAX_LOG + 1):
        parts.append(rule(left, plot_y(10 ** log), left + PLOT_WIDTH, plot_y(10 ** log)))
        parts.append(label(left - 8, plot_y(10 ** log) + 4, format_power(log), "tick end"))
    for log in range(2, 7):
        parts.append(label(plot_x(left, 10 ** log), PLOTS_Y + PLOT_HEIGHT + 18, format_power(log), "tick middle"))
    for counter in COUNTERS:
        points = [(plot_x(left, events), plot_y(by_counter[counter]["instructions"]))
                  for (events, count), by_counter in overhead_report.windows(document).items() if count == keys]
        dash = ' stroke-dasharray="6 5"' if counter == "append_list" else ""  # keeps the overlapping sorted_list line visible
        parts.append('<polyline points="%s" class="line line-%s"%s/>' % (
            " ".join("%.1f,%.1f" % point for point in points), counter, dash))
        parts += ['<circle cx="%.1f" cy="%.1f" r="3" class="fill-%s"/>' % (point + (counter,)) for point in points]
    return parts


def plots(document):
    parts = [label(MARGIN, PLOTS_Y - 76, "Counter in isolation: instructions per update and query (log scale)", "title")]
    x = MARGIN
    for counter in reversed(COUNTERS):
        parts.append(box(x, PLOTS_Y - 56, 12, 12, "fill-" + counter))
        parts.append(label(x + 18, PLOTS_Y - 45, overhead_report.LABELS[counter]))
        x += 110
    for left, keys in zip(PLOTS_X, (1, 100)):
        parts += plot(document, left, keys)
    parts.append(label(WIDTH / 2, PLOTS_Y + PLOT_HEIGHT + 42, "jobs in the window", "muted middle"))
    return parts


def draw(document):
    size = (WIDTH, HEIGHT)
    parts = ['<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" width="%d" height="%d" role="img" '
             'aria-label="Overhead of counting job origins">' % (size * 2), "<style>%s</style>" % STYLE,
             '<rect width="%d" height="%d" class="screen"/>' % size]
    return "\n".join(parts + bars(document) + plots(document) + ["</svg>"]) + "\n"
