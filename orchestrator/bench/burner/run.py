"""One run of a job file: connects to the cluster, starts the operators, and runs the jobs in order."""

import asyncio
import json
import os
import sys
import tempfile
import time
import uuid
from collections.abc import Callable, Mapping, Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path

from orchestrator.api.files.manifests import InvalidManifest, parse_manifests
from orchestrator.apimachinery.encoded import Object, encode_part
from orchestrator.bench.burner.api import ClusterApi
from orchestrator.bench.burner.cleanup import delete_job_objects
from orchestrator.bench.burner.job import JobRun, LoadOptions
from orchestrator.bench.burner.job_file import JobFile, load_job_file
from orchestrator.bench.burner.latency import add_reconciled_objects, check_thresholds, summarize_job
from orchestrator.bench.burner.operator_logs import keep_log, read_last_lines
from orchestrator.bench.burner.operator_requests import (
    BUSY_NOTE,
    OVERLAP_NOTE,
    UNKNOWN_SENDER_NOTE,
    subtract_counts,
    wait_for_last_request,
)
from orchestrator.bench.burner.operator_start import OperatorStart, count_watches
from orchestrator.bench.burner.own_cluster import ClusterOptions, OwnCluster, start_own_cluster
from orchestrator.bench.burner.plan import RUN_LABEL, JobPlan, Planner
from orchestrator.bench.burner.processes import read_cpu_seconds, run_operator
from orchestrator.bench.burner.readiness import describe_object, list_stages
from orchestrator.bench.burner.results import ClusterFacts, JobResult, OperatorRequests, RunReport
from orchestrator.bench.burner.templates import read_text_file
from orchestrator.bench.failure import BenchmarkError, open_task_group
from orchestrator.bench.machine import describe_machine
from orchestrator.client.errors import KubeconfigError
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import NODES
from orchestrator.client.kubeconfig import load_kubeconfig
from orchestrator.client.protocol import Options, PatchType, Request, Verb

CLIENT = "benchmark client"
DEFAULT_TIMEOUT_SECONDS = 4 * 3600.0
"""The default of kube-burner."""
MANIFEST_OPTIONS = Options(field_manager="podium-bench")


@dataclass(frozen=True, slots=True)
class RunOptions:
    file: Path
    kubeconfig: Path | None = None
    """Without a kubeconfig, the run starts a cluster with the options ``cluster``."""
    context: str = ""
    cluster: ClusterOptions = field(default_factory=ClusterOptions)
    load: LoadOptions = field(default_factory=LoadOptions)
    user_data: Path | None = None
    allow_missing: bool = False
    overrides: Sequence[str] = ()
    ignored_names: Sequence[str] = ()
    manifests: Sequence[Path] = ()
    controllers: Sequence[str] = ()
    operators: Sequence[Sequence[str]] = ()
    timeout_seconds: float = DEFAULT_TIMEOUT_SECONDS
    server_pids: Mapping[str, int] = field(default_factory=dict)
    """Further processes whose CPU time the report includes, by name."""
    keeps_logs: bool = False
    """Whether the operators' logs are kept even if the run passes."""


class BenchmarkRun:
    """The constructor reads and renders all files, and raises ``BenchmarkError`` if a file is invalid."""

    def __init__(self, options: RunOptions) -> None:
        run_id = str(uuid.uuid4())
        self._options = options
        self._file, dropped = load_job_file(
            options.file,
            run_id,
            user_data=options.user_data,
            allow_missing=options.allow_missing,
            overrides=options.overrides,
            ignored_names=options.ignored_names,
        )
        ignored = [entry.location for entry in dropped if entry.name in options.ignored_names]
        skipped = ", ".join(entry.location for entry in dropped if entry.name not in options.ignored_names)
        self.warnings = [f"Skipped, because Podium does not export these results: {skipped}."] if skipped else []
        notes = [f"Ignored on request: {', '.join(ignored)}."] if ignored else []
        notes += self.warnings + _check_options(self._file, options)
        planner = Planner(self._file, options.file.parent, run_id)
        self._plans = [planner.plan_job(job) for job in self._file.jobs]
        self._manifests = [obj for path in options.manifests for obj in _read_manifests(path)]
        self._pids = dict(options.server_pids)
        self._own_cluster: OwnCluster | None = None
        self._operator_start: OperatorStart | None = None
        self._logs: dict[str, Path] = {}
        self._last_lines: dict[str, list[str]] = {}
        """The end of each log before its operator was told to stop."""
        self._describe_activity: Callable[[], str] = str
        """Describes what the run is waiting for, for the message after a timeout."""
        started = datetime.now(UTC).isoformat(timespec="seconds")
        self._report = RunReport(str(options.file), started, ClusterFacts(""), describe_machine(), notes=notes)

    async def execute(self) -> RunReport:
        """Run the jobs. After a failure, the report has the error and the results of the jobs that have finished."""
        with tempfile.TemporaryDirectory(prefix="podium-bench-") as directory:
            await self._execute_in(Path(directory))
            self._keep_logs()
        return self._report

    async def _execute_in(self, directory: Path) -> None:
        report = self._report
        self._timeout = asyncio.timeout(self._options.timeout_seconds)
        try:
            async with self._timeout, open_task_group() as group, AsyncExitStack() as stack:
                api = await self._connect(stack, directory)
                if self._file.settings.cluster_health:
                    await _check_nodes(api)
                await self._apply_manifests(api)
                await self._start_operators(api, stack, directory, group)
                await self._run_jobs(api)
        except (BenchmarkError, KubeconfigError) as error:
            report.errors.append(str(error))
        except TimeoutError:
            problem = f"the run did not finish within --timeout ({self._options.timeout_seconds:g} s)"
            report.errors.append("; ".join(filter(None, (problem, self._describe_activity()))))
        if len(report.jobs) == len(self._plans):
            report.thresholds += check_thresholds(self._file.settings.measurements, report.jobs)

    def _keep_logs(self) -> None:
        report = self._report
        for name, log in self._logs.items():
            if log.exists() and log.stat().st_size and (self._options.keeps_logs or not report.has_passed):
                lines = [] if report.has_passed else self._last_lines.get(name) or read_last_lines(log)
                report.operator_logs.append(keep_log(name, log, lines))

    def _remember_last_lines(self, name: str) -> None:
        self._last_lines[name] = read_last_lines(self._logs[name])

    def _begin_activity(self, text: str) -> None:
        self._describe_activity = lambda: text
        self._options.load.show_progress(text)

    async def _connect(self, stack: AsyncExitStack, directory: Path) -> ClusterApi:
        options, kubeconfig = self._options, self._options.kubeconfig
        if kubeconfig is None:
            self._begin_activity("starting the cluster")
            self._own_cluster = await stack.enter_async_context(start_own_cluster(options.cluster, directory))
            kubeconfig, self._report.cluster = self._own_cluster.kubeconfig, self._own_cluster.facts
            self._pids["cluster"] = self._own_cluster.process.pid
        access = load_kubeconfig(kubeconfig, context=options.context)
        transport = HttpTransport(access, timeout_seconds=self._file.settings.request_timeout)
        stack.push_async_callback(transport.close)
        api = ClusterApi(transport)
        self._report.cluster.server = access.server
        if self._own_cluster is not None:
            await self._own_cluster.prepare(api)
        else:
            self._report.cluster.nodes = len((await api.list_objects(NODES))[0])
        return api

    async def _apply_manifests(self, api: ClusterApi) -> None:
        for obj in self._manifests:
            self._begin_activity(f"applying {describe_object(obj)}")
            kind, metadata = await api.require_kind(obj["apiVersion"], obj["kind"]), obj["metadata"]
            target = kind.target(metadata.get("namespace", "default") if kind.namespaced else "", metadata["name"])
            await api.send(Request(Verb.PATCH, target, encode_part(obj), PatchType.APPLY, MANIFEST_OPTIONS))
            if kind.kind == "CustomResourceDefinition":
                spec = obj["spec"]
                for version in (version["name"] for version in spec["versions"] if version["served"]):
                    await api.require_kind(f"{spec['group']}/{version}", spec["names"]["kind"])

    async def _start_operators(
        self, api: ClusterApi, stack: AsyncExitStack, directory: Path, group: asyncio.TaskGroup
    ) -> None:
        options = self._options
        commands = {
            f"operator {number} ({Path(words[0]).name})": words for number, words in enumerate(options.operators, 1)
        }
        if options.controllers:
            commands["controllers"] = [
                sys.executable,
                "-m",
                "orchestrator.cli.main",
                "controller",
                *options.controllers,
            ]
        if not commands:
            return
        baseline = await count_watches(api)
        variables = await self._prepare_kubeconfigs(list(commands), directory)
        for number, (name, command) in enumerate(commands.items()):
            self._begin_activity(f"starting {name}")
            self._logs[name] = directory / f"operator-{number}.log"
            operator = run_operator(name, command, variables[name], self._logs[name], group)
            self._pids[name] = await stack.enter_async_context(operator)
            stack.callback(self._remember_last_lines, name)
        self._operator_start = OperatorStart(api, baseline, [self._pids[name] for name in commands])

    async def _prepare_kubeconfigs(self, names: list[str], directory: Path) -> dict[str, str]:
        """The value of ``$KUBECONFIG`` for each operator."""
        options = self._options
        if options.kubeconfig is None:
            assert self._own_cluster is not None
            paths = {name: directory / f"operator-{number}.kubeconfig" for number, name in enumerate(names)}
            await self._own_cluster.issue_kubeconfigs(paths)
            return {name: str(path.absolute()) for name, path in paths.items()}
        kubeconfigs = [options.kubeconfig]
        if options.context:  # The first file of $KUBECONFIG decides the context.
            kubeconfigs.insert(0, directory / "context")
            kubeconfigs[0].write_text(
                json.dumps({"apiVersion": "v1", "kind": "Config", "current-context": options.context})
            )
        return dict.fromkeys(names, os.pathsep.join(str(path.absolute()) for path in kubeconfigs))

    async def _run_jobs(self, api: ClusterApi) -> None:
        creating_plans = [plan for plan in self._plans if plan.job.creates_objects]
        is_shared = self._own_cluster is None  # A temporary cluster begins empty and is deleted as a whole.
        await self._clean_up(api, [plan for plan in creating_plans if plan.job.cleanup and is_shared])
        for plan in self._plans:
            try:
                await self._run_job(api, plan)
            except BenchmarkError as error:
                self._report.errors.append(f"job {plan.job.name}: {error}")
                break
            await self._clean_up(api, [plan] if plan.job.gc and plan.job.creates_objects else [])
        await self._clean_up(
            api, [plan for plan in creating_plans if is_shared and (self._file.settings.gc or plan.job.gc)]
        )

    async def _clean_up(self, api: ClusterApi, plans: list[JobPlan]) -> None:
        for plan in reversed(plans):
            self._begin_activity(f"{plan.job.name}: cleaning up")
            await delete_job_objects(api, plan, namespaces_last=self._file.settings.deletion_strategy == "gvr")

    async def _run_job(self, api: ClusterApi, plan: JobPlan) -> None:
        job, earlier_retries = plan.job, api.retries
        async with open_task_group() as group:
            run = JobRun(api, plan, self._file.settings.measurements + job.measurements, self._options.load, group)
            if self._operator_start is not None:
                run.notes |= await self._operator_start.wait_for_watches(plan, self._begin_activity)
            self._describe_activity = lambda: f"{job.name}: {run.describe_pending_objects()}"
            await run.prepare()
            requests_before = await self._read_operator_requests()
            cpu_before = await self._read_cpu_seconds()
            await run.execute()
            process_cpu, actor_cpu = map(_subtract_seconds, await self._read_cpu_seconds(), cpu_before, strict=True)
            await asyncio.sleep(job.job_pause)
            run.close()
        result = await summarize_job(api, job, run, api.retries - earlier_retries)
        result.cpu_seconds_by_process, result.cpu_seconds_by_actor = process_cpu, actor_cpu
        add_reconciled_objects(result, run, has_operators=self._operator_start is not None)
        if self._own_cluster is None and result.objects is not None and UNKNOWN_SENDER_NOTE not in self._report.notes:
            self._report.notes.append(UNKNOWN_SENDER_NOTE)
        self._report.jobs.append(result)
        self._report.thresholds += check_thresholds(job.measurements, [result])
        if job.creates_objects and job.verify_objects:
            await self._verify_objects(api, plan, run, result)
        if self._own_cluster is not None and requests_before is not None:
            # A job that does not wait for its objects is meant to overlap the next job.
            if plan is not self._plans[-1] and run.has_unawaited_objects:
                result.notes.append(OVERLAP_NOTE)
            else:
                self._begin_activity(f"{job.name}: waiting for the operator's last request")
                if not await wait_for_last_request(self._own_cluster.read_operator_requests, self._timeout):
                    result.notes.append(BUSY_NOTE)
            result.operator_requests = subtract_counts(
                await self._own_cluster.read_operator_requests(), requests_before
            )

    async def _read_operator_requests(self) -> list[OperatorRequests] | None:
        """None if the run has no operators, or if its cluster cannot count their requests."""
        if self._own_cluster is None or self._operator_start is None:
            return None
        return await self._own_cluster.read_operator_requests()

    async def _read_cpu_seconds(self) -> tuple[dict[str, float], dict[str, float]]:
        """The CPU time so far, by process and by actor."""
        by_actor = await self._own_cluster.read_cpu_seconds_by_actor() if self._own_cluster else {}
        return read_cpu_seconds(self._pids) | {CLIENT: time.process_time()}, by_actor

    async def _verify_objects(self, api: ClusterApi, plan: JobPlan, run: JobRun, result: JobResult) -> None:
        existing_uids = set()
        for kind in {write.kind for write in run.writes}:
            objects, _ = await api.list_objects(kind, f"{RUN_LABEL}={plan.run_id}")
            existing_uids |= {obj["metadata"]["uid"] for obj in objects}
        expected, existing = sum(map(len, plan.iterations)), sum(write.uid in existing_uids for write in run.writes)
        if existing != expected:
            cause = f" ({run.refused_requests} requests had a conflict, such as a name that is taken)"
            problem = f"{existing} of {expected} objects exist{cause if run.refused_requests else ''}"
            if plan.job.error_on_verify:
                self._report.errors.append(f"job {plan.job.name}: {problem}")
            else:
                result.notes.append(f"{problem}.")


def _check_options(file: JobFile, options: RunOptions) -> list[str]:
    """Raise ``BenchmarkError`` if the options contradict the file. Returns notes for the report."""
    measurements = [*file.settings.measurements, *(entry for job in file.jobs for entry in job.measurements)]
    if not options.load.watch_pods and any(measurement.kind == "Pod" for measurement in measurements):
        raise BenchmarkError(f"{options.file} measures podLatency, which --no-pod-watch makes impossible")
    jobs = [job for job in file.jobs if job.creates_objects and options.kubeconfig is not None]
    if any(job.pre_load_images for job in jobs) and "preLoadImages" not in options.ignored_names:
        raise BenchmarkError(
            f"{options.file}: Podium does not support preLoadImages with --kubeconfig; pass --ignore preLoadImages"
        )
    if any(job.pre_load_images is not False for job in jobs):
        return ["Images were not preloaded, so latencies include the time of image pulls."]
    return []


async def _check_nodes(api: ClusterApi) -> None:
    for node in (await api.list_objects(NODES))[0]:
        stages = list_stages(node)
        problems = [stage for stage in stages if stage.endswith("Pressure")] if "Ready" in stages else ["NotReady"]
        if problems:
            raise BenchmarkError(f"clusterHealth: {describe_object(node)} reports {', '.join(problems)}")


def _read_manifests(path: Path) -> list[Object]:
    try:
        return [manifest.object for manifest in parse_manifests(str(path), read_text_file(path))]
    except InvalidManifest as error:
        raise BenchmarkError(str(error)) from error


def _subtract_seconds(after: dict[str, float], before: dict[str, float]) -> dict[str, float]:
    """The positive differences, largest first."""
    differences = {name: round(seconds - before.get(name, 0.0), 4) for name, seconds in after.items()}
    return {name: seconds for name, seconds in sorted(differences.items(), key=lambda item: -item[1]) if seconds > 0}
