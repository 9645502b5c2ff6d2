"""Whole runs of job files against a cluster that serves HTTPS."""

import asyncio
import json
import os
import signal
import sys
import tempfile
import time
from contextlib import aclosing
from dataclasses import replace
from pathlib import Path

import aiohttp
import pytest

from orchestrator import Behaviour, Cluster, Rule
from orchestrator.bench.burner import operator_start
from orchestrator.bench.burner.api import ClusterApi
from orchestrator.bench.burner.job import JobRun, LoadOptions
from orchestrator.bench.burner.report import describe_job, format_logs, format_text, render_html
from orchestrator.bench.burner.run import BenchmarkRun, RunOptions
from orchestrator.client.kinds import CONFIGMAPS, NAMESPACES, PODS, Kind

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]

EXAMPLES = Path(__file__).parents[3] / "examples" / "bench"
FAST = {"qps": 1000, "burst": 1000}
TEMPLATES = {
    "pod.yaml": "apiVersion: v1\nkind: Pod\nmetadata: {generateName: p-}\nspec:\n"
    "  containers: [{name: main, image: '{{.image}}', resources: {requests: {cpu: '{{.cpu}}'}}}]",
    "configmap.yaml": "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: same, namespace: default}",
    "image.json": '[{"op": "replace", "path": "/spec/template/spec/containers/0/image", "value": "new"}]',
    "invalid.yaml": "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: Upper_Case}",
}


@pytest.fixture
async def cluster():
    async with Cluster(nodes=2, serve=True, behaviours=[Rule(Behaviour(start_seconds=3600), image="slow")]) as cluster:
        yield cluster


@pytest.fixture
def run_jobs(cluster, tmp_path):
    (tmp_path / "kubeconfig").write_text(cluster.kubeconfig())

    async def run(*jobs, settings=None, **options):
        for name, text in TEMPLATES.items():
            (tmp_path / name).write_text(text)
        (tmp_path / "jobs.yaml").write_text(json.dumps({"global": settings, "jobs": jobs}, indent=1))
        defaults = RunOptions(tmp_path / "jobs.yaml", tmp_path / "kubeconfig")
        return await BenchmarkRun(replace(defaults, **options)).execute()

    return run


def build_pod_job(image="web", cpu="1m", **fields):
    objects = [{"objectTemplate": "pod.yaml", "inputVars": {"image": image, "cpu": cpu}}]
    return {"name": "pods", "namespace": "pods", "objects": objects, **FAST, **fields}


def count_samples(job):
    return {f"{row.kind} {row.stage}": row.samples for row in job.latencies}


async def list_names(cluster, kind):
    return [obj["metadata"]["name"] for obj in (await cluster.client.list(kind)).objects()]


async def test_the_report_blames_qps_only_if_a_request_has_waited_for_it(run_jobs):
    (job,) = (await run_jobs(build_pod_job(jobIterations=2))).jobs
    job.requests_per_second = job.qps_limit  # A job within its burst can have this rate by chance.
    assert "limits these rates" not in " ".join(describe_job(job))
    job.waited_for_qps = True
    assert "limits these rates" in " ".join(describe_job(job))


async def test_create_patch_and_delete_jobs_measure_the_pods_that_they_cause(cluster, run_jobs):
    template = {"objectTemplate": str(EXAMPLES / "templates" / "pause.yaml"), "inputVars": {"replicas": 2}}
    selection = {"kind": "Deployment", "apiVersion": "apps/v1", "labelSelector": {"kube-burner.io/job": "web"}}
    patch = {**selection, "objectTemplate": "image.json", "patchType": "application/json-patch+json"}
    report = await run_jobs(
        {"name": "web", "namespace": "web", "jobIterations": 2, "objects": [template], **FAST},
        {"name": "update", "jobType": "patch", "objects": [patch], **FAST},
        {"name": "remove", "jobType": "delete", "objects": [selection], **FAST},
    )
    assert report.errors == []
    created, updated, removed = report.jobs
    for job in (created, updated):
        assert count_samples(job).items() >= {"Deployment Done": 2, "Pod PodScheduled": 4, "Pod Ready": 4}.items()
    assert count_samples(removed) == {"Deployment Response": 2, "Deployment Done": 2}
    assert removed.pods_per_second is None
    assert {"web-0", "web-1"} <= set(await list_names(cluster, NAMESPACES))
    assert "depends on that cluster's settings" in format_text(report)
    page = render_html(report)
    assert "Pod latencies" in page
    assert "http" not in page.replace(report.cluster.server, "")


async def test_a_read_job_gets_each_selected_object_in_each_iteration_and_a_job_may_be_empty(run_jobs):
    selection = {"kind": "Pod", "labelSelector": {"kube-burner.io/job": "pods"}}
    report = await run_jobs(
        {"name": "empty", "objects": None},
        build_pod_job(jobIterations=2),
        {"name": "read", "jobType": "read", "jobIterations": 3, "objects": [selection], **FAST},
        settings={"clusterHealth": True, "gc": True, "deletionStrategy": "gvr"},
    )
    assert ([job.requests for job in report.jobs], report.errors) == ([0, 2, 6], [])
    assert count_samples(report.jobs[2]) == {"Pod Response": 6}
    assert "Job empty" in format_text(report)
    assert "Job empty" in render_html(report)


@pytest.mark.parametrize(("mode", "new_namespaces"), [("namespaces", 2), ("objects", 0)])
async def test_churn_replaces_a_share_of_the_objects(cluster, run_jobs, mode, new_namespaces):
    job = build_pod_job(jobIterations=4, churnConfig={"cycles": 1, "percent": 50, "mode": mode})
    revision = (await cluster.client.list(NAMESPACES)).revision
    report = await run_jobs(job)
    assert (report.jobs[0].requests, report.jobs[0].ready_pods, report.errors) == (6, 6, [])
    assert report.jobs[0].notes == ["Churn cycles: 1. Objects that were deleted and created again: 2."]
    assert len(await list_names(cluster, PODS)) == 4
    await cluster.client.create(NAMESPACES, {"metadata": {"name": "last"}})
    deletions = 0
    async with aclosing(cluster.watch("namespaces", revision=revision)) as events:
        while (event := await anext(events)).object["metadata"]["name"] != "last":
            deletions += event.type == "DELETED"
    assert deletions == new_namespaces


async def test_the_pods_of_churned_deployments_are_counted(run_jobs):
    template = {"objectTemplate": str(EXAMPLES / "templates" / "pause.yaml"), "inputVars": {"replicas": 2}}
    churn = {"cycles": 1, "percent": 100}
    (job,) = (await run_jobs(build_pod_job(objects=[template], churnConfig=churn))).jobs
    assert (job.requests, job.ready_pods, len(job.notes)) == (2, 4, 1)


async def test_churn_keeps_a_namespace_that_existed_before(cluster, run_jobs):
    await cluster.client.create(NAMESPACES, {"metadata": {"name": "pods-0"}})
    report = await run_jobs(build_pod_job(churnConfig={"cycles": 1}))
    assert (report.jobs[0].notes, report.errors) == (["The job has no namespaces to churn."], [])


async def test_the_jobs_namespace_exists_before_a_template_that_names_it(run_jobs, tmp_path):
    (tmp_path / "named.yaml").write_text(TEMPLATES["configmap.yaml"].replace("default", "pods-0"))
    job = build_pod_job()
    job["objects"].insert(0, {"objectTemplate": "named.yaml"})
    assert (await run_jobs(job)).errors == []


async def test_the_example_applies_twice_and_the_second_apply_changes_nothing(cluster, run_jobs):
    overrides = ["jobs.0.jobPause=0", "jobs.1.jobIterations=3", "jobs.2.jobIterations=3"]
    report = await run_jobs(file=EXAMPLES / "custom-objects.yaml", overrides=overrides)
    assert ([job.requests for job in report.jobs], report.errors) == ([1, 3, 3], [])
    routes = (await cluster.client.list(Kind("bench.example.com", "v1", "routes", "Route"))).objects()
    assert [route["metadata"]["labels"]["kube-burner.io/job"] for route in routes] == ["apply"] * 3


async def test_thresholds_fail_when_they_are_exceeded_or_have_no_samples(run_jobs):
    limits = [{"conditionType": "Ready", "metric": "P99", "threshold": limit} for limit in ("1h", "1ns")]
    measurements = [
        {"name": "podLatency", "thresholds": limits},
        {"name": "conditionLatency", "kind": "Widget", "thresholds": limits[:1]},
    ]
    report = await run_jobs(build_pod_job(jobIterations=2), settings={"measurements": measurements})
    assert [(row.samples, row.passed) for row in report.thresholds] == [(2, True), (2, False), (0, False)]
    assert (report.errors, report.has_passed) == ([], False)


async def test_a_job_that_cannot_finish_ends_with_the_cause(run_jobs):
    report = await run_jobs(build_pod_job(cpu="9000"), load=LoadOptions(stall_seconds=0.1))
    assert "Insufficient cpu" in report.errors[0]
    report = await run_jobs(build_pod_job("slow", name="slow", namespace="slow", maxWaitTimeout="100ms"))
    assert "maxWaitTimeout" in report.errors[0]
    assert report.jobs == []
    report = await run_jobs(
        {"name": "invalid", "namespace": "invalid", "objects": [{"objectTemplate": "invalid.yaml"}]}
    )
    assert '"Upper_Case" is invalid' in report.errors[0]
    report = await run_jobs(
        build_pod_job("slow"), operators=[[sys.executable, "-S", "-c", "raise SystemExit('no luck')"]]
    )
    assert report.errors[0].endswith("exited with status 1: no luck")


async def test_a_failed_job_keeps_the_operators_log_and_shows_its_end_as_text(run_jobs, tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.setattr(operator_start, "WATCH_SECONDS", 0.01)
    script = r"trap 'seq 100; exit' TERM; echo first; seq 100; printf '\033[2J<b>\377 KeyError\n'; sleep 600 & wait"
    report = await run_jobs(build_pod_job("slow", maxWaitTimeout="100ms"), operators=[["sh", "-c", script]])
    (kept,) = tmp_path.glob("podium-operator-*.log")
    assert kept.read_bytes().startswith(b"first\n")
    assert kept.stat().st_mode & 0o077 == 0
    lines = format_logs(report)
    assert str(kept) in lines[0]
    assert (len(lines), lines[-1]) == (31, "  ^[[2J<b>\ufffd KeyError")
    assert "^[[2J&lt;b&gt;\ufffd KeyError</pre>" in render_html(report)


async def test_a_job_opens_its_connections_before_its_clock_starts(run_jobs, monkeypatch):
    opened_at, runs = [], []
    create_connection, execute = aiohttp.TCPConnector._create_connection, JobRun.execute

    async def record_connection(*args, **options):
        connection = await create_connection(*args, **options)
        opened_at.append(time.perf_counter())
        return connection

    monkeypatch.setattr(aiohttp.TCPConnector, "_create_connection", record_connection)
    monkeypatch.setattr(JobRun, "execute", lambda run: runs.append(run) or execute(run))
    job = build_pod_job(jobIterations=12, namespacedIterations=False, waitWhenFinished=False)
    report = await run_jobs(job, load=LoadOptions(connections=8, watch_pods=False))
    assert report.errors == []
    assert sum(moment < runs[0].started_at for moment in opened_at) >= 8
    assert [moment for moment in opened_at if runs[0].started_at <= moment <= runs[0].ended_at] == []


async def test_a_job_with_a_low_rate_opens_only_the_connections_that_it_needs(run_jobs, monkeypatch):
    counts = []

    async def record_count(api, count):
        counts.append(count)

    monkeypatch.setattr(ClusterApi, "open_connections", record_count)
    job = build_pod_job(jobIterations=30, namespacedIterations=False, waitWhenFinished=False, qps=40, burst=2)
    assert (await run_jobs(job, load=LoadOptions(connections=2000, watch_pods=False))).errors == []
    assert counts == [23]


async def test_a_timeout_names_the_job_and_an_object_that_is_not_ready(run_jobs, monkeypatch):
    timeouts, create_timeout = [], asyncio.timeout

    def record_timeout(seconds):
        timeouts.append(create_timeout(seconds))
        return timeouts[-1]

    def expire_while_waiting(text):
        if text.endswith("objects to wait for: 1"):
            timeouts[0].reschedule(0)

    monkeypatch.setattr(asyncio, "timeout", record_timeout)
    report = await run_jobs(build_pod_job("slow"), load=LoadOptions(show_progress=expire_while_waiting))
    assert (
        "--timeout (14400 s); pods: the job still waits for 1 of its objects, such as Pod pods-0/p-" in report.errors[0]
    )


async def test_only_a_selection_that_is_empty_at_its_turn_is_reported(run_jobs, tmp_path):
    (tmp_path / "label.yaml").write_text("metadata: {labels: {step: second}}")
    patch = {"kind": "ConfigMap", "objectTemplate": "label.yaml", "patchType": "application/merge-patch+json"}
    selectors = [{"kube-burner.io/job": "same"}, {"step": "second"}, {"step": "third"}]
    objects = [{**patch, "labelSelector": selector} for selector in selectors]
    report = await run_jobs(
        {"name": "same", "objects": [{"objectTemplate": "configmap.yaml"}]},
        {"name": "relabel", "jobType": "patch", "executionMode": "sequential", "objects": objects, **FAST},
    )
    assert (report.jobs[1].requests, report.jobs[1].notes) == (2, ["No ConfigMap has the labels step=third."])


async def test_a_closed_terminal_stops_the_operator_and_deletes_the_files(run_jobs, tmp_path, monkeypatch):
    await run_jobs(build_pod_job())
    (tmp_path / "temporary").mkdir()
    monkeypatch.setenv("TMPDIR", str(tmp_path / "temporary"))
    operator = f"sh -c 'echo $$ > {tmp_path}/pid; kill -HUP $PPID; kill -HUP $PPID; exec sleep 60'"
    arguments = ["run", tmp_path / "jobs.yaml", f"--kubeconfig={tmp_path / 'kubeconfig'}", f"--operator={operator}"]
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "orchestrator.cli.main", "bench", *arguments),
        preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_DFL),
    )
    assert await process.wait() == 130
    with pytest.raises(ProcessLookupError):
        os.kill(int((tmp_path / "pid").read_text()), 0)
    assert list((tmp_path / "temporary").iterdir()) == []


async def test_a_taken_name_fails_the_verification_and_gc_deletes_only_the_jobs_objects(cluster, run_jobs):
    await cluster.client.create(CONFIGMAPS, {"metadata": {"name": "other"}}, "default")
    job = {"name": "same", "jobIterations": 2, "objects": [{"objectTemplate": "configmap.yaml"}], **FAST}
    report = await run_jobs(job, build_pod_job(), settings={"gc": True})
    assert "1 of 2 objects exist" in report.errors[0]
    assert {"same", "other"} & set(await list_names(cluster, CONFIGMAPS)) == {"other"}
    assert await list_names(cluster, PODS) == []


async def test_compare_runs_each_side_with_its_own_options(run_jobs, tmp_path):
    await run_jobs({"name": "same", "objects": [{"objectTemplate": "configmap.yaml"}]})
    selection = {"kind": "ConfigMap", "labelSelector": {"kube-burner.io/job": "same"}}
    patch = {**selection, "objectTemplate": "configmap.yaml", "patchType": "application/merge-patch+json"}
    await run_jobs({"name": "patch", "jobType": "patch", "executionMode": "sequential", "objects": [patch]})
    file, output = tmp_path / "jobs.yaml", tmp_path / "comparison.json"
    arguments = ["bench", "compare", str(file), f"{file} --set jobs.0.objectDelay=100ms", "--pairs=8"]
    arguments += [
        f"--kubeconfig={tmp_path / 'kubeconfig'}",
        f"--json={output}",
        f"--html={tmp_path / 'comparison.html'}",
    ]
    process = await asyncio.create_subprocess_exec(sys.executable, "-m", "orchestrator.cli.main", *arguments)
    assert await process.wait() == 0
    values = json.loads(output.read_text())["values"]
    assert len(values) == 8
    assert all(delayed >= 0.09 for _, delayed in values)
