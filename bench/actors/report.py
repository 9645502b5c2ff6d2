"""Reports medians and ranges as JSON, as a Markdown table and as a plot."""

import statistics
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from bench.actors.libraries import CASES, LOCAL_CASES, MEMORY_CASES, Library

HEADINGS = {
    "tell": "tell/s",
    "tell_typed": "tell/s, typed",
    "tell_small": "tell/s, small",
    "tell_encoded": "tell/s, `Encoded`",
    "ask": "ask/s",
    "ask_typed": "ask/s, typed",
    "spawn": "spawn/s",
    "remote_tell": "remote tell/s",
    "remote_ask": "remote ask/s",
    "remote_ask_64": "remote ask/s, 64 in flight",
    "idle": "KiB an idle actor",
    "million": "KiB an actor, a million",
}
PLOTTED = ("tell", "ask", "spawn", "remote_tell", "remote_ask")

Samples = Mapping[str, Sequence[Mapping[str, float]]]


def summarize(library: Library, version: str, failure: str, samples: Samples) -> dict[str, Any]:
    cases = {}
    for case, runs in samples.items():
        if case in MEMORY_CASES:
            cases[case] = _median_and_range([run["bytes"] / run["count"] / 1024 for run in runs if "bytes" in run])
        else:
            cases[case] = _median_and_range([run["count"] / run["seconds"] for run in runs])
            cpu = [run["count"] / run["cpu_seconds"] for run in runs if run.get("cpu_seconds")]
            if cpu:
                cases[case]["per_cpu_second"] = statistics.median(cpu)
    return {
        "name": library.name,
        "version": version,
        "loop": library.loop,
        "remark": library.remark,
        "failure": failure,
        "cases": cases,
    }


def _median_and_range(values: list[float]) -> dict[str, float]:
    return {"median": statistics.median(values), "low": min(values), "high": max(values), "runs": len(values)}


def format_tables(results: Sequence[Mapping[str, Any]], machine: Mapping[str, Any], runs: int) -> str:
    """A table for one process, one for several processes, and a list of libraries that could not be measured."""
    local_cases = [case for case in CASES if not case.startswith("remote") and case not in ("million",)]
    remote_cases = [case for case in CASES if case.startswith("remote")]
    machine_text = (
        f"{machine['cpus']} x {machine['cpu']}, Python {machine['python']}, load {machine['load'][0]:.1f} at the start"
    )
    lines = [f"Median (lowest to highest) of {runs} runs by the wall clock; {machine_text}; {machine['at']}.", ""]
    lines += [
        *_format_rows(results, local_cases),
        "",
        "By a second of CPU time instead (medians):",
        "",
        *_format_cpu_table(results),
    ]
    if any(case in result["cases"] for case in remote_cases for result in results):
        lines += ["", "Between processes, by the wall clock:", "", *_format_rows(results, remote_cases)]
    for result in results:
        million = result["cases"].get("million")
        if million:
            lines += ["", f"A million idle actors in one process ({result['name']}): {million['median']:.2f} KiB each."]
    failed = [result for result in results if result["failure"]]
    if failed:
        lines += ["", "Not measured, or not to the end:", ""]
        lines += [f"- {result['name']}: {result['failure']}" for result in failed]
    return "\n".join(lines) + "\n"


def _format_cpu_table(results: Sequence[Mapping[str, Any]]) -> list[str]:
    """Rates by the CPU time of the measuring process, which depends little on the machine's load."""
    columns = [
        case for case in LOCAL_CASES if any("per_cpu_second" in result["cases"].get(case, {}) for result in results)
    ]
    lines = ["| library | " + " | ".join(HEADINGS[case] for case in columns) + " |", "|---|" + "---|" * len(columns)]
    for result in results:
        rates = [result["cases"].get(case, {}).get("per_cpu_second") for case in columns]
        if any(rates):
            lines.append(
                f"| {result['name']} | " + " | ".join(_format_rate(rate) if rate else "-" for rate in rates) + " |"
            )
    return lines


def _format_rows(results: Sequence[Mapping[str, Any]], cases: Sequence[str]) -> list[str]:
    columns = [case for case in cases if any(case in result["cases"] for result in results)]
    lines = [
        "| library | version | " + " | ".join(HEADINGS[case] for case in columns) + " | |",
        "|---|---|" + "---|" * len(columns) + "---|",
    ]
    for result in results:
        if any(case in result["cases"] for case in columns):
            cells = [_format_cell(case, result["cases"].get(case)) for case in columns]
            lines.append(
                f"| {result['name']} | {result['version']} | " + " | ".join(cells) + f" | {result['remark']} |"
            )
    return lines


def _format_cell(case: str, spread: Mapping[str, float] | None) -> str:
    if spread is None:
        return "-"
    if case in MEMORY_CASES:
        return f"{spread['median']:,.1f}"
    return f"{_format_rate(spread['median'])} ({_format_rate(spread['low'])} to {_format_rate(spread['high'])})"


def _format_rate(rate: float) -> str:
    if rate >= 1_000_000:
        return f"{rate / 1_000_000:.2f} M"
    return f"{rate / 1_000:.1f} k" if rate >= 1_000 else f"{rate:.0f}"


def plot(results: Sequence[Mapping[str, Any]], path: Path) -> None:
    """Draws a panel for each case, with the rates and their ranges on a logarithmic scale."""
    import matplotlib

    matplotlib.use("Agg")
    from matplotlib import pyplot

    cases = [case for case in PLOTTED if any(case in result["cases"] for result in results)]
    if not cases:
        return
    figure, panels = pyplot.subplots(1, len(cases), figsize=(3.4 * len(cases), 4.2), squeeze=False)
    for panel, case in zip(panels[0], cases, strict=True):
        plotted = [result for result in reversed(results) if case in result["cases"]]
        spreads = [result["cases"][case] for result in plotted]
        names = [result["name"] for result in plotted]
        medians = [spread["median"] for spread in spreads]
        below = [spread["median"] - spread["low"] for spread in spreads]
        above = [spread["high"] - spread["median"] for spread in spreads]
        colours = ["#1f77b4" if name.startswith("podium") else "#b0b0b0" for name in names]
        panel.barh(names, medians, xerr=[below, above], color=colours, ecolor="#404040", capsize=2)
        panel.set_xscale("log")
        panel.set_title(HEADINGS[case])
        panel.tick_params(labelsize=7)
    figure.tight_layout()
    figure.savefig(path)
    pyplot.close(figure)
