"""Draws the results of the store's benchmark from their JSON."""

from pathlib import Path
from typing import Any


def plot_comparison(result: dict[str, Any], path: Path) -> None:
    """Draws puts/s and the 99th percentile against the number of clients, for Podium and etcd; a row per group size."""
    pyplot = _import_pyplot()
    groups = sorted({row["members"] for row in result["rows"]})
    figure, axes = pyplot.subplots(len(groups), 2, figsize=(10, 4 * len(groups)), squeeze=False)
    for members, (rate, latency) in zip(groups, axes, strict=True):
        rows = [row for row in result["rows"] if row["members"] == members]
        clients = [row["clients"] for row in rows]
        for name, label in (("podium", "podium store serve"), ("etcd", f"etcd {result['etcd']}")):
            rate.plot(clients, [row[name]["puts_per_second"] for row in rows], marker="o", label=label)
            latency.plot(clients, [row[name]["p99_ms"] for row in rows], marker="o", label=label)
        group_label = "one member" if members == 1 else f"{members} members"
        for axis, ylabel in (
            (rate, f"{group_label}: durable puts per second, 1 KiB"),
            (latency, f"{group_label}: p99, ms"),
        ):
            axis.set_xscale("log", base=2)
            axis.set_xlabel("clients")
            _format_axis(axis, ylabel)
            axis.legend()
    _save_figure(figure, path)


def plot_growth(result: dict[str, Any], path: Path) -> None:
    """Draws the CPU time of a put and the memory against the number of keys."""
    pyplot = _import_pyplot()
    figure, (cost, memory) = pyplot.subplots(1, 2, figsize=(10, 4))
    keys = [row["keys"] for row in result["rows"]]
    cost.plot(keys, [row["cpu_us_per_put"] for row in result["rows"]], marker="o")
    memory.plot(keys, [row["rss_bytes"] / 2**30 for row in result["rows"]], marker="o")
    for axis, label in ((cost, "CPU µs per put"), (memory, "resident GiB")):
        axis.set_xscale("log")
        axis.set_xlabel("keys of 1 KiB")
        _format_axis(axis, label)
    _save_figure(figure, path)


def _import_pyplot() -> Any:
    import matplotlib as mpl

    mpl.use("svg")
    from matplotlib import pyplot

    return pyplot


def _format_axis(axis: Any, label: str) -> None:
    axis.set_ylabel(label)
    axis.set_ylim(bottom=0)
    axis.grid(alpha=0.3)


def _save_figure(figure: Any, path: Path) -> None:
    figure.tight_layout()
    # Makes the file depend only on the data.
    figure.savefig(path, metadata={"Date": None})
    _import_pyplot().close(figure)
