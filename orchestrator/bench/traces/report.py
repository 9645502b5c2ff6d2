"""Presents the playbacks of a trace as a table, as JSON and as a page with charts. Pure."""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from html import escape

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.bench.charts import Point, render_line_chart, render_page, render_table
from orchestrator.bench.traces.records import Playback
from orchestrator.bench.traces.sizing import Sizing, WaitGoal
from orchestrator.bench.traces.summary import (
    Steps,
    Summary,
    count_nodes_in_use,
    count_waiting_pods,
    select_percentile,
    summarize_playback,
)

MAX_LISTED_REJECTIONS = 10
RESOURCE_TITLES = {"cpu": "CPU", "memory": "memory", "gpu": "GPU"}
TIME_UNITS = {"days": 86400, "hours": 3600, "minutes": 60, "seconds": 1}


@dataclass(frozen=True, slots=True)
class TraceReport:
    """The playback for each scheduler. After a search, ``sizings`` has each scheduler's result for ``goal``."""

    title: str
    playbacks: Mapping[str, Playback]
    goal: WaitGoal | None = None
    sizings: Mapping[str, Sizing] = field(default_factory=dict)
    notes: Sequence[str] = ()
    """What was left out of the trace or changed."""

    def build_table(self) -> list[list[str]]:
        """A row for each figure, with a column for each scheduler."""
        columns = [_format_figures(summarize_playback(playback)) for playback in self.playbacks.values()]
        titles = max(columns, key=len)
        return [["scheduler", *self.playbacks], *([t, *(column.get(t, "-") for column in columns)] for t in titles)]

    def describe_sizings(self) -> list[str]:
        goal = self.goal
        return [f"{name}: {_describe_sizing(sizing, goal)}" for name, sizing in self.sizings.items() if goal]

    def describe_backlogs(self) -> list[str]:
        return [
            f"{name}: the nodes are overloaded, so from {format_seconds(playback.backlog_since)} on, waiting pods were "
            "tried oldest first and without backoff; --whole-cluster may place them differently"
            for name, playback in self.playbacks.items()
            if playback.backlog_since is not None
        ]

    def describe_rejections(self) -> list[str]:
        """A line for each row of the trace whose pods could not run, with the reason."""
        schedulers: dict[str, list[str]] = {}
        for scheduler, playback in self.playbacks.items():
            for (pod, reason), count in Counter(playback.rejected).items():
                subject = f"row {pod.row}" + (f" ({pod.name})" if pod.name else "")
                pods = f"{count} pods" if count > 1 else "the pod"
                schedulers.setdefault(f"{subject}: {pods} cannot run: {reason}", []).append(scheduler)
        lines = [
            line if len(names) == len(self.playbacks) else f"{', '.join(names)}: {line}"
            for line, names in schedulers.items()
        ]
        omitted = len(lines) - MAX_LISTED_REJECTIONS
        return lines[:MAX_LISTED_REJECTIONS] + ([f"and {omitted} more; -o json lists all rows"] if omitted > 0 else [])

    def build_document(self) -> Object:
        document: Object = {"schedulers": [self._describe_scheduler(name) for name in self.playbacks]}
        return document | ({"notes": notes} if (notes := [*self.notes, *self.describe_backlogs()]) else {})

    def _describe_scheduler(self, name: str) -> Object:
        playback = self.playbacks[name]
        document: Object = {"name": name, **msgspec.to_builtins(summarize_playback(playback))}
        document["rejected"] = [{"row": pod.row, "name": pod.name, "reason": why} for pod, why in playback.rejected]
        if sizing := self.sizings.get(name):
            document["neededNodes"] = sizing.count
            document["tried"] = [msgspec.to_builtins(summarize_playback(tried)) for tried in sizing.playbacks.values()]
        return document

    def render_html(self) -> str:
        sections = [
            f"<p>{escape(line)}</p>" for line in (*self.describe_sizings(), *self.notes, *self.describe_backlogs())
        ]
        sections += [f'<p class="error">{escape(line)}</p>' for line in self.describe_rejections()]
        sections += [
            render_table(self.build_table()),
            self._render_timeline("Nodes in use", "nodes", count_nodes_in_use),
            self._render_timeline("Waiting pods", "pods", count_waiting_pods),
            self._render_waits(),
        ]
        return render_page(self.title, sections)

    def _render_timeline(self, title: str, y_label: str, count: Callable[[Playback], Steps]) -> str:
        end = max((run.end for playback in self.playbacks.values() for run in playback.runs), default=0.0)
        unit, unit_seconds = _choose_time_unit(end)
        series = {name: _draw_steps(count(playback), end, unit_seconds) for name, playback in self.playbacks.items()}
        return render_line_chart(title, series, x_label=f"{unit} since the first arrival", y_label=y_label)

    def _render_waits(self) -> str:
        waits = {name: sorted(run.wait for run in playback.runs) for name, playback in self.playbacks.items()}
        unit, unit_seconds = _choose_time_unit(max(max(values, default=0.0) for values in waits.values()))
        series = {
            name: [(step / 2, select_percentile(values, step / 2) / unit_seconds) for step in range(201)]
            for name, values in waits.items()
            if values
        }
        return render_line_chart("Waiting time", series, x_label="percentile of the pods", y_label=unit)


def format_seconds(seconds: float) -> str:
    """A duration such as ``2.5s``, ``4m05s`` or ``26h03m00s``."""
    if round(seconds, 1) < 60:
        return f"{round(seconds, 1):g}s"
    minutes, rest = divmod(round(seconds), 60)
    return f"{minutes}m{rest:02}s" if minutes < 60 else f"{minutes // 60}h{minutes % 60:02}m{rest:02}s"


def _format_figures(summary: Summary) -> dict[str, str]:
    costs = {"cost, all nodes": summary.cost_of_all_nodes, "cost, nodes in use": summary.cost_of_nodes_in_use}
    return {
        "nodes": f"{summary.nodes:,}",
        "pods that ran": f"{summary.pods_run:,} of {summary.pods_run + summary.pods_rejected:,}",
        **{f"wait, {name}": format_seconds(seconds) for name, seconds in summary.wait_seconds.items()},
        "makespan": format_seconds(summary.makespan_seconds),
        **{f"packing, {RESOURCE_TITLES[name]}": f"{share:.1%}" for name, share in summary.packing.items()},
        "most nodes in use": f"{summary.peak_nodes_in_use:,}",
        "node hours in use": f"{summary.node_hours_in_use:,.2f}",
        **{title: f"{cost:,.2f}" for title, cost in costs.items() if cost is not None},
    }


def _describe_sizing(sizing: Sizing, goal: WaitGoal) -> str:
    pods = "every pod starts" if goal.percentile == 100 else f"{goal.percentile:g}% of the pods start"
    outcome = f"{pods} within {format_seconds(goal.seconds)}"
    if sizing.count is None:
        return f"there is no number of nodes with which {outcome}; the largest tried was {max(sizing.playbacks)}"
    sentence = f"{outcome} with {sizing.count} node{'' if sizing.count == 1 else 's'}"
    if len(sizing.final_playback.nodes) > sizing.count:
        sentence += " beside the other pools"
    smaller = sizing.playbacks.get(sizing.count - 1)
    if smaller is None:
        return sentence
    if len(smaller.runs) < len(sizing.final_playback.runs):
        return f"{sentence}; with {sizing.count - 1}, some pods cannot run"
    return f"{sentence}; with {sizing.count - 1}, the wait is {format_seconds(goal.measure_wait(smaller))}"


def _choose_time_unit(longest_seconds: float) -> tuple[str, int]:
    return next((unit for unit in TIME_UNITS.items() if longest_seconds >= 3 * unit[1]), ("seconds", 1))


def _draw_steps(steps: Steps, end: float, unit_seconds: int) -> list[Point]:
    """The corners of a line that keeps each count until the next change."""
    next_times = [*(time for time, _ in steps[1:]), end]
    return [
        (corner / unit_seconds, count)
        for (time, count), next_time in zip(steps, next_times, strict=True)
        for corner in (time, next_time)
    ]
