"""Runs one job: sends its requests at the job's rate, and waits for the objects."""

import asyncio
import math
import time
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass

from orchestrator.apimachinery.encoded import Object, encode_part
from orchestrator.bench.burner.api import CONFLICT, NOT_FOUND, ClusterApi, find_target
from orchestrator.bench.burner.churn import (
    CreatedObject,
    choose_namespaces,
    choose_oldest_objects,
    list_objects_of_namespaces,
)
from orchestrator.bench.burner.cleanup import wait_until_gone
from orchestrator.bench.burner.job_file import Measurement
from orchestrator.bench.burner.plan import (
    RUN_LABEL,
    JobPlan,
    Step,
    build_job_labels,
    format_labels,
    format_namespace,
    format_selector,
)
from orchestrator.bench.burner.readiness import (
    RULES,
    Rule,
    describe_object,
    describe_unschedulable_pods,
    explain_early_readiness,
    is_custom_group,
    is_ready_for_generation,
)
from orchestrator.bench.burner.selected_objects import SelectionWait
from orchestrator.bench.burner.watcher import KindWatcher, Write
from orchestrator.bench.failure import BenchmarkError
from orchestrator.client.client import decode_response
from orchestrator.client.kinds import NAMESPACES, PODS, REPLICASETS, Kind
from orchestrator.client.protocol import Options, PatchType, Request, Verb

PROGRESS_SECONDS = 0.5
STALL_CHECK_SECONDS = 5.0
"""After this long without a change, the job looks for pods that fit on no node."""
APPLY_OPTIONS = Options(field_manager="kube-controller-manager")
"""The field manager of kube-burner's apply patches."""
RESPONSE_SECONDS = 0.5
"""A job opens the connections that its ``qps`` keeps busy if each response takes this long."""


@dataclass(frozen=True, slots=True)
class LoadOptions:
    connections: int = 64
    """The most requests in flight."""
    watch_pods: bool = True
    stall_seconds: float = 300.0
    """A job fails if pods fit on no node and nothing has changed for this long."""
    show_progress: Callable[[str], object] = lambda text: None
    explain_stall: Callable[[], Awaitable[str]] = lambda: asyncio.sleep(0, "")
    """Returns another cause for which a job fails after ``stall_seconds``, or ""."""
    child_seconds: float = 30.0
    """How long a job waits for an operator's next object before it reports that objects are missing."""


class TokenBucket:
    """Allows ``burst`` requests at once, and ``rate`` requests per second on average."""

    def __init__(self, rate: float, burst: int) -> None:
        self._interval, self._burst = 1 / rate, burst
        self._full_at = float("-inf")
        self.has_delayed = False

    async def acquire(self) -> None:
        now = asyncio.get_running_loop().time()
        self._full_at = max(self._full_at, now) + self._interval
        if (delay := self._full_at - self._burst * self._interval - now) > 1e-6:
            self.has_delayed = True
            await asyncio.sleep(delay)


class JobRun:
    """Call ``prepare``, ``execute`` and ``close``. The tasks in ``group`` and all methods raise ``BenchmarkError``."""

    def __init__(
        self,
        api: ClusterApi,
        plan: JobPlan,
        measurements: list[Measurement],
        options: LoadOptions,
        group: asyncio.TaskGroup,
    ) -> None:
        self.writes: list[Write] = []
        self.refused_requests = 0
        """Requests for an object that already existed, or that was gone or changed."""
        self.watchers: dict[tuple[Kind, str], KindWatcher] = {}
        self.namespaces: set[str] = set()
        """The namespaces of the written objects. "" stands for objects without a namespace."""
        self.notes: set[str] = set()
        self.parents_with_children: set[str] = set()
        """The uids of the job's objects for which the children that ``waitOptions`` selects have become ready."""
        self.started_at = self.ended_at = 0.0
        self._api, self._plan, self._job, self._options, self._group = api, plan, plan.job, options, group
        self._measured_kinds = {measurement.kind for measurement in measurements}
        self.bucket = TokenBucket(plan.job.qps, plan.job.burst)
        self._slots = asyncio.Semaphore(options.connections)
        self._requests: set[asyncio.Task[None]] = set()
        self._background_tasks: list[asyncio.Task[None]] = []
        self._needs_namespaces = False
        """Whether a template names no namespace. Other templates may then rely on the job's namespace as well."""
        self._created_namespaces: dict[str, bool] = {}
        """Whether the job has created each of its namespaces. Churn never deletes a namespace that existed before."""
        self._created_objects: dict[str, CreatedObject] = {}
        """The objects that churn may delete, by uid, oldest first."""
        self._selections: dict[int, list[Object]] = {}
        self._parents: dict[tuple[int, str], set[str]] = {}
        """The uids of the new objects whose children the job has yet to wait for, by entry of ``objects`` and kind."""
        self._unawaited_kinds: set[str] = set()
        self._lacks_children = False
        """Whether a wait has given up on children. Later waits then do not expect any."""
        self._idle_seconds = 0.0
        """The time for which the last wait has expected objects in vain. The job's duration does not include it."""

    async def prepare(self) -> None:
        """Do everything that is not measured: discovery, the first lists, the watches and the connections."""
        if self._options.watch_pods and self._job.job_type not in ("delete", "read"):
            await self._start_watcher(PODS, "")
            if self._job.churn_config.is_enabled:  # Churn deletes the link between a Deployment and its pods.
                await self._start_watcher(REPLICASETS, "")
        for step in self._plan.list_distinct_steps():
            if not self._job.creates_objects:
                kind = await self._api.require_kind(step.api_version, step.kind)
                await self._find_watcher(step, kind)
                self._selections[id(step.spec)] = await self._select_objects(step, kind)
            elif served_kind := await self._api.find_kind(step.api_version, step.kind):
                await self._find_watcher(step, served_kind)
                self._needs_namespaces |= served_kind.namespaced and not step.namespace
        if self._job.creates_objects and self._job.pre_create_namespaces:
            for iteration in range(self._job.job_iterations):
                await self._ensure_namespace(iteration)
        requests = sum(
            len(self._selections.get(id(step.spec), [step])) for steps in self._plan.iterations for step in steps
        )
        in_flight = min(requests, self._options.connections, self._job.burst + self._job.qps * RESPONSE_SECONDS)
        await self._api.open_connections(math.ceil(in_flight) + 1)  # One more creates namespaces.

    @property
    def has_unawaited_objects(self) -> bool:
        return bool(self._unawaited_kinds)

    async def execute(self) -> None:
        self.started_at = time.perf_counter()
        monitor = self._group.create_task(self._monitor_progress())
        if self._job.creates_objects:
            await self._create_objects(dict(enumerate(self._plan.iterations)))
            if self._job.churn_config.is_enabled:
                await self._churn_objects()
        elif self._job.job_type == "patch" and self._job.execution_mode == "parallel":
            await self._change_objects_in_parallel()
        else:
            await self._change_objects_in_sequence()
        self.ended_at = time.perf_counter() - self._idle_seconds
        monitor.cancel()
        self._unawaited_kinds |= {kind for _, kind in self._parents}
        self._unawaited_kinds |= {kind.kind for (kind, _), watcher in self.watchers.items() if watcher.pending}
        if self._unawaited_kinds:
            self.notes.add(
                f"The job did not wait for its {' and '.join(sorted(self._unawaited_kinds))} objects, "
                "so the duration and the rates do not include the work of their controller."
            )

    def close(self) -> None:
        for task in self._background_tasks:
            task.cancel()

    async def _create_objects(self, iterations: dict[int, list[Step]], *, is_paced: bool = True) -> None:
        """Without ``is_paced``, nothing happens between the iterations, and the job always waits at the end."""
        job = self._job
        for iteration, steps in iterations.items():
            if self._needs_namespaces:
                await self._ensure_namespace(iteration)
            for step in steps:
                kind = await self._api.require_kind(step.api_version, step.kind)
                namespace = (step.namespace or await self._ensure_namespace(iteration)) if kind.namespaced else ""
                if job.job_type == "apply":
                    target = kind.target(namespace, step.name)
                    request = Request(Verb.PATCH, target, step.body, PatchType.APPLY, APPLY_OPTIONS)
                else:
                    request = Request(Verb.CREATE, kind.target(namespace), step.body)
                await self._start_request(step, kind, request, iteration=iteration)
            if is_paced and job.pod_wait and not job.wait_when_finished:
                await self._wait_for_objects(steps)
            if is_paced and job.job_iteration_delay:
                await asyncio.sleep(job.job_iteration_delay)
        await self._wait_for_responses()
        if job.wait_when_finished or not is_paced:
            await self._wait_for_objects(self._plan.list_distinct_steps())

    async def _churn_objects(self) -> None:
        job, churn = self._job, self._job.churn_config
        namespaces = [name for name, is_own in self._created_namespaces.items() if is_own]
        by_namespace = churn.mode == "namespaces"
        if not (namespaces if by_namespace else choose_oldest_objects(job, self._created_objects.values())):
            self.notes.add(f"The job has no {churn.mode} to churn.")
            return
        deadline, cycles, total = time.perf_counter() + (churn.duration or math.inf), 0, 0
        while cycles < (churn.cycles or math.inf) and time.perf_counter() < deadline:
            if by_namespace:
                chosen_namespaces = choose_namespaces(job, namespaces)
                objects = list_objects_of_namespaces(job, self._created_objects.values(), set(chosen_namespaces))
            else:
                chosen_namespaces, objects = [], choose_oldest_objects(job, self._created_objects.values())
            await self._delete_for_churn(chosen_namespaces, objects)
            await asyncio.sleep(churn.delete_delay)
            iterations: dict[int, list[Step]] = {}
            for obj in sorted(objects, key=lambda obj: (obj.iteration, job.objects.index(obj.step.spec))):
                iterations.setdefault(obj.iteration, []).append(obj.step)
            await self._create_objects(iterations, is_paced=by_namespace)
            await asyncio.sleep(churn.delay)
            cycles, total = cycles + 1, total + len(objects)
        self.notes.add(f"Churn cycles: {cycles:,}. Objects that were deleted and created again: {total:,}.")

    async def _delete_for_churn(self, namespaces: Sequence[str], objects: list[CreatedObject]) -> None:
        for obj in objects:
            del self._created_objects[obj.uid]
            self._parents.get((id(obj.step.spec), obj.step.kind), set()).discard(obj.uid)
            for watcher in self.watchers.values():
                watcher.stop_expecting(obj.uid)
        targets = [obj.target for obj in objects if not (namespaces and obj.target.namespace)]
        targets += [NAMESPACES.target("", name) for name in namespaces]
        options = Options() if namespaces else Options(propagation_policy="Foreground")
        for target in targets:
            await self.bucket.acquire()
            await self._api.send_tolerating(Request(Verb.DELETE, target, options=options), NOT_FOUND)
        for target in targets:
            await wait_until_gone(self._api, target)
        for name in namespaces:
            self._created_namespaces.pop(name, None)

    async def _change_objects_in_parallel(self) -> None:
        for steps in zip(*self._plan.iterations, strict=True):
            for step in steps:
                await self._start_changes(step, self._selections[id(step.spec)])
        await self._wait_for_objects(self._plan.iterations[0])

    async def _change_objects_in_sequence(self) -> None:
        job = self._job
        is_deletion = job.job_type == "delete"
        for steps in self._plan.iterations:
            for step in steps:
                kind = await self._api.require_kind(step.api_version, step.kind)
                objects = await self._select_objects(step, kind) if self.writes else self._selections[id(step.spec)]
                await self._start_changes(step, objects)
                await self._wait_for_responses()
                if job.wait_for_deletion if is_deletion else job.object_wait:
                    await self._wait_for_objects([] if is_deletion else [step])
                await asyncio.sleep(job.object_delay)
            if job.wait_when_finished and not is_deletion:
                await self._wait_for_objects(steps)
            await asyncio.sleep(job.job_iteration_delay)

    async def _select_objects(self, step: Step, kind: Kind) -> list[Object]:
        objects, _ = await self._api.list_objects(kind, format_selector(step.spec.label_selector))
        return objects

    async def _start_changes(self, step: Step, objects: list[Object]) -> None:
        kind = await self._api.require_kind(step.api_version, step.kind)
        if not objects:
            self.notes.add(f"No {step.kind} has the labels {format_selector(step.spec.label_selector)}.")
        for obj in objects:
            if self._job.job_type == "delete":
                request = Request(Verb.DELETE, find_target(kind, obj))
            elif self._job.job_type == "read":
                request = Request(Verb.GET, find_target(kind, obj))
            else:
                patch_type = PatchType(step.spec.patch_type.removeprefix("application/"))
                options = APPLY_OPTIONS if patch_type is PatchType.APPLY else Options()
                request = Request(Verb.PATCH, find_target(kind, obj), step.body, patch_type, options)
            await self._start_request(step, kind, request, obj["metadata"]["uid"])

    async def _ensure_namespace(self, iteration: int) -> str:
        job, name = self._job, format_namespace(self._job, iteration)
        if not name:
            raise BenchmarkError("the job needs the field namespace, because a template names no namespace")
        if name not in self._created_namespaces:
            labels = build_job_labels(job, self._plan.run_id) | format_labels(job.namespace_labels)
            metadata = {"name": name, "labels": labels, "annotations": format_labels(job.namespace_annotations)}
            body = encode_part({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
            response = await self._api.send_tolerating(Request(Verb.CREATE, NAMESPACES.target(""), body), CONFLICT)
            self._created_namespaces[name] = response is not None
        return name

    async def _start_request(
        self, step: Step, kind: Kind, request: Request, uid: str = "", *, iteration: int = 0
    ) -> None:
        watcher = await self._find_watcher(step, kind)
        await self._slots.acquire()
        await self.bucket.acquire()
        self.namespaces.add(request.target.namespace)
        task = self._group.create_task(self._send_request(step, kind, request, uid, watcher, iteration))
        self._requests.add(task)
        task.add_done_callback(self._requests.discard)

    async def _send_request(
        self, step: Step, kind: Kind, request: Request, uid: str, watcher: KindWatcher | None, iteration: int
    ) -> None:
        sent_at = time.perf_counter()
        response = await self._api.send_tolerating(request, *((CONFLICT, NOT_FOUND) if uid else (CONFLICT,)))
        responded_at = time.perf_counter()
        self._slots.release()
        if response is None:
            self.refused_requests += 1
            return
        obj = decode_response(response)
        metadata = obj.get("metadata") or {}
        write = Write(kind, metadata.get("uid", uid), metadata.get("generation", 0), sent_at, responded_at)
        self.writes.append(write)
        self._idle_seconds = 0.0
        if self._job.churn_config.is_enabled:
            target = kind.target(request.target.namespace, metadata["name"])
            self._created_objects[write.uid] = CreatedObject(step, iteration, target, write.uid)
        if watcher is not None and request.verb is Verb.DELETE:
            watcher.expect(write, None)
        elif watcher is not None and (rule := _find_own_rule(step, kind)):
            write.was_ready_at_once = is_ready_for_generation(obj, rule, write.generation)
            if write.was_ready_at_once:
                self.notes.add(explain_early_readiness(obj))
            watcher.expect(write, rule)
        elif request.verb is not Verb.GET:
            self._track_unwatched_write(step, write)

    def _track_unwatched_write(self, step: Step, write: Write) -> None:
        """Record a write whose own object will not show the end of its controller's work."""
        if self._job.job_type == "delete" or not (step.spec.wait and _selects_other_objects(step)):
            if is_custom_group(write.kind.group) or (write.kind.group, write.kind.kind) in RULES:
                self._unawaited_kinds.add(write.kind.kind)
        elif self._job.job_type == "patch" or write.generation > 1:
            self.notes.add(
                "The objects that waitOptions selects may have been ready from before the changes, "
                "so the duration and the rates may not include all the work of an operator."
            )
        else:
            self._parents.setdefault((id(step.spec), write.kind.kind), set()).add(write.uid)

    async def _find_watcher(self, step: Step, kind: Kind) -> KindWatcher | None:
        """The watcher of a step's objects, if the job waits for these objects or measures their conditions."""
        if self._job.job_type in ("delete", "read"):
            is_needed = self._job.job_type == "delete" and self._job.wait_for_deletion
        else:
            is_custom = is_custom_group(kind.group)
            is_needed = bool(_find_own_rule(step, kind) or (is_custom and step.spec.wait))
            is_needed = is_needed or kind.kind in self._measured_kinds
        if not is_needed:
            return None
        # A patch may change the selected labels, and one watch of pods serves both the waits and the latencies.
        has_run_label = self._job.creates_objects and kind != PODS
        selector = f"{RUN_LABEL}={self._plan.run_id}" if has_run_label else ""
        return self.watchers.get((kind, selector)) or await self._start_watcher(kind, selector)

    async def _start_watcher(self, kind: Kind, selector: str) -> KindWatcher:
        watcher = self.watchers[kind, selector] = KindWatcher(self._api, kind, selector)
        await watcher.list_objects()
        self._background_tasks.append(self._group.create_task(watcher.follow_changes()))
        return watcher

    async def _wait_for_responses(self) -> None:
        if self._requests:
            await asyncio.wait(self._requests)

    async def _wait_for_objects(self, steps: list[Step]) -> None:
        await self._wait_for_responses()
        try:
            async with asyncio.timeout(self._job.max_wait_timeout or None):
                for watcher in self.watchers.values():
                    await watcher.wait_until_done()
                for step in steps:
                    if step.spec.wait and _selects_other_objects(step):
                        await self._wait_for_other_objects(step)
        except TimeoutError:
            reason = await self._explain_pending_pods() or self.describe_pending_objects()
            raise BenchmarkError(f"maxWaitTimeout ({self._job.max_wait_timeout:g} s) has passed; {reason}") from None

    async def _wait_for_other_objects(self, step: Step) -> None:
        options = step.spec.wait_options
        default_version = "v1" if options.kind else step.api_version
        kind = await self._api.require_kind(options.api_version or default_version, options.kind or step.kind)
        selector = format_selector({RUN_LABEL: self._plan.run_id, **options.label_selector})
        rule = step.status_rule or RULES.get((kind.group, kind.kind))
        parents = self._parents.pop((id(step.spec), step.kind), set())
        patience = min(self._options.child_seconds, (self._job.max_wait_timeout or math.inf) / 2)
        selection = SelectionWait(self._api, kind, selector, parents)
        await selection.wait(rule or (lambda obj: True), 0.0 if self._lacks_children else patience)
        if not selection.selected_count:
            self.notes.add(f"waitOptions selects no {kind.kind} with the label {RUN_LABEL}.")
        self._idle_seconds = selection.idle_seconds
        self.parents_with_children |= parents - selection.childless
        if selection.childless:
            self._lacks_children = True
            self.notes.add(
                f"{len(selection.childless):,} of {len(parents):,} {step.kind} objects own no {kind.kind} that "
                "waitOptions selects, so the duration and the rates may not include all the work of an operator."
            )

    def describe_pending_objects(self) -> str:
        for watcher in self.watchers.values():
            for uid in watcher.pending.keys() & watcher.histories.keys():
                latest = watcher.histories[uid].latest
                example = describe_object(latest)
                if any(rule is not None and rule(latest) for _, rule in watcher.pending[uid]):
                    example += ", whose observedGeneration is older than the request"
                return f"the job still waits for {len(watcher.pending)} of its objects, such as {example}"
        return "the job has not finished"

    async def _explain_pending_pods(self) -> str:
        if self._job.job_type == "delete":
            return ""
        pods, _ = await self._api.list_objects(PODS, fields="spec.nodeName=")
        return describe_unschedulable_pods([pod for pod in pods if pod["metadata"]["namespace"] in self.namespaces])

    async def _monitor_progress(self) -> None:
        checked_at, reason = self.started_at, ""
        while True:
            await asyncio.sleep(PROGRESS_SECONDS)
            now, watchers = time.perf_counter(), self.watchers.values()
            responded_at = self.writes[-1].responded_at if self.writes else self.started_at
            idle_seconds = now - max([responded_at, *(watcher.last_event_at for watcher in watchers)])
            pending = sum(len(watcher.pending) for watcher in watchers)
            check_seconds = min(STALL_CHECK_SECONDS, self._options.stall_seconds)
            if idle_seconds < check_seconds:
                reason = ""
            elif now - checked_at >= check_seconds:
                checked_at, reason = now, await self._explain_pending_pods() or await self._options.explain_stall()
                if reason and idle_seconds >= self._options.stall_seconds:
                    raise BenchmarkError(reason)
            state = reason or f"requests done: {len(self.writes):,}, objects to wait for: {pending:,}"
            self._options.show_progress(f"{self._job.name}: {now - self.started_at:.0f} s, {state}")


def _selects_other_objects(step: Step) -> bool:
    return bool(step.spec.wait_options.kind or step.spec.wait_options.label_selector)


def _find_own_rule(step: Step, kind: Kind) -> Rule | None:
    """The rule that the written object itself must satisfy."""
    if not step.spec.wait or _selects_other_objects(step):
        return None
    return step.status_rule or RULES.get((kind.group, kind.kind))
