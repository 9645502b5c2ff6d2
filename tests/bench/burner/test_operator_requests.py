"""The report has the exact counts of the writes and conflicts that were planted in an operator."""

import asyncio
import json
import subprocess
import sys
from pathlib import Path

import msgspec
import pytest
import yaml

from orchestrator.bench.burner.operator_requests import describe_refusals, subtract_counts, wait_for_last_request
from orchestrator.bench.burner.report import format_text, render_html
from orchestrator.bench.burner.results import OperatorRequests, RunReport
from tests.e2e.binaries import needs_program

ROOT = Path(__file__).parents[3]
EXAMPLE, PLANTED = ROOT / "examples/bench/kopf", Path(__file__).with_name("planted")
OBJECTS = 7


@pytest.fixture
def run_operator(tmp_path, monkeypatch):
    """Runs the example's job. Returns the requests, conflicts and unchanged writes by verb and kind."""
    definition = yaml.safe_load((EXAMPLE / "definition.yaml").read_text())
    definition["spec"]["versions"][0]["subresources"] = {"status": {}}
    (tmp_path / "definition.yaml").write_text(json.dumps(definition))
    monkeypatch.setenv("TMPDIR", str(tmp_path))

    def run(*options):
        command = [sys.executable, "-m", "orchestrator.cli.main", "bench", "run", EXAMPLE / "jobs.yaml", "--nodes=1"]
        command.append("--idle=0")
        command += [f"--manifest={tmp_path}/definition.yaml", f"--set=jobs.0.jobIterations={OBJECTS}", *options]
        subprocess.run([*command, f"--json={tmp_path}/report.json"], cwd=PLANTED, check=True)
        report = msgspec.json.decode((tmp_path / "report.json").read_bytes(), type=RunReport)
        (job,) = report.jobs
        assert (job.objects, job.reconciled_objects) == (OBJECTS, OBJECTS)
        assert job.reconciled_per_second == pytest.approx(OBJECTS / job.seconds, abs=0.01)
        lines, page = [line.split() for line in format_text(report).splitlines()], render_html(report)
        for row in job.operator_requests:
            cells = [str(row.requests), f"{row.requests / OBJECTS:.2f}", str(row.conflicts), str(row.unchanged)]
            assert [*row.title.split(), *cells] in lines
            assert "</td><td>".join([row.title, *cells]) in page
        return {
            row.title: (row.requests, row.conflicts, row.unchanged) for row in job.operator_requests if row.is_write
        }

    return run


@pytest.mark.slow
@pytest.mark.parametrize("place", ["none", "http-server=worker"])
def test_the_planted_requests_of_a_controller_are_counted(run_operator, place):
    counts = run_operator("--controller=with_controller:Greetings", f"--place={place}")
    assert counts["apply ConfigMap"] == (2 * OBJECTS, OBJECTS, 0), "the apply that changes nothing is not sent"
    assert "create Greeting" not in counts


@pytest.mark.slow
def test_the_planted_requests_of_kopf_are_counted(run_operator):
    counts = run_operator(f"--operator={sys.executable} -m kopf run -A --standalone with_kopf.py")
    assert counts["create ConfigMap"] == (OBJECTS, 0, 0)
    assert counts["update ConfigMap"] == (3 * OBJECTS, OBJECTS, OBJECTS), "a dry run is no write without a change"
    assert counts["patch Greeting/status"] == (OBJECTS, 0, 0)


@pytest.mark.nightly
@pytest.mark.slow
@needs_program("go")
def test_the_planted_requests_of_a_go_operator_are_counted(run_operator, tmp_path):
    command = ["go", "build", "-o", tmp_path / "operator", PLANTED / "with_go.go"]
    subprocess.run(command, cwd=ROOT / "tests/clients/go", check=True)
    assert run_operator(f"--operator={tmp_path}/operator") == {
        "create ConfigMap": (OBJECTS, 0, 0),
        "update ConfigMap": (2 * OBJECTS, OBJECTS, OBJECTS),
        "patch Greeting/status": (OBJECTS, 0, 0),
    }


def build_row(requests, conflicts=0, *, group="", client="first"):
    return OperatorRequests(client, "update", group, "things", "", "Thing", requests, conflicts, 0)


def test_a_job_has_only_the_requests_since_its_start():
    before = [build_row(5, 2), build_row(1, client="idle")]
    after = [build_row(9, 3), build_row(1, client="idle"), build_row(2, client="second")]
    assert subtract_counts(after, before) == [build_row(4, 1), build_row(2, client="second")]


@pytest.mark.parametrize(("group", "comes_to_rest"), [("coordination.k8s.io", True), ("example.com", False)])
async def test_an_operator_is_at_rest_if_it_only_renews_leases(group, comes_to_rest):
    counts = iter(range(1000))

    async def read_counts():
        return [build_row(next(counts), group=group)]

    assert await wait_for_last_request(read_counts) is comes_to_rest


async def test_the_wait_for_a_busy_operator_does_not_use_up_the_timeout_of_the_run():
    counts = iter(range(1000))

    async def read_counts():
        return [build_row(next(counts))]

    async with asyncio.timeout(2) as timeout:
        assert not await wait_for_last_request(read_counts, timeout)
        assert timeout.when() - asyncio.get_running_loop().time() == pytest.approx(2)


def test_only_the_forbidden_requests_are_named_as_refusals():
    allowed = OperatorRequests("shop", "list", "", "pods", "", "Pod", 3, 0, 0)
    forbidden = OperatorRequests("shop", "apply", "apps", "deployments", "status", "Deployment", 1, 0, 0, forbidden=1)
    assert describe_refusals([allowed, forbidden]) == "shop may not patch deployments.apps/status"
