"""The report names the waste that was planted in an operator, what the operator costs, and what it may not do."""

import json
import subprocess
import sys
from pathlib import Path

import msgspec
import pytest

from orchestrator.bench.burner.report import format_text, render_html
from orchestrator.bench.burner.results import RunReport

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[3]
EXAMPLE, OPERATOR = ROOT / "examples/bench/kopf", Path(__file__).with_name("planted") / "wasteful.py"
OBJECTS = 8
READY = {"customStatusPaths": [{"key": ".conditions[0].status", "value": "True"}]}
ACCOUNT = """
{apiVersion: v1, kind: ServiceAccount, metadata: {name: greeter}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: greeter}
rules:
  - {apiGroups: [example.com], resources: [greetings], verbs: [watch, VERB]}
  - {apiGroups: [""], resources: [configmaps], verbs: [watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: greeter}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: greeter}
subjects: [{kind: ServiceAccount, name: greeter, namespace: default}]
"""


@pytest.fixture
def run_operator(tmp_path, monkeypatch):
    """Runs a job that creates Greetings, and Secrets that have nothing to do with them."""
    (tmp_path / "secret.yaml").write_text('{apiVersion: v1, kind: Secret, metadata: {name: "s-{{.Iteration}}"}}')
    objects = [{"objectTemplate": "secret.yaml"}, {"objectTemplate": f"{EXAMPLE}/greeting.yaml", "waitOptions": READY}]
    job = {"name": "a", "namespace": "a", "namespacedIterations": False, "qps": 1000, "burst": 1000, "objects": objects}
    (tmp_path / "jobs.yaml").write_text(json.dumps({"jobs": [job | {"jobIterations": OBJECTS}]}, indent=1))
    monkeypatch.setenv("TMPDIR", str(tmp_path))

    def run(waste, *options):
        command = [sys.executable, "-m", "orchestrator.cli.main", "bench", "run", tmp_path / "jobs.yaml", "--nodes=1"]
        command += [f"--manifest={EXAMPLE}/definition.yaml", f"--operator={sys.executable} {OPERATOR} {waste}"]
        subprocess.run([*command, "--idle=0", *options, f"--json={tmp_path}/report.json"], cwd=ROOT)
        return msgspec.json.decode((tmp_path / "report.json").read_bytes(), type=RunReport)

    return run


@pytest.mark.parametrize(
    ("cause", "request_title"),
    [
        ("unchanged", "update ConfigMap"),
        ("conflicts", "create ConfigMap"),
        ("cacheable", "get Greeting"),
        ("unselected-list", "list ConfigMap"),
        ("unselected-watch", "watch Secret"),
    ],
)
def test_the_report_ends_with_the_planted_waste(run_operator, cause, request_title):
    report = run_operator(cause)
    assert (report.waste.cause, report.waste.request, report.waste.count) == (cause, request_title, OBJECTS)
    assert format_text(report).endswith(f".\n{report.waste.fix}")
    assert f"The largest waste is {request_title} of operator 1" in render_html(report)


def test_polling_is_found_while_nothing_changes(run_operator):
    report = run_operator("polling", "--idle=5s")
    assert (report.waste.cause, report.waste.request) == ("polling", "get Namespace")


def test_a_clean_operator_has_costs_but_no_waste(run_operator):
    report = run_operator("none", "--idle=0.1")
    assert format_text(report).endswith("No waste was found in the operator's requests.")
    assert 10 << 20 < sum(report.operator_peak_bytes.values()) < 1 << 30
    watch_bytes = {row.kind: row.watch_bytes for row in report.operator_watches}
    assert watch_bytes["Greeting"] > 2 * OBJECTS * 300  # Each object is added, and gets its status.
    assert report.operator_idle.requests == []
    restart = {row.title: row.requests for row in report.operator_restart.requests}
    assert restart == {"watch Greeting": 1, "watch ConfigMap": 1}
    assert sum(report.operator_restart.cpu_seconds.values()) > 0


def test_the_cpu_time_includes_the_work_after_the_last_object_is_ready(run_operator):
    (job,) = run_operator("late", "--set=jobs.0.jobIterations=1", "--set=jobs.0.jobPause=3s").jobs
    assert sum(seconds for name, seconds in job.cpu_seconds_by_process.items() if "operator" in name) > 0.1


@pytest.mark.parametrize("verb", ["patch", "get"])
def test_an_operator_has_only_the_permissions_of_its_account(run_operator, tmp_path, verb):
    (tmp_path / "account.yaml").write_text(ACCOUNT.replace("VERB", verb))
    options = ["--stall-timeout=1s"] if verb == "get" else ["--stall-timeout=5m"]
    report = run_operator("none", f"--manifest={tmp_path}/account.yaml", "--service-account=greeter", *options)
    assert report.has_passed == (verb == "patch")
    assert "may not create configmaps" in (report.notes if report.has_passed else report.errors)[-1]
    assert ("may not patch greetings.example.com" in str(report.errors)) == (verb == "get")


def test_a_missing_account_is_named(run_operator):
    (error,) = run_operator("none", "--service-account=shop/greeter").errors
    assert error == "there is no ServiceAccount greeter in the namespace shop; apply it first with --manifest"
