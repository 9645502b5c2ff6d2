"""A report as JSON and as JUnit XML."""

import json
from collections.abc import Iterator
from xml.etree import ElementTree

from orchestrator.testing.explore.records import Verdict
from orchestrator.testing.explore.report import Report, Trial


def format_json(report: Report) -> str:
    document = {
        "error": report.problem,
        "notes": list(filter(None, (report.format_cut(), *report.baseline_notes, *report.notes))),
        "assumptions": report.assumptions,
        "seconds": round(report.seconds, 1),
        "findings": [_describe_finding(report, finding) for finding in report.findings],
        "noted": [_describe_finding(report, group) for group in report.noted],
        "varying": report.varying,
        "plans": list(map(_describe_trial, report.trials)),
    }
    return json.dumps(document, indent=2) + "\n"


def _describe_finding(report: Report, finding: list[Trial]) -> dict[str, object]:
    differences = finding[0].outcome.differences
    return {
        "summary": finding[0].headline,
        "differences": [{"object": entry.subject, "field": entry.field, "text": entry.text} for entry in differences],
        "plans": [trial.plan.id for trial in finding],
        "repeat": report.format_command(finding[0].plan),
    }


def _describe_trial(trial: Trial) -> dict[str, object]:
    return {
        "id": trial.plan.id,
        "description": trial.plan.description,
        "verdict": trial.verdict,
        "reason": trial.headline,
        "cpuSeconds": round(trial.cpu_seconds, 2),
    }


def format_junit(report: Report) -> str:
    """A plan that has neither passed nor failed is a skipped test."""
    suite = ElementTree.Element("testsuite", name="podium explore", time=f"{report.seconds:.1f}")
    for name, tag, message, text in _list_test_cases(report):
        case = ElementTree.SubElement(suite, "testcase", classname="explore", name=_escape_controls(name))
        if tag:
            ElementTree.SubElement(case, tag, message=_escape_controls(message)).text = _escape_controls(text)
    for name, tag in (("tests", "."), ("failures", "failure"), ("errors", "error"), ("skipped", "skipped")):
        suite.set(name, str(len(suite.findall(f"testcase/{tag}"))))
    return ElementTree.tostring(suite, encoding="unicode") + "\n"


def _list_test_cases(report: Report) -> Iterator[tuple[str, str, str, str]]:
    if report.problem:
        yield "search", "error", report.problem.splitlines()[0], report.problem
    for trial in report.trials:
        name = f"{trial.plan.id}: {trial.plan.description}"
        if trial.verdict is Verdict.FAILED:
            yield name, "failure", trial.headline, report.format_finding([trial])
        else:
            yield name, "" if trial.verdict is Verdict.PASSED else "skipped", trial.verdict, trial.headline


def _escape_controls(text: str) -> str:
    """XML cannot contain most control characters, such as those of coloured output."""
    return "".join(char if char.isprintable() or char in "\n\t" else repr(char)[1:-1] for char in text)
