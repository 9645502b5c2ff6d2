"""Plots the results: Ready pods over time for one cell, and the cost per pod against the size for all."""

from pathlib import Path
from typing import Any

from orchestrator.bench.cell import GROWTH_SERIES

Report = dict[str, Any]


def plot_ready_pods(report: Report, path: Path) -> None:
    """Draws the number of Ready pods over time, a line for each phase of each round."""
    pyplot = _import_pyplot()
    cell = report["cell"]
    figure, panel = pyplot.subplots(figsize=(7, 4))
    for row in report["rounds"]:
        points = row.get("curve") or []
        label = f"{row['phase']} {row['round']}: {row['pods_per_second']:,.0f}/s"
        panel.plot([seconds for seconds, _ in points], [count for _, count in points], label=label)
    panel.set(xlabel="seconds", ylabel="Ready pods", title=f"{cell['nodes']} nodes, {cell['pods']} pods")
    panel.legend(fontsize=7)
    _save_figure(pyplot, figure, path)


def plot_growth(reports: dict[str, Report], path: Path) -> None:
    """Draws CPU time and memory per pod against the number of pods (on 5,000 nodes) and of nodes (with 5,000 pods)."""
    pyplot = _import_pyplot()
    figure, rows = pyplot.subplots(2, 2, figsize=(10, 8))
    for column, (size, cells) in enumerate(GROWTH_SERIES.items()):
        series_reports = [reports[name] for name in cells if name in reports]
        for panel, cost, label in zip(
            rows[:, column], (_lowest_cpu_per_pod, _kilobytes_per_pod), COST_LABELS, strict=True
        ):
            points = sorted((report["cell"][size], cost(report)) for report in series_reports)
            panel.plot([x for x, _ in points], [y for _, y in points], marker="o")
            panel.set(xlabel=size, ylabel=label, xscale="log", ylim=(0, None))
    _save_figure(pyplot, figure, path)


COST_LABELS = ("µs of CPU per pod to Ready", "KB per running pod: resident, less what the nodes took")


def _lowest_cpu_per_pod(report: Report) -> float:
    """The lowest value of the rounds, which other work on the machine affects least."""
    rows = [row for row in report["rounds"] if row["phase"] == "ready"]
    return min(float(row["cpu_microseconds_per_pod"]) for row in rows)


def _kilobytes_per_pod(report: Report) -> float:
    """Measured in the first round, because the cluster had no pods before it."""
    row = next(row for row in report["rounds"] if row["phase"] == "ready")
    grown_mb = float(row["rss_mb"]) - float(row["rss_before_mb"])
    return grown_mb * 1024 / int(report["cell"]["pods"])


def _import_pyplot() -> Any:
    import matplotlib

    matplotlib.use("Agg")
    from matplotlib import pyplot

    return pyplot


def _save_figure(pyplot: Any, figure: Any, path: Path) -> None:
    figure.tight_layout()
    path.parent.mkdir(parents=True, exist_ok=True)
    figure.savefig(path)
    pyplot.close(figure)
