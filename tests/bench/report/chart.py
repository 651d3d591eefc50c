"""Line charts as SVG: panels side by side, with logarithmic axes.

The background is transparent, and all colours are readable on both white and black.
"""

import dataclasses
import math
from typing import Callable
from xml.sax.saxutils import escape

COLOURS = ("#2f81f7", "#db6d28", "#2da44e", "#b565e0")
GREY = "#768390"
PANEL_WIDTH, HEIGHT = 290, 240
# The edges of the plot within its panel.
LEFT, RIGHT, TOP, BOTTOM = 52, 270, 52, 202
LETTER_WIDTH = 7


@dataclasses.dataclass
class Line:
    series: str
    points: list[tuple[float, float]]
    dashed: bool = False


@dataclasses.dataclass
class Panel:
    title: str
    label: Callable[[float], str]  # of a value on the vertical axis
    lines: list[Line]


def scaled(value, step, units):
    """Writes the value in the largest unit that it reaches."""
    for unit in units:
        if value < step or unit == units[-1]:
            return f"{value:g}{unit}"
        value /= step


def count(value):
    return scaled(value, 1000, ("", "k", "M", "G"))


def size(value):
    return scaled(value, 1024, (" B", " KiB", " MiB"))


def duration(microseconds):
    return scaled(round(microseconds * 1000, 6), 1000, (" ns", " µs", " ms", " s"))


def axis(low, high, start, end):
    """Returns the function from a value to its coordinate."""
    span = math.log(high / low) or 1
    return lambda value: round(start + (end - start) * math.log(value / low) / span, 1)


def ticks(values):
    """Returns round numbers around the values. They span a decade at least, so noise looks flat."""
    low, high = math.floor(math.log10(min(values))), math.ceil(math.log10(max(values)))
    high = max(high, low + 1)
    factors = (1, 3) if high - low <= 2 else (1,)
    return [f * 10.0 ** power for power in range(low, high) for f in factors] + [10.0 ** high]


def text(x, y, words, anchor="middle", style=""):
    return f'<text x="{x}" y="{y}" text-anchor="{anchor}"{style}>{escape(words)}</text>'


def draw_panel(panel, x_title, x_label, colours):
    points = [point for line in panel.lines for point in line.points]
    xs, ys = sorted({x for x, _ in points}), ticks([y for _, y in points])
    at_x, at_y = axis(xs[0], xs[-1], LEFT, RIGHT), axis(ys[0], ys[-1], BOTTOM, TOP)
    grid = [f"M{at_x(x)} {TOP}V{BOTTOM}" for x in xs] + [f"M{LEFT} {at_y(y)}H{RIGHT}" for y in ys]
    yield f'<path d="{"".join(grid)}" stroke="{GREY}" stroke-opacity=".3"/>'
    yield text((LEFT + RIGHT) / 2, TOP - 12, panel.title, style=' font-weight="bold"')
    yield text((LEFT + RIGHT) / 2, BOTTOM + 32, x_title)
    yield from (text(at_x(x), BOTTOM + 16, x_label(x)) for x in xs)
    yield from (text(LEFT - 7, at_y(y) + 4, panel.label(y), "end") for y in ys)
    for line in panel.lines:
        path = "M" + "L".join(f"{at_x(x)} {at_y(y)}" for x, y in line.points)
        stroke = f'fill="none" stroke="{colours[line.series]}"'
        if line.dashed:
            yield f'<path d="{path}" {stroke} stroke-dasharray="4 3"/>'
            continue
        dots = "".join(f"M{at_x(x)} {at_y(y)}h0" for x, y in line.points)
        yield f'<path d="{path}" {stroke} stroke-width="2"/>'
        yield f'<path d="{dots}" {stroke} stroke-width="6" stroke-linecap="round"/>'


def draw(title, x_title, x_label, panels):
    """Returns the text of the file. All values are positive."""
    colours = dict(zip(dict.fromkeys(line.series for line in panels[0].lines), COLOURS))
    width = PANEL_WIDTH * len(panels)
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{HEIGHT}" '
             f'viewBox="0 0 {width} {HEIGHT}" font-family="sans-serif" font-size="11" '
             f'fill="{GREY}">', f"<title>{escape(title)}</title>"]
    x = LEFT
    for series, colour in colours.items():
        parts += [f'<path d="M{x} 12h18" stroke="{colour}" stroke-width="3"/>',
                  text(x + 24, 16, series, "start")]
        x += 44 + LETTER_WIDTH * len(series)
    for i, panel in enumerate(panels):
        parts += [f'<g transform="translate({i * PANEL_WIDTH})">',
                  *draw_panel(panel, x_title, x_label, colours), "</g>"]
    return "\n".join([*parts, "</svg>\n"])
