"""Writes the files of a report, among them one self-contained HTML page."""

from collections.abc import Iterator
from difflib import SequenceMatcher
from html import escape
from itertools import zip_longest
from pathlib import Path

from orchestrator.private_files import open_private_file
from orchestrator.testing.explore.formats import format_json, format_junit
from orchestrator.testing.explore.plans import NO_FAULT
from orchestrator.testing.explore.records import RunResult
from orchestrator.testing.explore.report import Report, Trial

STYLE = """
:root { color-scheme: light dark; font: 15px/1.4 system-ui, sans-serif }
body { max-width: 80rem; margin: 2rem auto; padding: 0 1rem }
pre, td { font: 13px/1.4 ui-monospace, monospace; white-space: pre-wrap; overflow-wrap: anywhere }
table { width: 100%; border-collapse: collapse; table-layout: fixed }
th, td { text-align: left; vertical-align: top; padding: 2px 8px; border-bottom: 1px solid #8884 }
.differs { background: #fa03 } .fault { background: #f004; font-weight: bold }
"""
EFFECT_TEXTS = {
    "withhold": "then the crash",
    "lose": "response lost",
    "reject": "rejected",
    "delay": "response delayed",
}


def write_files(report: Report, folder: Path) -> None:
    """Write the report, and the operator's output and writes without faults and in each plan that has not passed."""
    files = {
        "report.json": format_json(report),
        "junit.xml": format_junit(report),
        "report.html": format_page(report),
    }
    for plan, run in [(NO_FAULT, report.baseline), *((trial.plan, trial.run) for trial in report.trials)]:
        if run is not None:
            refusals = [refusal.describe() for refusal in sorted(run.refusals)]
            files[f"{plan.id}.log"] = "\n".join([plan.description, "", *_list_writes(run), *refusals, "", run.output])
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        opener = open_private_file if name.endswith(".log") else None  # An operator may print secrets.
        with open(folder / name, "w", encoding="utf-8", errors="backslashreplace", opener=opener) as file:
            file.write(text)


def format_page(report: Report) -> str:
    overview = "\n".join(filter(None, (report.format_cut(), report.format_summary(), report.problem, *report.notes)))
    baseline = "\n".join([*report.assumptions, report.format_start(), *report.baseline_notes])
    plans = "".join(
        f"<tr><td>{trial.plan.id}<td>{escape(trial.plan.description)}<td>{trial.verdict} {escape(trial.headline)}"
        for trial in report.trials
    )
    varying = escape("\n".join(report.varying))
    return f"""<!doctype html>
<html lang="en"><meta charset="utf-8"><title>podium explore</title><style>{STYLE}</style>
<h1>podium explore</h1><pre>{escape(overview)}</pre>
{"".join(_format_finding(report, finding) for finding in report.findings + report.noted)}
<h2>Search</h2><pre>{escape(baseline)}</pre>
<details><summary>All plans</summary><table>{plans}</table></details>
<details><summary>Values that vary without a fault, and are ignored</summary><pre>{varying}</pre></details>
</html>
"""


def _format_finding(report: Report, finding: list[Trial]) -> str:
    run = finding[0].run
    assert run is not None
    good = _list_writes(report.good_runs[0], len(run.steps)) if report.good_runs else []
    return f"""<h2>{escape(finding[0].headline)}</h2><pre>{escape(report.format_finding(finding))}</pre>
<table><tr><th>Writes of a good run<th>Writes of the failing run{"".join(_align_rows(good, _list_writes(run)))}</table>
<details><summary>The operator's output</summary><pre>{escape(run.output)}</pre></details>
"""


def _list_writes(run: RunResult, steps: int | None = None) -> list[str]:
    return [
        f"step {write.step}: {write.describe()}" + (f"\n← {EFFECT_TEXTS[write.effect]}" if write.effect else "")
        for write in run.writes
        if steps is None or write.step < steps
    ]


def _align_rows(good: list[str], failing: list[str]) -> Iterator[str]:
    matcher = SequenceMatcher(None, good, [line.partition("\n")[0] for line in failing], autojunk=False)
    for tag, good_start, good_end, start, end in matcher.get_opcodes():
        for left, right in zip_longest(good[good_start:good_end], failing[start:end], fillvalue=""):
            style = "fault" if "\n" in right else "same" if tag == "equal" else "differs"
            yield f'<tr class="{style}"><td>{escape(left)}<td>{escape(right)}'
