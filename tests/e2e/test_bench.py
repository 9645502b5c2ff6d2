"""``podium bench`` with clusters of its own."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]

ROOT = Path(__file__).parents[2]


def run_bench(*arguments, folder=ROOT):
    command = [sys.executable, "-m", "orchestrator.cli.main", "bench", *map(str, arguments)]
    result = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    assert "Traceback" not in result.stderr
    return result


def test_reconcile_stops_with_the_schedulers_reason():
    result = run_bench("reconcile", "--nodes=1", "--pods=120")
    assert result.returncode == 1
    assert "no node for 10 of the pods" in result.stderr
    assert "Too many pods" in result.stderr


def test_the_churn_ends_when_its_last_pod_is_ready(tmp_path):
    options = ["--nodes=2", "--pods=2", "--scenario=churn", "--seconds=1", "--rate=5", "--kubelet-events=warnings"]
    result = run_bench("reconcile", *options, "--json", tmp_path / "report.json")
    assert "only warning Events" in result.stdout
    assert "created_to_ready_samples" in result.stdout
    (churn,) = [row for row in json.loads((tmp_path / "report.json").read_text())["rounds"] if row["phase"] == "churn"]
    assert churn["pods"] == churn["created_to_ready_seconds"]["count"] == 5


def test_a_controllers_pods_are_traced_to_the_custom_object(tmp_path):
    definition = (ROOT / "examples/controllers/databases.py").read_text().split('DEFINITION = """')[1].split('"""')[0]
    (tmp_path / "definition.yaml").write_text(definition)
    (tmp_path / "database.yaml").write_text(
        "{apiVersion: example.com/v1, kind: Database, metadata: {name: a}, spec: {}}"
    )
    (tmp_path / "settings.yaml").write_text("{nodes: 2, kubelet: {normalEvents: false}}")
    wait = {"customStatusPaths": [{"key": ".ready", "value": "3"}]}
    job = {"name": "data", "namespace": "data", "objects": [{"objectTemplate": "database.yaml", "waitOptions": wait}]}
    (tmp_path / "jobs.yaml").write_text(json.dumps({"jobs": [job]}, indent=1))
    options = ["--manifest", tmp_path / "definition.yaml", "--config", tmp_path / "settings.yaml"]
    options += ["--controller", "databases:Databases", "--idle=0", "--json", tmp_path / "report.json"]
    result = run_bench("run", tmp_path / "jobs.yaml", *options, folder=ROOT / "examples/controllers")
    assert result.returncode == 0, result.stderr
    assert "2 simulated nodes in 1 process. Kubelets record only warning Events" in result.stdout
    (report,) = json.loads((tmp_path / "report.json").read_text())["jobs"]
    assert [row["samples"] for row in report["latencies"] if (row["kind"], row["stage"]) == ("Pod", "Ready")] == [3]


def test_a_report_counts_the_processes_and_includes_the_actors_of_a_worker(tmp_path):
    # The CPU time by actor is sampled. With 200 Jobs, the Job controller gets dozens of samples.
    options = ["--nodes=2", "--place=controllers=worker,scheduler=worker", "--set=jobs.0.jobIterations=200"]
    result = run_bench("run", "examples/bench/jobs.yaml", *options, "--json", tmp_path / "report.json")
    assert "2 simulated nodes in 2 processes." in result.stdout, result.stderr
    (job,) = json.loads((tmp_path / "report.json").read_text())["jobs"]
    assert job["cpu_seconds_by_actor"].keys() >= {"ApiServer", "JobController"}


def test_the_comparison_with_kubernetes_measures_podium_alone(tmp_path):
    options = [
        "--systems=podium",
        "--workloads=jobs",
        "--scale=0.02",
        "--place=none",
        f"--json={tmp_path / 'out.json'}",
    ]
    subprocess.run([sys.executable, "-m", "bench.kubernetes", *options], cwd=ROOT, check=True)
    (sample,) = json.loads((tmp_path / "out.json").read_text())["rows"]["6 different Jobs"]["podium"]
    assert sample["processes"] == 1
    assert sample["per_second"] > 0
