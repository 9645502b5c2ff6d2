"""One run of a job file: connects to the cluster, starts the operators, and runs the jobs in order."""

import asyncio
import tempfile
import time
import uuid
from collections.abc import Callable, Mapping, Sequence
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path

from orchestrator.api.files.manifests import InvalidManifest, parse_manifests
from orchestrator.apimachinery.encoded import Object, encode_part
from orchestrator.bench.burner.api import ClusterApi
from orchestrator.bench.burner.cleanup import delete_job_objects
from orchestrator.bench.burner.job import JobRun, LoadOptions
from orchestrator.bench.burner.job_file import JobFile, load_job_file
from orchestrator.bench.burner.latency import add_reconciled_objects, check_thresholds, summarize_job
from orchestrator.bench.burner.operator_costs import count_foreign_objects, measure_idleness, measure_restart
from orchestrator.bench.burner.operator_requests import (
    BUSY_NOTE,
    OVERLAP_NOTE,
    UNKNOWN_SENDER_NOTE,
    describe_refusals,
    subtract_counts,
    wait_for_last_request,
)
from orchestrator.bench.burner.operator_start import OperatorStart, count_watches
from orchestrator.bench.burner.operators import Operators, name_commands, select_context
from orchestrator.bench.burner.own_cluster import ClusterOptions, OwnCluster, start_own_cluster
from orchestrator.bench.burner.plan import RUN_LABEL, JobPlan, Planner
from orchestrator.bench.burner.processes import read_cpu_seconds, read_peak_bytes
from orchestrator.bench.burner.readiness import describe_object, is_custom_group, list_stages
from orchestrator.bench.burner.results import ClusterFacts, JobResult, OperatorRequests, RunReport
from orchestrator.bench.burner.templates import read_text_file
from orchestrator.bench.burner.waste import find_worst_waste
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
    service_account: str = ""
    idle_seconds: float = 0.0
    """For how long the operators are observed after the jobs, before they are restarted. 0 skips both."""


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
        self._operators: Operators | None = None
        self._running_operators = AsyncExitStack()
        self._refusals = ""
        self._describe_activity: Callable[[], str] = str
        """Describes what the run is waiting for, for the message after a timeout."""
        started = datetime.now(UTC).isoformat(timespec="seconds")
        self._report = RunReport(str(options.file), started, ClusterFacts(""), describe_machine(), notes=notes)

    async def execute(self) -> RunReport:
        """Run the jobs. After a failure, the report has the error and the results of the jobs that have finished."""
        with tempfile.TemporaryDirectory(prefix="podium-bench-") as directory:
            await self._execute_in(Path(directory))
            if self._operators is not None and (self._options.keeps_logs or not self._report.has_passed):
                self._report.operator_logs = self._operators.keep_logs(with_last_lines=not self._report.has_passed)
        return self._report

    async def _execute_in(self, directory: Path) -> None:
        report = self._report
        self._timeout = asyncio.timeout(self._options.timeout_seconds)
        try:
            async with self._timeout, AsyncExitStack() as stack:
                api = await self._connect(stack, directory)
                if self._file.settings.cluster_health:
                    await _check_nodes(api)
                await self._apply_manifests(api)
                stack.push_async_callback(self._read_refusals)
                async with self._running_operators:
                    await self._start_operators(api, directory)
                    await self._run_jobs(api)
        except (BenchmarkError, KubeconfigError) as error:
            report.errors.append(str(error))
        except TimeoutError:
            problem = f"the run did not finish within --timeout ({self._options.timeout_seconds:g} s)"
            report.errors.append("; ".join(filter(None, (problem, self._describe_activity()))))
        if self._refusals and not any(self._refusals in error for error in report.errors):
            lines = report.errors if report.errors else report.notes
            lines.append(f"Permissions are missing: {self._refusals}.")
        if len(report.jobs) == len(self._plans):
            report.thresholds += check_thresholds(self._file.settings.measurements, report.jobs)

    async def _read_refusals(self) -> None:
        if self._options.service_account:
            with suppress(BenchmarkError):  # The cluster has ended, which has its own error.
                self._refusals = describe_refusals(await self._read_operator_requests() or ())

    async def _explain_stall(self) -> str:
        await self._read_refusals()
        return self._refusals and f"nothing has changed within --stall-timeout, and {self._refusals}"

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

    async def _start_operators(self, api: ClusterApi, directory: Path) -> None:
        options = self._options
        if not (commands := name_commands(options.operators, options.controllers)):
            return
        baseline = await count_watches(api)
        if options.kubeconfig is None:
            assert self._own_cluster is not None
            paths = {name: directory / f"operator-{number}.kubeconfig" for number, name in enumerate(commands)}
            await self._own_cluster.issue_kubeconfigs(paths, options.service_account)
            kubeconfigs = {name: str(path.absolute()) for name, path in paths.items()}
        else:
            kubeconfigs = dict.fromkeys(commands, select_context(options.kubeconfig, options.context, directory))
        self._operators = Operators(commands, kubeconfigs, directory)
        await self._running_operators.enter_async_context(self._operators.run(self._begin_activity))
        self._pids |= self._operators.pids
        self._operator_start = OperatorStart(api, baseline, list(self._operators.pids.values()))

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
            if plan is self._plans[-1] and self._operators is not None:
                await self._measure_operators(api, self._operators)
            if is_shared or plan is not self._plans[-1]:
                await self._clean_up(api, [plan] if plan.job.gc and plan.job.creates_objects else [])
        await self._clean_up(
            api, [plan for plan in creating_plans if is_shared and (self._file.settings.gc or plan.job.gc)]
        )

    async def _measure_operators(self, api: ClusterApi, operators: Operators) -> None:
        """Add what the operators cost beyond the jobs. In a temporary cluster, this may leave them stopped."""
        report, cluster = self._report, self._own_cluster
        report.operator_peak_bytes = read_peak_bytes(operators.pids)
        if cluster is None:
            return
        self._timeout.reschedule(None)  # These steps have their own limits, and are no part of a job.
        rows = await cluster.read_operator_requests()
        report.operator_watches = [row for row in rows if row.verb == "watch"]
        steps = [step for plan in self._plans for step in plan.list_distinct_steps()]
        custom_kinds = {step.kind for step in steps if is_custom_group(step.api_version.rpartition("/")[0])}
        foreign_objects = await count_foreign_objects(api, rows, custom_kinds or {step.kind for step in steps})
        if seconds := self._options.idle_seconds:
            self._begin_activity("counting the operator's requests while nothing changes")
            report.operator_idle = await measure_idleness(cluster, operators, seconds)
            await self._running_operators.aclose()
            try:
                report.operator_restart = await measure_restart(cluster, operators, self._begin_activity)
            except BenchmarkError as error:
                report.notes.append(f"The restart was not measured: {error}.")
        report.waste = find_worst_waste(report, foreign_objects)

    async def _clean_up(self, api: ClusterApi, plans: list[JobPlan]) -> None:
        for plan in reversed(plans):
            self._begin_activity(f"{plan.job.name}: cleaning up")
            await delete_job_objects(api, plan, namespaces_last=self._file.settings.deletion_strategy == "gvr")

    async def _run_job(self, api: ClusterApi, plan: JobPlan) -> None:
        job, earlier_retries = plan.job, api.retries
        load = replace(self._options.load, explain_stall=self._explain_stall)
        async with open_task_group() as group:
            run = JobRun(api, plan, self._file.settings.measurements + job.measurements, load, group)
            if self._operator_start is not None:
                run.notes |= await self._operator_start.wait_for_watches(plan, self._begin_activity)
            self._describe_activity = lambda: f"{job.name}: {run.describe_pending_objects()}"
            await run.prepare()
            requests_before = await self._read_operator_requests()
            cpu_before = await self._read_cpu_seconds()
            await run.execute()
            cpu_after = await self._read_cpu_seconds()
            await asyncio.sleep(job.job_pause)
            run.close()
        requests = None
        if requests_before is not None:  # The late work of an operator counts, both its requests and its CPU time.
            requests = subtract_counts(await self._wait_for_late_requests(plan, run), requests_before)
            cpu_after = await self._read_cpu_seconds()
        result = await summarize_job(api, job, run, api.retries - earlier_retries)
        result.operator_requests = requests
        cpu_seconds = map(_subtract_seconds, cpu_after, cpu_before, strict=True)
        result.cpu_seconds_by_process, result.cpu_seconds_by_actor = cpu_seconds
        add_reconciled_objects(result, run, has_operators=self._operator_start is not None)
        if self._own_cluster is None and result.objects is not None and UNKNOWN_SENDER_NOTE not in self._report.notes:
            self._report.notes.append(UNKNOWN_SENDER_NOTE)
        self._report.jobs.append(result)
        self._report.thresholds += check_thresholds(job.measurements, [result])
        if job.creates_objects and job.verify_objects:
            await self._verify_objects(api, plan, run, result)

    async def _wait_for_late_requests(self, plan: JobPlan, run: JobRun) -> list[OperatorRequests]:
        """Returns all requests so far. A job that does not wait for its objects is meant to overlap the next job."""
        assert self._own_cluster is not None
        if plan is not self._plans[-1] and run.has_unawaited_objects:
            run.notes.add(OVERLAP_NOTE)
        else:
            self._begin_activity(f"{plan.job.name}: waiting for the operator's last request")
            if not await wait_for_last_request(self._own_cluster.read_operator_requests, self._timeout):
                run.notes.add(BUSY_NOTE)
        return await self._own_cluster.read_operator_requests()

    async def _read_operator_requests(self) -> list[OperatorRequests] | None:
        """None if the run has no operators, or if its cluster cannot count their requests."""
        if self._own_cluster is None or self._operators is None:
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
