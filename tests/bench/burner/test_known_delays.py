"""The figures of each type of job against an operator with known delays.

No assertion depends on the machine's speed. The delays are the lower bounds. The upper bounds come from the operator's
own clock: a job lies between the operator's last action for the job before and its first sight of the job after.
"""

import asyncio
import json
import sys
import time
from dataclasses import replace

import pytest

from orchestrator import Cluster
from orchestrator.bench.burner import operator_start
from orchestrator.bench.burner.job import LoadOptions
from orchestrator.bench.burner.job_file import StatusPath
from orchestrator.bench.burner.readiness import RULES, compile_status_rule, is_ready_for_generation
from orchestrator.bench.burner.report import format_text
from orchestrator.bench.burner.run import BenchmarkRun, RunOptions

READY = {"key": '.conditions[] | select(.type == "Ready") | .status', "value": "True"}
WAIT = {"waitOptions": {"customStatusPaths": [READY]}}
SELECTION = {"kind": "Site", "apiVersion": "example.com/v1", "labelSelector": {"app": "site"}}
FAST = {"qps": 1000, "burst": 1000}
SITES = 3
FILES = {
    "site.yaml": """
apiVersion: example.com/v1
kind: Site
metadata: {name: "{{.job}}-{{.Iteration}}", labels: {app: "{{.app}}"}, finalizers: [example.com/cleanup]}
spec: {job: {{.job}}, seconds: {{.seconds}}, cleanupSeconds: 0.5, omitsGeneration: {{.omits}} }
""",
    "patch.json": '{"spec": {"job": "{{.job}}", "seconds": {{.seconds}}, "round": {{.Iteration}} } }',
    "definition.yaml": """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: sites.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: sites, kind: Site}
  versions:
    - {name: v1, served: true, storage: true, subresources: {status: {}},
       schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
""",
}


@pytest.fixture
async def cluster():
    async with Cluster(nodes=1, serve=True) as started:
        yield started


@pytest.fixture
def run_jobs(cluster, tmp_path):
    async def run(*jobs, start_seconds=0.0, **options):
        for name, text in {**FILES, "jobs.yaml": json.dumps({"jobs": jobs}, indent=1)}.items():
            (tmp_path / name).write_text(text)
        operator = [sys.executable, "-m", "tests.bench.burner.delay_operator", str(start_seconds), f"{tmp_path}/log"]
        defaults = RunOptions(
            tmp_path / "jobs.yaml",
            tmp_path / "kubeconfig",
            manifests=[tmp_path / "definition.yaml"],
            operators=[operator],
        )
        report = await BenchmarkRun(replace(defaults, **options)).execute()
        assert report.errors == []
        return report

    (tmp_path / "kubeconfig").write_text(cluster.kubeconfig())
    return run


def build_creation(name, seconds, *, app="site", omits=False, **fields):
    variables = {"job": name, "seconds": seconds, "app": app, "omits": omits}
    objects = [{"objectTemplate": "site.yaml", "inputVars": variables, **WAIT}]
    job = {"name": name, "namespace": name, "namespacedIterations": False, "jobIterations": SITES, "objects": objects}
    return job | {"preLoadImages": False} | FAST | fields


def build_patch(name, seconds, **fields):
    change = {"objectTemplate": "patch.json", "patchType": "application/merge-patch+json", **SELECTION, **WAIT}
    change["inputVars"] = {"job": name, "seconds": seconds}
    return {"name": name, "jobType": "patch", "jobIterations": 1, "objects": [change], **FAST, **fields}


@pytest.mark.real_loop
@pytest.mark.slow
async def test_each_type_of_job_reports_the_delays_of_the_operator_but_not_its_start(run_jobs, tmp_path):
    churn = {"cycles": 1, "percent": 100, "mode": "objects"}
    report = await run_jobs(
        build_creation("create", 0.3),
        build_patch("patch", 0.7),
        build_patch("twice", 0.4, executionMode="sequential", jobIterations=2),
        {"name": "read", "jobType": "read", "jobIterations": 2, "objects": [SELECTION], "qps": 10, "burst": 1},
        {"name": "delete", "jobType": "delete", "objects": [SELECTION], **FAST},
        build_creation("apply", 0.6, app="other", jobType="apply"),
        build_creation("churn", 0.2, app="other", churnConfig=churn),
        start_seconds=2.0,
    )
    log = [*map(json.loads, (tmp_path / "log").read_text().splitlines()), ["end", *[time.perf_counter()] * 2]]
    expected = {  # the requests, the latency of each, and the duration
        "create": (SITES, 0.3, 0.3),
        "patch": (SITES, 0.7, 0.7),
        "twice": (2 * SITES, 0.4, 0.8),
        "read": (2 * SITES, None, 0.49),
        "delete": (SITES, 0.5, 0.5),
        "apply": (SITES, 0.6, 0.6),
        "churn": (2 * SITES, 0.2, 0.9),
    }
    order = ["start", *expected, "end"]
    assert [job.name for job in report.jobs] == list(expected)
    for job in report.jobs:
        requests, latency, seconds = expected[job.name]
        position = order.index(job.name)
        began_after = max(acted_at for name, _, acted_at in log if name in order[:position])
        ended_before = min(seen_at for name, seen_at, _ in log if name in order[position + 1 :])
        assert seconds <= job.seconds <= ended_before - began_after, job.name
        assert (job.requests, job.requests_per_second) == (requests, pytest.approx(requests / job.seconds, abs=0.01))
        assert (job.objects, job.reconciled_objects) == (requests, None if latency is None else requests), job.name
        rows = {row.stage: row for row in job.latencies}
        stages = {"read": [], "delete": ["Done"]}.get(job.name, ["Done", "Ready"])
        assert rows.keys() == {"Response", *stages}, job.name
        for row in map(rows.get, stages):
            assert (row.samples, row.unverified) == (requests, 0), job.name
            assert latency <= row.min <= row.max <= job.seconds - (seconds - latency) + 1e-5, job.name
        assert [note for note in job.notes if not note.startswith("Churn cycles")] == []


@pytest.mark.real_loop
@pytest.mark.slow
async def test_a_status_without_a_generation_is_noted_beside_the_figure_and_passes_no_threshold(run_jobs):
    thresholds = [{"conditionType": "Done", "metric": "P99", "threshold": "1h"}]
    measurements = [{"name": "conditionLatency", "kind": "Site", "thresholds": thresholds}]
    report = await run_jobs(
        build_creation("create", 0, omits=True), build_patch("patch", 600, measurements=measurements)
    )
    assert report.jobs[0].notes == []
    assert "Their status has no observedGeneration" in format_text(report)
    assert f"Site Done ({SITES} already ready)" in format_text(report)
    assert not report.has_passed
    assert [job.reconciled_objects for job in report.jobs] == [SITES, None]
    assert [job.operator_requests for job in report.jobs] == [None, None]
    assert format_text(report).count("requests are not counted") == 1


@pytest.mark.real_loop
@pytest.mark.slow
async def test_an_operator_that_watches_nothing_is_noted(run_jobs, monkeypatch):
    monkeypatch.setattr(operator_start, "WATCH_SECONDS", 0.1)
    report = await run_jobs(build_creation("create", 0, waitWhenFinished=False), operators=[["sleep", "600"]])
    assert "No operator began to watch Site within 0.1 s" in format_text(report)


async def adopt_sites(cluster, count):
    """Give each of the first sites a Deployment, one after the other."""
    await cluster.wait("crd/sites.example.com", "Established")
    for number in range(count):
        site = (await cluster.wait(f"site/create-{number}", "exists", namespace="create")).metadata
        await cluster.pause(0.4)
        owner = {"apiVersion": "example.com/v1", "kind": "Site", "name": site.name, "uid": site.uid}
        pod = {"metadata": {"labels": site.labels}, "spec": {"containers": [{"name": "web", "image": "web"}]}}
        metadata = {"name": site.name, "namespace": "create", "labels": site.labels, "ownerReferences": [owner]}
        spec = {"selector": {"matchLabels": site.labels}, "template": pod}
        await cluster.apply({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec})


@pytest.mark.real_loop
@pytest.mark.slow
@pytest.mark.parametrize("selection", [{"apiVersion": "apps/v1", "kind": "Deployment"}, {"kind": "Pod"}])
async def test_a_job_waits_until_each_of_its_objects_has_a_ready_child(cluster, run_jobs, selection):
    job = build_creation("create", 0)
    job["objects"][0]["waitOptions"] = selection
    report, _ = await asyncio.gather(run_jobs(job, operators=[]), adopt_sites(cluster, SITES))
    assert report.jobs[0].seconds >= 0.4 * SITES
    assert report.jobs[0].reconciled_objects == SITES
    assert report.jobs[0].notes == []


@pytest.mark.real_loop
@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "fields", "note"),
    [
        ({"kind": "Pod"}, {}, "3 of 3 Site objects own no Pod"),
        ({"kind": "Pod"}, {"waitWhenFinished": False}, "did not wait for its Site objects"),
        (WAIT["waitOptions"], {"waitWhenFinished": False}, "did not wait for its Site objects"),
        ({}, {}, "did not wait for its Site objects"),
    ],
)
async def test_the_report_says_which_work_a_rate_of_requests_omits(run_jobs, options, fields, note):
    job = build_creation("create", 0, **fields)
    job["objects"][0]["waitOptions"] = options
    text = format_text(await run_jobs(job, operators=[], load=LoadOptions(child_seconds=0.1)))
    assert note in text.partition("requests per second")[2]


def build_condition(type_, generation):
    return {"type": type_, "status": "True", "observedGeneration": generation}


@pytest.mark.parametrize(
    ("status", "is_ready"),
    [
        ({"conditions": [build_condition("Ready", 1)]}, False),
        ({"conditions": [build_condition("Ready", 1), build_condition("Progressing", 2)]}, False),
        ({"conditions": [build_condition("Ready", 1)], "observedGeneration": 2}, False),
        ({"conditions": [build_condition("Ready", None)], "observedGeneration": 1}, False),
        ({"conditions": [build_condition("Ready", None)], "observedGeneration": 2}, True),
        ({"conditions": [build_condition("Installed", 1), build_condition("Ready", 2)]}, True),
    ],
)
def test_a_status_counts_only_if_it_describes_the_generation_of_the_request(status, is_ready):
    """The object has generation 3, as after a write of its status without the subresource."""
    site = {"metadata": {"uid": "a", "generation": 3}, "status": status}
    assert is_ready_for_generation(site, compile_status_rule([StatusPath(**READY)]), 2) == is_ready


@pytest.mark.parametrize(
    ("kind", "field"), [("StatefulSet", "updatedReplicas"), ("DaemonSet", "updatedNumberScheduled")]
)
def test_ready_pods_of_the_earlier_template_do_not_end_a_rollout(kind, field):
    status = dict.fromkeys(
        ("observedGeneration", "replicas", "readyReplicas", "numberReady", "desiredNumberScheduled"), 2
    )
    objects = [{"metadata": {"generation": 2}, "spec": {"replicas": 2}, "status": {**status, field: n}} for n in (1, 2)]
    assert list(map(RULES["apps", kind], objects)) == [False, True]
