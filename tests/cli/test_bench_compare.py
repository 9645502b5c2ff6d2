"""``podium bench compare`` with given reports: its metrics and its exit status."""

import json
from pathlib import Path

import msgspec
import pytest

from orchestrator.bench.burner.report import format_text, render_html
from orchestrator.bench.burner.results import OperatorLog, OperatorRequests, RunReport
from orchestrator.cli.bench import compare
from orchestrator.cli.main import main

RELEASED_REPORT = Path(__file__).with_name("bench_report_0.6.0.json").read_bytes()
"""Written by ``podium bench run --json`` of Podium 0.6.0."""
HOSTILE_KIND = "<i>\x1b[2J"


def load_released_report():
    return msgspec.json.decode(RELEASED_REPORT, type=RunReport)


def build_report(seconds=1.0, gets=10, patches=10, conflicts=0, unchanged=0):
    report = load_released_report()
    (job,) = report.jobs
    job.seconds, job.objects, job.reconciled_objects, job.reconciled_per_second = seconds, 10, 10, 10 / seconds
    job.operator_requests = [
        OperatorRequests("controllers", "get", "", "things", "", HOSTILE_KIND, gets, 0, 0),
        OperatorRequests("controllers", "patch", "", "pods", "status", "Pod", patches, conflicts, unchanged),
    ]
    return report


@pytest.fixture
def run_comparison(monkeypatch, tmp_path):
    def run(first, second, *options):
        monkeypatch.setattr(compare, "execute_run", lambda options, run: {"a": first, "b": second}[options.file.name])
        return main(["bench", "compare", "a", "b", "--operator=true", "--json=out.json", "--html=out.html", *options])

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(compare, "BenchmarkRun", lambda options: None)
    monkeypatch.setattr(compare, "prepare_run", lambda options: None)
    return run


@pytest.mark.parametrize(
    ("metric", "change", "claim"),
    [
        ("seconds", {"seconds": 2.0}, "B takes 2.000 times the time of A"),
        ("rate", {"seconds": 2.0}, "B has 0.500 times the rate of A"),
        ("requests", {"gets": 30}, "+2.000 requests for each object"),
        ("writes", {"gets": 30, "patches": 20}, "+1.000 writes for each object"),
        ("conflicts", {"conflicts": 1}, "+0.100 conflicts for each object"),
        ("unchanged", {"unchanged": 5}, "+0.500 writes that changed nothing for each object"),
    ],
)
def test_only_a_worse_b_fails_and_only_with_the_option(run_comparison, capsys, metric, change, claim):
    good, bad, option = build_report(), build_report(**change), f"--metric={metric}"
    assert run_comparison(good, bad, option) == 0
    assert claim in capsys.readouterr().out
    for first, second, is_worse in ((good, bad, True), (bad, good, False), (good, good, False)):
        assert run_comparison(first, second, option, "--fail-if-worse") == int(is_worse)
        document = json.loads(Path("out.json").read_text())
        assert (document["worse"], document["different"], document["pairs"]) == (is_worse, first is not second, 10)


def test_counts_are_listed_by_verb_and_kind_as_text(run_comparison, capsys):
    assert run_comparison(build_report(), build_report(patches=25), "--metric=requests") == 0
    lines = [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()]
    assert lines[-3:-1] == ["get <i>^[[2J 1.000 1.000", "patch Pod/status 1.000 2.500"]
    assert json.loads(Path("out.json").read_text())["counts"]["patch Pod/status"] == [1.0, 2.5]
    for page in (Path("out.html").read_text(), render_html(build_report())):
        assert "get &lt;i&gt;" in page
    assert "\x1b" not in format_text(build_report())


def test_a_failed_run_shows_the_end_of_the_log(run_comparison, capsys):
    failed = build_report()
    failed.errors, failed.operator_logs = ["too late"], [OperatorLog("controllers", "kept.log", ["KeyError: 'x'"])]
    assert run_comparison(build_report(), failed) == 1
    assert "kept.log. It ends with:\n  KeyError: 'x'\n" in capsys.readouterr().err


def test_a_released_report_has_the_released_metrics_and_no_others(run_comparison, capsys):
    report = load_released_report()
    assert "2 create requests" in format_text(report)
    for metric in ("seconds", "cpu"):
        assert run_comparison(report, report, f"--metric={metric}", "--fail-if-worse") == 0
        assert json.loads(Path("out.json").read_text())["ratio"] == 1
    for metric, message in (("rate", "set waitOptions"), ("writes", "were not counted")):
        assert run_comparison(report, report, f"--metric={metric}") == 1
        assert message in capsys.readouterr().err


def test_counts_for_each_object_are_refused_without_objects(run_comparison, capsys):
    report = build_report()
    report.jobs[0].objects = 0
    assert run_comparison(report, report, "--metric=writes") == 1
    assert "written no objects" in capsys.readouterr().err
