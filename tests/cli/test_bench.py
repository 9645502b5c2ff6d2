"""``podium bench`` refuses what it cannot honour, and prints only what it has measured."""

import pytest

from orchestrator.cli.bench.reconcile import format_report
from orchestrator.cli.main import main


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("reconcile --deployments 0", "--deployments: expected a whole number"),
        ("reconcile --pods 0", "--pods: expected a whole number"),
        ("reconcile --scenario churn --rate nan", "--rate: expected a number above 0"),
        ("reconcile --rate 5", "--rate needs --scenario churn or standing"),
        ("reconcile --cell rolling --deployments 7", "multiple of --deployments"),
        ("reconcile --nodes 3 --scenario failure", "stops 0 of 3 nodes"),
        ("reconcile --scenario failure --share 1", "stops 100 of 100 nodes"),
        ("reconcile --scenario failure --rounds 2", "only one round"),
        ("reconcile --place nothing=worker", "nothing"),
        ("reconcile --html report.html", "--html is not an option of `podium bench reconcile`"),
        ("reconcile --json .", "cannot write the file ."),
        ("run", "takes one job file"),
        ("run absent.yaml", "cannot read absent.yaml"),
        ("run jobs.yaml --pods 5", "--pods is not an option of `podium bench run`"),
        ("run jobs.yaml --kubeconfig config --nodes 5", "--nodes cannot be used with --kubeconfig"),
        ("run jobs.yaml --context other", "--context needs --kubeconfig"),
        ("run jobs.yaml --idle 3", "--idle needs --operator or --controller"),
        ("compare a.yaml b.yaml --pairs 3", "--pairs must be between 8 and"),
        ("compare a.yaml b.yaml --metric cpu --kubeconfig config", "needs --operator or --controller"),
        ("compare a.yaml b.yaml --metric writes", "needs --operator or --controller"),
        ("compare a.yaml b.yaml --metric writes --operator true --kubeconfig config", "does not tell whose requests"),
        ("run jobs.yaml --fail-if-worse", "--fail-if-worse is not an option of `podium bench run`"),
    ],
)
def test_an_option_that_cannot_be_honoured_is_refused(arguments, message, capsys, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    try:
        code = main(["bench", *arguments.split()])
    except SystemExit as stop:
        code = stop.code
    assert code
    assert message in capsys.readouterr().err


def test_the_report_begins_with_the_rates_and_sums_the_costs_below_one_percent():
    costs = {"dns": 0.5, "store": 98.0, "proxy": 0.4, "kubelet": 1.1, "main thread, all": 100.0}
    rounds = [
        {"phase": phase, "pods_per_second": rate, "faults": [], "cpu_microseconds_per_pod_by_hop": costs, "seconds": 1}
        for phase, rate in (("ready", 1200), ("deleted", 30), ("ready", 1500))
    ]
    cell = {"pods": 5, "nodes": 2, "deployments": 1, "normal_events": True}
    report = format_report({"cell": cell, "processes": 2, "rounds": rounds})
    lines = [" ".join(line.split()) for line in report.splitlines()]
    assert lines[0] == "5 pods on 2 nodes, 1 Deployments, 2 processes"
    assert lines[1:3] == ["ready: 1,200.0, 1,500.0 pods per second", "deleted: 30.0 pods per second"]
    assert lines[-3:] == ["store 98.0", "kubelet 1.1", "2 below 1% 0.9"]
