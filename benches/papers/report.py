"""Writes the results as one table for each paper in Markdown, as a page with charts, and as JSON."""

from __future__ import annotations

import html
import io
import json
import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

from matplotlib.axes import Axes
from matplotlib.figure import Figure

from .harness import Cost

COLUMNS = ["method", "CPU time", "traffic", "change in time and traffic", "quality"]
SCALED = "† is scaled from a shorter run, or compared with such a figure."
STYLE = """body { font: 15px/1.5 system-ui, sans-serif; max-width: 75em; margin: 2em auto; padding: 0 1em }
table { border-collapse: collapse } th, td { border-bottom: 1px solid #ccc; padding: .3em .6em; text-align: left }
svg { max-width: 100%; height: auto }"""


@dataclass(frozen=True)
class Row:
    method: str
    cost: Cost | None = None
    is_scaled: bool = False
    change: str = ""
    quality: str = ""
    #: Whether the cost's time was measured, and not only its traffic.
    has_time: bool = True

    def list_cells(self) -> list[str]:
        mark = "†" if self.is_scaled else ""
        costs = ["", ""]
        if self.cost:
            time = f"{shorten(self.cost.seconds)} s{mark}" if self.has_time else ""
            costs = [time, f"{shorten(self.cost.traffic / 1e6)} MB{mark}"]
        return [self.method, *costs, self.change, self.quality]


@dataclass(frozen=True)
class BarChart:
    title: str
    bars: dict[str, float]

    @staticmethod
    def of_costs(rows: list[Row]) -> Iterator[BarChart]:
        seconds = {}
        megabytes = {}
        for row in rows:
            name = row.method.replace("`", "") + "†" * row.is_scaled
            if row.cost:
                megabytes[name] = row.cost.traffic / 1e6
            if row.cost and row.has_time:
                seconds[name] = row.cost.seconds
        yield BarChart("CPU seconds", seconds)
        yield BarChart("Traffic in MB", megabytes)

    def draw(self, axes: Axes) -> None:
        values = list(self.bars.values())
        axes.bar_label(axes.barh(list(self.bars), values), list(map(shorten, values)), padding=3)
        axes.set(xscale="log", xlim=(min(values) / 10, max(values) * 10))
        axes.invert_yaxis()


@dataclass(frozen=True)
class LineChart:
    title: str
    x_label: str
    y_label: str
    lines: dict[str, dict[float, float]]

    def draw(self, axes: Axes) -> None:
        for name, points in self.lines.items():
            axes.plot(list(points), list(points.values()), marker="o", label=name)
        axes.set(xscale="log", xlabel=self.x_label, ylabel=self.y_label)
        ticks = list(next(iter(self.lines.values())))
        axes.set_xticks(ticks, [f"{tick:g}" for tick in ticks])
        axes.minorticks_off()
        axes.legend()


@dataclass(frozen=True)
class Result:
    """One paper's experiment. `figures` holds details that only the JSON file has."""

    paper: str
    claim: str
    setting: str
    rows: list[Row]
    charts: Sequence[BarChart | LineChart]
    figures: Mapping[str, object]


def shorten(value: float) -> str:
    """Rounds to three significant digits, without an exponent."""
    digits = 2 - math.floor(math.log10(value))
    return f"{round(value, digits):,.{max(digits, 0)}f}"


def format_change(ours: float, theirs: float) -> str:
    """Returns a change in percent. A saving is rounded down, and keeps a digit of what remains."""
    percent = 100 * (ours / theirs - 1)
    digits = max(0, -math.floor(math.log10(100 + percent)))
    return f"{math.ceil(round(percent * 10**digits, 6)) / 10**digits:+.{digits}f} %"


def compare(ours: Cost, theirs: Cost) -> str:
    """Returns the changes in time and traffic against a baseline, which is always scaled."""
    return f"{format_change(ours.seconds, theirs.seconds)} and {format_change(ours.traffic, theirs.traffic)}†"


def render_tables(results: list[Result], origin: str) -> str:
    parts = [f"{SCALED} {origin}\n"]
    for result in results:
        lines = [COLUMNS, ["---"] * len(COLUMNS), *(row.list_cells() for row in result.rows)]
        table = "".join(f"| {' | '.join(cells)} |\n" for cells in lines)
        parts += [f"## {result.paper}\n", f"Its claim: {result.claim}.\n", table]
        parts.append(f"{result.setting}\n")
    return "\n".join(parts)


def render_chart(chart: BarChart | LineChart) -> str:
    figure = Figure(figsize=(5.6, 3.2), layout="constrained")
    chart.draw(figure.add_subplot(title=chart.title))
    drawn = io.StringIO()
    figure.savefig(drawn, format="svg", metadata=dict.fromkeys(["Creator", "Date"]))
    return drawn.getvalue()[drawn.getvalue().index("<svg") :]


def render_page(results: list[Result], origin: str) -> str:
    def render_line(cells: list[str], tag: str) -> str:
        texts = (html.escape(cell.replace("`", "")) for cell in cells)
        return f"<tr>{''.join(f'<{tag}>{text}</{tag}>' for text in texts)}</tr>"

    title = "The papers' results beside ours"
    parts = [f'<!doctype html><html lang="en"><meta charset="utf-8"><title>{title}</title>']
    parts.append(f"<style>{STYLE}</style><h1>{title}</h1>")
    parts.append(
        f"<p>{SCALED} {html.escape(origin)} docs/papers.md lists how our settings differ.</p>"
    )
    for result in results:
        parts.append(f"<h2>{result.paper}</h2><p>Its claim: {result.claim}.</p>")
        parts += ["<table>", render_line(COLUMNS, "th")]
        parts += [render_line(row.list_cells(), "td") for row in result.rows]
        parts.append(f"</table><p>{html.escape(result.setting)}</p>")
        parts += map(render_chart, result.charts)
    return "\n".join(parts)


def write(results: list[Result], origin: str, folder: Path) -> None:
    """Writes the three files. `origin` names the program and the machine."""
    (folder / "papers.md").write_text(render_tables(results, origin), encoding="utf-8")
    (folder / "papers.html").write_text(render_page(results, origin), encoding="utf-8")
    (folder / "papers.json").write_text(
        json.dumps({"origin": origin, "papers": list(map(asdict, results))}) + "\n"
    )
