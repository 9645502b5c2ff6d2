"""SVG charts, tables and the page around them, for HTML reports that need no scripts and no other files."""

import math
from collections.abc import Iterable, Mapping, Sequence
from html import escape

Point = tuple[float, float]

WIDTH = 810
PLOT_LEFT, PLOT_TOP, PLOT_WIDTH, PLOT_HEIGHT = 60, 26, 490, 200
BAR_LEFT, BAR_WIDTH, BAR_PITCH = 250, 400, 22
COLOURS = ("#0072b2", "#e69f00", "#009e73", "#cc79a7", "#d55e00", "#56b4e9", "#8c8c8c")
"""The palette of Okabe and Ito, which people with colour blindness can tell apart."""
STYLE = """
:root { color-scheme: light dark; }
body { font: 15px/1.5 system-ui, sans-serif; max-width: 820px; margin: 2em auto; padding: 0 1em; }
h1 { font-size: 1.5em; overflow-wrap: anywhere; }
h2 { font-size: 1.2em; margin-top: 2em; border-bottom: 1px solid #8886; }
table { border-collapse: collapse; margin: 1em 0; font-variant-numeric: tabular-nums; }
th, td { padding: .2em .7em; border-bottom: 1px solid #8884; text-align: right; }
th:first-child, td:first-child { text-align: left; padding-left: 0; }
pre { font-size: 12px; white-space: pre-wrap; overflow-wrap: anywhere; background: #8882; padding: .7em; }
figure { margin: 1.5em 0; }
figcaption { font-weight: 600; }
svg { width: 100%; font-size: 12px; fill: currentColor; }
.error { border-left: 4px solid #d55e00; padding-left: .7em; }
"""


def render_page(title: str, sections: Iterable[str]) -> str:
    """A complete HTML document. ``title`` is plain text, and ``sections`` are HTML."""
    return (
        '<!doctype html>\n<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">'
        f"<title>{escape(title)}</title><style>{STYLE}</style><main><h1>{escape(title)}</h1>\n"
        + "\n".join(sections)
        + "</main></html>\n"
    )


def render_table(rows: Sequence[Sequence[str]]) -> str:
    """A table of plain text. The first row is the header."""
    header = "".join(f"<th>{escape(cell)}</th>" for cell in rows[0])
    body = "".join(f"<tr>{''.join(f'<td>{escape(cell)}</td>' for cell in row)}</tr>" for row in rows[1:])
    return f"<table><tr>{header}</tr>{body}</table>"


def render_line_chart(title: str, series: Mapping[str, Sequence[Point]], *, x_label: str, y_label: str) -> str:
    """A figure with one line for each entry of ``series``. Both axes begin at zero."""
    points = [point for line in series.values() for point in line]
    x_ticks = choose_ticks(max((x for x, _ in points), default=0))
    y_ticks = choose_ticks(max((y for _, y in points), default=0))
    x_scale, y_scale = PLOT_WIDTH / x_ticks[-1], PLOT_HEIGHT / y_ticks[-1]
    right, bottom = PLOT_LEFT + PLOT_WIDTH, PLOT_TOP + PLOT_HEIGHT
    shapes = [_draw_text(0, 14, y_label), _draw_text(PLOT_LEFT + PLOT_WIDTH / 2, bottom + 36, x_label, "middle")]
    shapes += [_draw_text(PLOT_LEFT + tick * x_scale, bottom + 18, f"{tick:,.10g}", "middle") for tick in x_ticks]
    for tick in y_ticks:
        height = bottom - tick * y_scale
        shapes.append(f'<path d="M{PLOT_LEFT} {height:.1f}H{right}" stroke="#8884"/>')
        shapes.append(_draw_text(PLOT_LEFT - 8, height + 4, f"{tick:,.10g}", "end"))
    for index, (name, line) in enumerate(series.items()):
        dashes = ' stroke-dasharray="5 3"' if index >= len(COLOURS) else ""
        stroke = f'fill="none" stroke="{COLOURS[index % len(COLOURS)]}" stroke-width="2"{dashes}'
        path = " ".join(f"{PLOT_LEFT + x * x_scale:.1f},{bottom - y * y_scale:.1f}" for x, y in line)
        shapes.append(f'<polyline points="{path}" {stroke}/>')
        shapes.append(f'<path d="M{right + 14} {PLOT_TOP + 18 * index}h16" {stroke}/>')
        shapes.append(_draw_text(right + 36, PLOT_TOP + 18 * index + 4, name))
    return _wrap_figure(title, max(bottom + 44, PLOT_TOP + 18 * len(series)), shapes)


def render_bar_chart(title: str, values: Mapping[str, float], *, number_format: str = "{:,.2f}") -> str:
    """A figure with one horizontal bar for each entry of ``values``, which must not be negative."""
    scale = BAR_WIDTH / (max(values.values(), default=0) or 1)
    shapes = []
    for index, (name, value) in enumerate(values.items()):
        top, length = 6 + BAR_PITCH * index, value * scale
        shapes.append(_draw_text(BAR_LEFT - 8, top + 12, name, "end"))
        shapes.append(f'<rect x="{BAR_LEFT}" y="{top}" width="{length:.1f}" height="16" fill="{COLOURS[0]}"/>')
        shapes.append(_draw_text(BAR_LEFT + length + 6, top + 12, number_format.format(value)))
    return _wrap_figure(title, 8 + BAR_PITCH * len(values), shapes)


def choose_ticks(maximum: float) -> list[float]:
    """At most seven round numbers from zero to at least ``maximum``."""
    if maximum <= 0:
        return [0, 1]
    magnitude = 10.0 ** math.floor(math.log10(maximum / 6))
    step = next(factor * magnitude for factor in (1, 2, 5, 10, 20) if 6 * factor * magnitude >= maximum)
    return [index * step for index in range(math.ceil(maximum / step - 1e-9) + 1)]


def _draw_text(x: float, y: float, text: str, anchor: str = "start") -> str:
    return f'<text x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}">{escape(text)}</text>'


def _wrap_figure(title: str, height: int, shapes: list[str]) -> str:
    svg = f'<svg viewBox="0 0 {WIDTH} {height}" role="img" aria-label="{escape(title)}">{"".join(shapes)}</svg>'
    return f"<figure><figcaption>{escape(title)}</figcaption>{svg}</figure>"
