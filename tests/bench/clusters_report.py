#!/usr/bin/env python3
"""Prints the results of tests/bench/clusters as a table, or draws them.

    tests/bench/clusters_report.py RESULTS [CHART.svg]

A figure is the median of the runs. If one run of a row has failed, the row has no figure.
"""

import collections
import html
import pathlib
import statistics
import sys
from typing import NamedTuple

SIDES = ("keelson", "kubeadm")
ROWS = {
    "ready": ("Time until the cluster is ready", "s"),
    "idle-memory": ("Memory of an idle master", "MiB"),
    "idle-cpu": ("CPU time of an idle master", "% of a core"),
    "idle-writes": ("Disk writes of an idle master", "KiB/s"),
    "rollout": ("Rollout of {}", "s"),
    "argocd": ("Argo CD sync", "s"),
    "outage-api": ("Leader loses power: API outage", "s"),
    "outage-controllers": ("Leader loses power: controller outage", "s"),
    "limit": ("Smallest memory limit of a master", "MiB"),
}

# The chart has no background, and these colors have a contrast of at least 4:1 with both white and near-black.
TEXT_COLOR = "#747c86"
COLORS = {"keelson": "#1f7ae0", "kubeadm": "#b9690f"}
WIDTH, BAR_LEFT, BAR_WIDTH_MAX, BAR_HEIGHT, ROW_HEIGHT, HEAD_HEIGHT = 860, 320, 320, 15, 46, 64

Runs = dict[str, list[tuple[str, str]]]  # by row: each run's value and note


class Cell(NamedTuple):
    value: float | None
    text: str
    is_upper_bound: bool = False


class Row(NamedTuple):
    title: str
    cells: list[Cell]  # by side
    ratio: str


def read(path: str) -> dict[str, Runs]:
    results = {side: collections.defaultdict(list) for side in SIDES}
    for line in pathlib.Path(path).read_text().splitlines():
        side, row, value, note = line.split("\t")
        results[side][row].append((value, note))
    return results


def rounded(value: float) -> str:
    return f"{value:.0f}" if value >= 20 else f"{value:.{1 if value >= 1 else 2}f}"


def median_cell(runs: list[tuple[str, str]], unit: str) -> Cell:
    values = [value for value, _ in runs if value != "skipped"]
    if not values:
        return Cell(None, "skipped" if runs else "not run")
    if "failed" in values:
        return Cell(None, f"failed in {values.count('failed')} of {len(values)} runs")

    median = statistics.median(map(float, values))
    return Cell(median, f"{rounded(median)} {unit}")


def limit_cell(runs: Runs, unit: str) -> Cell:
    """Names the largest limit that has failed too, because the smallest that would pass lies between them."""
    verdicts = {int(row[6:]): {value for value, _ in each} for row, each in runs.items() if row.startswith("limit-")}
    failed = max((limit for limit, values in verdicts.items() if "failed" in values), default=0)
    passed = min((limit for limit in verdicts if limit > failed), default=0)

    if not passed:
        return Cell(None, f"failed with {failed} {unit}" if failed else "not run")
    if not failed:
        return Cell(passed, f"{passed} {unit} or less", is_upper_bound=True)
    return Cell(passed, f"{passed} {unit} ({failed} fails)")


def the_same(what: str, notes: set[str]) -> str:
    if len(notes) > 1:
        sys.exit(f"the runs differ in {what} ({' and '.join(sorted(notes))}): use a results file for each")
    return notes.pop() if notes else "pods"


def make_rows(results: dict[str, Runs]) -> list[Row]:
    runs = [(row, *run) for side in SIDES for row, each in results[side].items() for run in each]
    pods = the_same("the rollout", {note for row, value, note in runs if row == "rollout" and value[0].isdigit()})
    the_same("the work under a memory limit", {note for _, value, note in runs if value == "passed"})

    rows = []
    for name, (title, unit) in ROWS.items():
        if name == "limit":
            ours, theirs = (limit_cell(results[side], unit) for side in SIDES)
        else:
            ours, theirs = (median_cell(results[side][name], unit) for side in SIDES)

        is_comparable = all(cell.value and not cell.is_upper_bound for cell in (ours, theirs))
        ratio = f"{theirs.value / ours.value:.1f}" if is_comparable else ""
        if {ours.text, theirs.text} != {"not run"}:
            rows.append(Row(title.format(pods), [ours, theirs], ratio))
    return rows


def print_table(rows: list[Row]) -> None:
    print("| measure | keelson | kubeadm | kubeadm ÷ keelson |\n|---|---|---|---|")
    for row in rows:
        print("|", " | ".join([row.title, *(cell.text for cell in row.cells), row.ratio]), "|")


def text(x: float, y: float, content: str, attributes: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}"{attributes}>{html.escape(content)}</text>'


def draw_row(row: Row, top: int) -> list[str]:
    largest = max(cell.value or 0 for cell in row.cells)
    shapes = [text(0, top + 21, row.title)]

    for index, (side, cell) in enumerate(zip(SIDES, row.cells)):
        y = top + index * (BAR_HEIGHT + 2)
        width = BAR_WIDTH_MAX * cell.value / largest if cell.value else 0
        fill = f' fill="{COLORS[side]}"'
        if width:
            shapes.append(f'<rect x="{BAR_LEFT}" y="{y}" width="{width:.1f}" height="{BAR_HEIGHT}"{fill}/>')
        shapes.append(text(BAR_LEFT + width + 6, y + 12, cell.text, f'{fill} font-size="13"'))

    if row.ratio:
        shapes.append(text(WIDTH, top + 21, f"{row.ratio}×", ' text-anchor="end" font-weight="bold"'))
    return shapes


def draw(rows: list[Row]) -> str:
    title = "Three masters and two nodes. Shorter is better, and each row has its own scale."
    shapes = [text(0, 16, title), text(WIDTH, 46, "kubeadm ÷ keelson", ' text-anchor="end"')]
    for x, side in zip((BAR_LEFT, BAR_LEFT + 100), SIDES):
        shapes.append(f'<rect x="{x}" y="35" width="12" height="12" fill="{COLORS[side]}"/>')
        shapes.append(text(x + 18, 46, side, f' fill="{COLORS[side]}" font-weight="bold"'))
    for index, row in enumerate(rows):
        shapes += draw_row(row, HEAD_HEIGHT + index * ROW_HEIGHT)

    height = HEAD_HEIGHT + len(rows) * ROW_HEIGHT
    head = (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="-8 0 {WIDTH + 16} {height}" width="{WIDTH + 16}" '
        f'font-family="Helvetica, Arial, sans-serif" font-size="15" fill="{TEXT_COLOR}">'
    )
    return "\n".join([head, "<title>keelson and kubeadm</title>", *shapes, "</svg>", ""])


def main() -> None:
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)

    rows = make_rows(read(sys.argv[1]))
    if len(sys.argv) == 2:
        print_table(rows)
    else:
        pathlib.Path(sys.argv[2]).write_text(draw(rows))


if __name__ == "__main__":
    main()
