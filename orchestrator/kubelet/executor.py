"""Executes the actions of a plan on the runtime and records their results in the pod's observed state."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Coroutine
from typing import Any

import msgspec

from actors import Clock
from orchestrator.apimachinery.encoded import encode_part
from orchestrator.kubelet import action
from orchestrator.kubelet.action import Action
from orchestrator.kubelet.backoff import raised
from orchestrator.kubelet.end import MIN_GRACE_SECONDS
from orchestrator.kubelet.hook import Hooks
from orchestrator.kubelet.materials import Devices, Materials
from orchestrator.kubelet.observed import Failure, Memory, Stopping
from orchestrator.kubelet.pod import Container
from orchestrator.kubelet.record import Record
from orchestrator.kubelet.reporter import Reporter
from orchestrator.kubelet.resize import WHOLE, granted
from orchestrator.kubelet.resizer import Resizer
from orchestrator.kubelet.restart import restart_at, restarts
from orchestrator.kubelet.runtime.errors import ImageFailure, RuntimeFailure
from orchestrator.kubelet.runtime.runtime import EnsureImage, FindLogins, Logins, Runtime, Sandbox, SandboxConfig, State
from orchestrator.kubelet.sandbox import unreachable
from orchestrator.kubelet.status import Host, pod_status
from orchestrator.kubelet.support import refusals, unenforced

RETRY_SECONDS = 2.0
"""Delay before a failed volume, sandbox or container configuration is tried again."""
PRESENT = 'Container image "{}" already present on machine'
HOOK_SECONDS = 120.0
"""Timeout of a postStart hook."""
MAX_SANDBOXES = 5
"""The most sandboxes of a node that may hold or wait for one of the runtime's start slots.

Without this limit, a burst of pods would start all of its sandboxes before its first container.
"""

STARTS = (action.PrepareVolumes, action.CreateSandbox, action.RunContainer)
UNBOUNDED = contextlib.nullcontext()

Spawn = Callable[[Coroutine[Any, Any, None], str], object]
Poke = Callable[[str], None]

replace = msgspec.structs.replace


class Executor:
    """One per kubelet. ``spawn`` starts a background task; ``poke`` requests another plan for a pod."""

    __slots__ = (
        "_clock",
        "_ensure",
        "_hooks",
        "_host",
        "_materials",
        "_poke",
        "_report",
        "_resizer",
        "_runtime",
        "_sandboxes",
        "_spawn",
    )

    def __init__(
        self,
        runtime: Runtime,
        materials: Materials,
        hooks: Hooks,
        resizer: Resizer,
        reporter: Reporter,
        clock: Clock,
        host: Host,
        *,
        spawn: Spawn,
        poke: Poke,
        ensure: EnsureImage,
    ) -> None:
        self._ensure = ensure
        self._runtime = runtime
        self._sandboxes = asyncio.Semaphore(MAX_SANDBOXES) if runtime.starts else UNBOUNDED
        self._materials = materials
        self._hooks = hooks
        self._resizer = resizer
        self._report = reporter
        self._clock = clock
        self._host = host
        self._spawn = spawn
        self._poke = poke

    async def run(self, record: Record, actions: tuple[Action, ...]) -> None:
        """Execute the actions in order. The first failure is recorded and ends the run, as does a deletion of the pod
        before its start."""
        does_io = self._runtime.does_io
        for step in actions:
            if does_io and type(step) in STARTS and self._is_unwanted(record):
                return
            try:
                await STEPS[type(step)](self, record, step)
            except RuntimeFailure as failure:
                self._failed(record, step, failure)
                return

    def _is_unwanted(self, record: Record) -> bool:
        """Whether the pod was deleted or evicted, or its node was stopped, while it waited for its start."""
        return record.observed.ending(record.pod())

    def _failed(self, record: Record, step: Action, failure: RuntimeFailure) -> None:
        now = self._clock.time()
        if isinstance(step, action.RunContainer):
            self._container_failed(record, step.name, failure, now)
            return
        reason = {action.PrepareVolumes: "FailedMount", action.CreateSandbox: "FailedCreatePodSandBox"}.get(
            type(step), failure.reason
        )
        record.observed.failure = Failure(reason, failure.message, now, retry_at=now + RETRY_SECONDS)
        self._report.warning(record, reason, failure.message)

    def _container_failed(self, record: Record, name: str, failure: RuntimeFailure, now: float) -> None:
        memory = record.observed.of(name)
        if isinstance(failure, ImageFailure):
            memory.image_backoff = raised(memory.image_backoff, now)
            retry_at = now + memory.image_backoff.seconds
            shown = "" if failure.reason in ("ErrImageNeverPull", "InvalidImageName") else "ImagePullBackOff"
            memory.failure = Failure(failure.reason, failure.message, now, shown, retry_at)
            self._report.warning(record, "Failed", failure.message, name)
            self._report.warning(record, "Failed", f"Error: {failure.reason}", name)
            if shown:
                container = record.pod().container(name)
                image = container.image if container is not None else ""
                self._report.normal(record, "BackOff", f'Back-off pulling image "{image}"', name)
            return
        memory.failure = Failure(failure.reason, failure.message, now, retry_at=now + RETRY_SECONDS)
        self._report.warning(record, "Failed", f"Error: {failure.message}", name)

    def report_back_off(self, record: Record, now: float) -> None:
        """Record one Event for each exit after which the container's restart is delayed."""
        pod, observed = record.pod(), record.observed
        for name, memory in observed.memory.items():
            container, seen = pod.container(name), observed.containers.get(name)
            if container is None or seen is None or seen.state is not State.EXITED or memory.reported == seen.attempt:
                continue
            init = container in pod.init_containers()
            if now < restart_at(memory, seen) and restarts(pod, container, seen.exit_code, init=init):
                memory.reported = seen.attempt
                where = f"{record.name}_{record.namespace}({record.uid})"
                message = f"Back-off restarting failed container {name} in pod {where}"
                self._report.warning(record, "BackOff", message, name)

    async def _prepare(self, record: Record, step: action.PrepareVolumes) -> None:
        obj = self._object(record)
        if obj and record.observed.failure is None:
            self._materials.expire()
        await self._materials.prepare(record.pod(), obj)
        record.observed.volumes_ready = True
        record.observed.failure = None

    def _object(self, record: Record) -> dict[str, Any]:
        if record.needs_object is None:
            record.needs_object = self._materials.needs_object(record.pod())
        return record.object() if record.needs_object else {}

    async def _create_sandbox(self, record: Record, step: action.CreateSandbox) -> None:
        obj = self._object(record)
        if obj:
            self._check(obj["spec"], "FailedCreatePodSandBox")
        pod, resize, whole = record.pod(), record.observed.resize, None
        if resize is not None:
            pod, obj = granted(pod, obj, resize)
            whole = resize.allocated.get(WHOLE)
        config = await self._materials.sandbox(pod, obj, attempt=step.attempt)
        async with self._sandboxes, self._runtime.starts or UNBOUNDED:
            if self._runtime.does_io and self._is_unwanted(record):
                return
            sandbox = await self._runtime.create_sandbox(config)
        record.observed.sandbox = sandbox
        record.observed.failure = None
        if resize is not None and whole is not None:
            self._resizer.changed(record, resize, WHOLE, whole)
        self._explain(record, obj, config, sandbox)

    def _explain(self, record: Record, obj: dict[str, Any], config: SandboxConfig, sandbox: Sandbox) -> None:
        """Record a warning Event for each feature that the pod asks for and does not get."""
        support, name = self._runtime.support, self._runtime.name
        if obj and (found := unenforced(obj["spec"], support)):
            self._report.warning(record, "NotEnforced", f"The {name} runtime does not enforce {'; '.join(found)}")
        ports = config.ports if support.kernel_ports else ()
        if self._host.ipv6 and not sandbox.ipv6 and not record.pod().spec.host_network:
            text = f"The network of the {name} runtime has no IPv6, so the pod has one address"
            self._report.warning(record, "NoIPv6Address", text)
            ports = tuple(port for port in ports if port.address != self._host.ipv6)
        for text in unreachable(ports, sandbox.addresses):
            self._report.warning(record, "HostPortUnreachable", text)

    def _check(self, spec: dict[str, Any], reason: str) -> None:
        """Raise ``RuntimeFailure`` if the runtime does not support a field of a pod spec."""
        found = refusals(spec, self._runtime.support)
        if found:
            raise RuntimeFailure(reason, f"the {self._runtime.name} runtime does not support {'; '.join(found)}")

    async def _stop_sandbox(self, record: Record, step: action.StopSandbox) -> None:
        await self._runtime.stop_sandbox(record.uid)
        if isinstance(self._materials, Devices):
            await self._materials.release(record.uid)

    async def _run_container(self, record: Record, step: action.RunContainer) -> None:
        pod, observed = record.pod(), record.observed
        obj = self._object(record)
        resize, size = observed.resize, None
        if resize is not None:
            pod, obj = granted(pod, obj, resize)
            size = resize.allocated.get(step.name)
        container = pod.container(step.name)
        assert container is not None, step.name
        # Ephemeral containers are added after the pod's spec was checked.
        if obj and container in pod.ephemeral_containers():
            self._check({"ephemeralContainers": obj["spec"]["ephemeralContainers"]}, "CreateContainerConfigError")
        image_id = await self._image(record, container)
        config = await self._materials.container(
            pod, obj, step.name, attempt=step.attempt, image_id=image_id, sandbox=observed.sandbox
        )
        async with self._runtime.starts or UNBOUNDED:
            if self._runtime.does_io and self._is_unwanted(record):
                return
            container_id = await self._runtime.create_container(record.uid, config)
            self._report.normal(record, "Created", f"Container created: {step.name}", step.name)
            memory = self._next_attempt(record, container, step.attempt)
            await self._runtime.start_container(container_id)
        if resize is not None and size is not None:
            self._resizer.changed(record, resize, step.name, size)
        self._report.normal(record, "Started", f"Container started: {step.name}", step.name)
        if memory is not None and memory.post_start:
            self._spawn(self._post_start(record, container, container_id), f"post-start {record.title} {step.name}")

    async def _image(self, record: Record, container: Container) -> str:
        find, image = self._materials.logins(record), container.image
        if find is not None:
            return await self._pull(record, container, find)
        memory = record.observed.memory.get(container.name)
        if memory is not None and memory.failure is not None and memory.failure.backoff_reason:
            self._report.normal(record, "Pulling", f'Pulling image "{image}"', container.name)
        image_id = await self._runtime.ensure_image(image, container.image_pull_policy)
        self._report.normal(record, "Pulled", PRESENT.format(image), container.name)
        return image_id

    async def _pull(self, record: Record, container: Container, find: FindLogins) -> str:
        """Provide an image, pulling it if needed. The runtime signals a pull by asking for credentials."""
        image, began = container.image, 0.0

        async def find_and_tell(name: str) -> Logins:
            nonlocal began
            if not began:
                began = self._clock.monotonic()
                self._report.normal(record, "Pulling", f'Pulling image "{image}"', container.name)
            return await find(name)

        image_id = await self._ensure(image, container.image_pull_policy, find_and_tell)
        message = PRESENT.format(image)
        if began:
            message = f'Successfully pulled image "{image}" in {self._clock.monotonic() - began:.3g}s'
        self._report.normal(record, "Pulled", message, container.name)
        return image_id

    def _next_attempt(self, record: Record, container: Container, attempt: int) -> Memory | None:
        """Reset and return the kubelet's notes (``Memory``) on a container for a new attempt.

        Returns None for a first attempt that has no postStart hook and no notes yet.
        """
        hook = container.lifecycle is not None and container.lifecycle.post_start is not None
        if attempt == 0 and not hook and container.name not in record.observed.memory:
            return None
        memory = record.observed.of(container.name)
        if attempt > 0:
            memory.backoff = raised(memory.backoff, self._clock.time())
        memory.failure, memory.stopping, memory.probing, memory.unhealthy = None, None, None, ""
        memory.attempt, memory.post_start = attempt, hook
        return memory

    async def _post_start(self, record: Record, container: Container, container_id: str) -> None:
        assert container.lifecycle is not None
        hook = container.lifecycle.post_start
        assert hook is not None
        problem = await self._hooks.run(
            container, hook, container_id=container_id, ip=self._ip(record), seconds=HOOK_SECONDS
        )
        memory = record.observed.of(container.name)
        memory.post_start = False
        if problem:
            self._report.warning(record, "FailedPostStartHook", f"PostStartHook failed: {problem}", container.name)
            memory.unhealthy = "FailedPostStartHook"
        self._poke(record.uid)

    async def _stop_container(self, record: Record, step: action.StopContainer) -> None:
        now = self._clock.time()
        container = record.pod().container(step.name)
        seen = record.observed.containers[step.name]
        memory = record.observed.of(step.name)
        hook = container.lifecycle.pre_stop if container is not None and container.lifecycle is not None else None
        memory.stopping = Stopping(now, step.deadline, hook=hook is not None and step.deadline > now)
        self._report.normal(record, "Killing", step.message, step.name)
        if step.deadline <= now:
            await self._kill(memory, seen.id)
        elif hook is not None and container is not None:
            self._spawn(self._pre_stop(record, container, seen.id), f"pre-stop {record.title} {step.name}")
        else:
            await self._signal(memory, seen.id)

    async def _pre_stop(self, record: Record, container: Container, container_id: str) -> None:
        assert container.lifecycle is not None
        hook, memory = container.lifecycle.pre_stop, record.observed.of(container.name)
        assert hook is not None
        assert memory.stopping is not None
        seconds = memory.stopping.deadline - self._clock.time()
        problem = await self._hooks.run(
            container, hook, container_id=container_id, ip=self._ip(record), seconds=seconds
        )
        if problem:
            self._report.warning(record, "FailedPreStopHook", f"PreStopHook failed: {problem}", container.name)
        if memory.stopping is not None:
            memory.stopping = replace(memory.stopping, hook=False)
            self._poke(record.uid)

    async def _signal_container(self, record: Record, step: action.SignalContainer) -> None:
        memory = record.observed.of(step.name)
        assert memory.stopping is not None
        memory.stopping = replace(memory.stopping, spared_until=self._clock.time() + MIN_GRACE_SECONDS)
        await self._signal(memory, record.observed.containers[step.name].id)

    async def _kill_container(self, record: Record, step: action.KillContainer) -> None:
        await self._kill(record.observed.of(step.name), record.observed.containers[step.name].id)

    async def _signal(self, memory: Memory, container_id: str) -> None:
        assert memory.stopping is not None
        stopping = memory.stopping = replace(memory.stopping, asked=True)
        began = self._clock.monotonic()
        await self._runtime.stop_container(container_id)
        if self._runtime.does_io:
            memory.stopping = replace(stopping, late=self._clock.monotonic() - began)

    async def _kill(self, memory: Memory, container_id: str) -> None:
        assert memory.stopping is not None
        memory.stopping = replace(memory.stopping, asked=True, killed=True)
        await self._runtime.kill_container(container_id)

    async def _remove_container(self, record: Record, step: action.RemoveContainer) -> None:
        await self._runtime.remove_container(step.container_id)

    async def _resize_container(self, record: Record, step: action.ResizeContainer) -> None:
        await self._resizer.change(record, step.name)

    async def _resize_pod(self, record: Record, step: action.ResizePod) -> None:
        await self._resizer.change_pod(record, grow=step.grow)

    async def _reset_containers(self, record: Record, step: action.ResetContainers) -> None:
        for name, seen in record.observed.containers.items():
            memory = record.observed.of(name)
            memory.next_attempt = seen.attempt + 1
            memory.backoff = raised(memory.backoff, self._clock.time())
        for container_id in step.container_ids:
            await self._runtime.remove_container(container_id)

    async def _remove_pod(self, record: Record, step: action.RemovePod) -> None:
        if not record.observed.gone and (
            self._runtime.does_io or self._report.is_detailed or _needs_last_status(record)
        ):
            record.final = encode_part(pod_status(record.pod(), record.observed, self._host, self._clock.time()))
        await self._runtime.remove_pod(record.uid)
        await self._materials.forget(record.uid)
        if record.observed.gone:
            record.finished = True

    async def _delete_pod(self, record: Record, step: action.DeletePod) -> None:
        record.finished = True

    def _ip(self, record: Record) -> str:
        sandbox = record.observed.sandbox
        return sandbox.ip if sandbox is not None and sandbox.ip else self._host.ip


def _needs_last_status(record: Record) -> bool:
    """Whether a pod gets a last status before its object is deleted even on a node of a large simulated cluster.

    Finalizers, Jobs and failures need it. It is skipped for a pod with ``restartPolicy: Always`` whose containers
    exited with 0, which saves one of the three writes of a deletion.
    """
    pod = record.pod()
    if pod.metadata.finalizers or pod.spec.restart_policy != "Always":
        return True
    return any(seen.exit_code for seen in record.observed.containers.values())


STEPS: dict[type[Action], Callable[[Executor, Record, Any], Coroutine[Any, Any, None]]] = {
    action.PrepareVolumes: Executor._prepare,
    action.CreateSandbox: Executor._create_sandbox,
    action.StopSandbox: Executor._stop_sandbox,
    action.RunContainer: Executor._run_container,
    action.StopContainer: Executor._stop_container,
    action.SignalContainer: Executor._signal_container,
    action.KillContainer: Executor._kill_container,
    action.RemoveContainer: Executor._remove_container,
    action.ResetContainers: Executor._reset_containers,
    action.ResizeContainer: Executor._resize_container,
    action.ResizePod: Executor._resize_pod,
    action.RemovePod: Executor._remove_pod,
    action.DeletePod: Executor._delete_pod,
}
"""The method that executes each action."""
