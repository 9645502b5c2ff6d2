"""The rows of the comparison: job files of ``examples/bench``, and requests that ``wrk`` and client-go send."""

import asyncio
import json
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from bench.api.servers import ApiServerUnderLoad
from bench.kubernetes.watches import WATCHES, roll_out_under_watches
from bench.wrk import run_wrk
from orchestrator.bench.burner.job import LoadOptions
from orchestrator.bench.burner.processes import read_process_tree
from orchestrator.bench.burner.results import JobResult
from orchestrator.bench.burner.run import CLIENT, RunOptions
from orchestrator.bench.failure import BenchmarkError
from orchestrator.cli.bench.job_file import execute_run, prepare_run

ROOT = Path(__file__).parents[2]
CONNECTIONS = 16
WARM_UP_COUNT = 5
SETTLE_SECONDS = 2.0
WRK_SECONDS = 8
GO_REQUESTS = 2000
WATCHED_PODS = 500
CONFIGMAPS = "/api/v1/namespaces/default/configmaps"


@dataclass(frozen=True)
class Sample:
    """One measurement of one row. An object is a pod in the rows that have pods, and a request in the other rows."""

    per_second: float
    cpu_ms_per_object: float
    processes: int


@dataclass(frozen=True)
class JobWorkload:
    """A job file whose fields ``count_fields`` set its size. Its last jobs are the rows ``titles``."""

    file: str
    count: int
    objects_per_count: int
    titles: tuple[str, ...]
    count_fields: tuple[str, ...] = ("jobs.0.jobIterations",)

    def measure(self, server: ApiServerUnderLoad, folder: Path, scale: float) -> dict[str, Sample]:
        count = max(1, round(self.count * scale))
        self._run_jobs(server, folder, WARM_UP_COUNT)
        jobs = self._run_jobs(server, folder, count)[-len(self.titles) :]
        objects, samples = count * self.objects_per_count, {}
        for title, job in zip(self.titles, jobs, strict=True):
            cpu_seconds = sum(seconds for name, seconds in job.cpu_seconds_by_process.items() if name != CLIENT)
            samples[title.format(count)] = Sample(
                objects / job.seconds, cpu_seconds * 1000 / objects, _count_processes(server)
            )
        return samples

    def _run_jobs(self, server: ApiServerUnderLoad, folder: Path, count: int) -> list[JobResult]:
        options = RunOptions(
            ROOT / "examples" / "bench" / self.file,
            folder / "admin.json",
            load=LoadOptions(CONNECTIONS, watch_pods=False),
            overrides=[f"{name}={count}" for name in self.count_fields],
            server_pids={str(pid): pid for pid in server.pids},
        )
        time.sleep(SETTLE_SECONDS)
        report = execute_run(options, prepare_run(options))
        if report.errors:
            raise BenchmarkError(f"{self.file}: {report.errors[0]}")
        return report.jobs


class RequestWorkload:
    """GET and POST of ConfigMaps. The scale multiplies the duration."""

    def measure(self, server: ApiServerUnderLoad, folder: Path, scale: float) -> dict[str, Sample]:
        server.post(CONFIGMAPS, {"metadata": {"name": "one"}, "data": {"a": "b"}})
        configmap = {
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"name": "c-@number@"},
            "data": {"k": "x" * 256},
        }
        requests = {
            "GET of one object, 64 connections": ["GET", f"{CONFIGMAPS}/one", "", ""],
            "durable POST, 64 connections": ["POST", CONFIGMAPS, json.dumps(configmap), "application/json"],
        }
        options = ["-c64", f"-d{max(4, round(WRK_SECONDS * scale))}s", "--timeout=60s"]
        options += ["-H", f"Authorization: Bearer {server.token}"]
        samples = {}
        for title, arguments in requests.items():
            time.sleep(SETTLE_SECONDS)
            figures = run_wrk(server, ROOT / "bench" / "api" / "load.lua", options, arguments)
            if not figures["per_second"]:
                raise BenchmarkError(f"{title}: no request has finished; use a larger --scale")
            samples[title] = Sample(figures["per_second"], figures["cpu_us"] / 1000, _count_processes(server))
        return samples


def build_go_client(name: str) -> Path:
    """Build a program of this folder with the client-go of the tests."""
    program = ROOT / ".cache" / f"bench-{name}"
    command = ["go", "build", "-o", str(program), str(Path(__file__).with_name(f"{name}.go"))]
    try:
        subprocess.run(command, cwd=ROOT / "tests/clients/go", check=True)
    except (OSError, subprocess.CalledProcessError) as error:
        raise BenchmarkError(f"this workload needs Go to build {name}.go: {error}") from error
    return program


class ClientGoWorkload:
    """POST and GET of different ConfigMaps with client-go's defaults: protobuf, and HTTP/2 where it is offered."""

    def measure(self, server: ApiServerUnderLoad, folder: Path, scale: float) -> dict[str, Sample]:
        program, count, samples = build_go_client("requests"), max(100, round(GO_REQUESTS * scale)), {}
        for burst, manner in ((1, "one at a time"), (100, "bursts of 100")):
            for method in ("POST", "GET"):
                time.sleep(SETTLE_SECONDS)
                command, cpu_before = [program, folder / "admin.json", method, count, burst], server.cpu_seconds()
                seconds = float(subprocess.check_output(list(map(str, command))))
                cpu_ms = (server.cpu_seconds() - cpu_before) * 1000
                title = f"client-go's {method}, {manner}"
                samples[title] = Sample(count / seconds, cpu_ms / count, _count_processes(server))
        return samples


class WatchWorkload:
    def measure(self, server: ApiServerUnderLoad, folder: Path, scale: float) -> dict[str, Sample]:
        pods = max(1, round(WATCHED_PODS * scale))
        time.sleep(SETTLE_SECONDS)
        seconds, cpu_seconds = asyncio.run(roll_out_under_watches(server, pods))
        sample = Sample(pods / seconds, cpu_seconds * 1000 / pods, _count_processes(server))
        return {f"one Deployment of {pods:,} pods under {WATCHES} watches": sample}


def _count_processes(server: ApiServerUnderLoad) -> int:
    return sum(len(read_process_tree(pid)) for pid in server.pids)


WORKLOADS: dict[str, JobWorkload | RequestWorkload | ClientGoWorkload | WatchWorkload] = {
    "identical-pods": JobWorkload(
        "identical-pods.yaml",
        1000,
        1,
        ("one Deployment of {:,} identical pods",),
        ("jobs.0.objects.0.inputVars.replicas",),
    ),
    "deployments": JobWorkload(
        "deployments.yaml", 300, 2, ("{:,} different Deployments of 2 pods, each with a Service",)
    ),
    "jobs": JobWorkload("jobs.yaml", 300, 1, ("{:,} different Jobs",)),
    "statefulsets": JobWorkload("statefulsets.yaml", 100, 3, ("{:,} different StatefulSets of 3 pods",)),
    "custom-objects": JobWorkload(
        "custom-objects.yaml",
        900,
        1,
        ("{:,} custom objects by server-side apply", "the same apply again, which changes nothing"),
        ("jobs.1.jobIterations", "jobs.2.jobIterations"),
    ),
    "requests": RequestWorkload(),
    "client-go": ClientGoWorkload(),
    "watches": WatchWorkload(),
}
