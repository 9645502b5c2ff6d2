"""Executes the actions of a plan on the runtime and records their results in the pod's observed state."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Coroutine
from typing import Any

import msgspec

from actors import Clock
from orchestrator.apimachinery.encoded import encode_part
from orchestrator.kubelet.container_config.sandbox import explain_unreachable_ports
from orchestrator.kubelet.pods import action
from orchestrator.kubelet.pods.action import Action
from orchestrator.kubelet.pods.backoff import increase_backoff
from orchestrator.kubelet.pods.events import PodEventReporter
from orchestrator.kubelet.pods.hook import HookRunner
from orchestrator.kubelet.pods.observed import ContainerState, StartFailure, StopProgress
from orchestrator.kubelet.pods.pod import Container
from orchestrator.kubelet.pods.resize import POD_LEVEL, with_granted_resources
from orchestrator.kubelet.pods.resizer import Resizer
from orchestrator.kubelet.pods.restart import next_restart_time, should_restart
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.pods.termination_plan import MIN_GRACE_SECONDS
from orchestrator.kubelet.runtime.errors import ImageFailure, RuntimeFailure
from orchestrator.kubelet.runtime.runtime import (
    EnsureImage,
    FindLogins,
    Logins,
    RunState,
    Runtime,
    Sandbox,
    SandboxConfig,
)
from orchestrator.kubelet.status.pod_status import HostInfo, pod_status
from orchestrator.kubelet.support import unenforced_fields, unsupported_fields
from orchestrator.kubelet.volumes.volume_manager import DeviceProvider, VolumeManager

RETRY_SECONDS = 2.0
"""Delay before a failed volume, sandbox or container configuration is tried again."""
IMAGE_PRESENT_MESSAGE = 'Container image "{}" already present on machine'
HOOK_SECONDS = 120.0
"""Timeout of a postStart hook."""
MAX_SANDBOXES = 5
"""The most sandboxes of a node that may hold or wait for one of the runtime's start slots.

Without this limit, a burst of pods would start all of its sandboxes before its first container.
"""

START_ACTIONS = (action.PrepareVolumes, action.CreateSandbox, action.RunContainer)
UNBOUNDED = contextlib.nullcontext()

SpawnTask = Callable[[Coroutine[Any, Any, None], str], object]
RequestSync = Callable[[str], None]

replace = msgspec.structs.replace


class ActionExecutor:
    """Executes the actions of pod plans; there is one per kubelet.

    ``spawn`` starts a background task; ``request_sync`` requests another plan for a pod.
    """

    __slots__ = (
        "_clock",
        "_ensure_image",
        "_hooks",
        "_host",
        "_reporter",
        "_request_sync",
        "_resizer",
        "_runtime",
        "_sandboxes",
        "_spawn",
        "_volume_manager",
    )

    def __init__(
        self,
        runtime: Runtime,
        volume_manager: VolumeManager,
        hooks: HookRunner,
        resizer: Resizer,
        reporter: PodEventReporter,
        clock: Clock,
        host: HostInfo,
        *,
        spawn: SpawnTask,
        request_sync: RequestSync,
        ensure_image: EnsureImage,
    ) -> None:
        self._ensure_image = ensure_image
        self._runtime = runtime
        self._sandboxes = asyncio.Semaphore(MAX_SANDBOXES) if runtime.starts else UNBOUNDED
        self._volume_manager = volume_manager
        self._hooks = hooks
        self._resizer = resizer
        self._reporter = reporter
        self._clock = clock
        self._host = host
        self._spawn = spawn
        self._request_sync = request_sync

    async def run(self, record: PodState, actions: tuple[Action, ...]) -> None:
        """Execute the actions in order. The first failure is recorded and ends the run, as does a deletion of the pod
        before its start."""
        does_io = self._runtime.does_io
        for step in actions:
            if does_io and type(step) in START_ACTIONS and self._is_pod_ending(record):
                return
            try:
                await ACTION_HANDLERS[type(step)](self, record, step)
            except RuntimeFailure as failure:
                self._record_failure(record, step, failure)
                return

    def _is_pod_ending(self, record: PodState) -> bool:
        """Whether the pod was deleted or evicted, or its node was stopped, while it waited for its start."""
        return record.observed.is_ending(record.pod())

    def _record_failure(self, record: PodState, step: Action, failure: RuntimeFailure) -> None:
        now = self._clock.time()
        if isinstance(step, action.RunContainer):
            self._record_container_failure(record, step.name, failure, now)
            return
        reason = {action.PrepareVolumes: "FailedMount", action.CreateSandbox: "FailedCreatePodSandBox"}.get(
            type(step), failure.reason
        )
        record.observed.failure = StartFailure(reason, failure.message, now, retry_at=now + RETRY_SECONDS)
        self._reporter.warning(record, reason, failure.message)

    def _record_container_failure(self, record: PodState, name: str, failure: RuntimeFailure, now: float) -> None:
        local_state = record.observed.container_state(name)
        if isinstance(failure, ImageFailure):
            local_state.image_backoff = increase_backoff(local_state.image_backoff, now)
            retry_at = now + local_state.image_backoff.seconds
            backoff_reason = "" if failure.reason in ("ErrImageNeverPull", "InvalidImageName") else "ImagePullBackOff"
            local_state.failure = StartFailure(failure.reason, failure.message, now, backoff_reason, retry_at)
            self._reporter.warning(record, "Failed", failure.message, name)
            self._reporter.warning(record, "Failed", f"Error: {failure.reason}", name)
            if backoff_reason:
                container = record.pod().container(name)
                image = container.image if container is not None else ""
                self._reporter.normal(record, "BackOff", f'Back-off pulling image "{image}"', name)
            return
        local_state.failure = StartFailure(failure.reason, failure.message, now, retry_at=now + RETRY_SECONDS)
        self._reporter.warning(record, "Failed", f"Error: {failure.message}", name)

    def report_back_off(self, record: PodState, now: float) -> None:
        """Record one Event for each exit after which the container's restart is delayed."""
        pod, observed = record.pod(), record.observed
        for name, local_state in observed.memory.items():
            container, current = pod.container(name), observed.containers.get(name)
            if (
                container is None
                or current is None
                or current.state is not RunState.EXITED
                or local_state.reported == current.attempt
            ):
                continue
            init = container in pod.init_containers()
            if now < next_restart_time(local_state, current) and should_restart(
                pod, container, current.exit_code, init=init
            ):
                local_state.reported = current.attempt
                pod_text = f"{record.name}_{record.namespace}({record.uid})"
                message = f"Back-off restarting failed container {name} in pod {pod_text}"
                self._reporter.warning(record, "BackOff", message, name)

    async def _prepare_volumes(self, record: PodState, step: action.PrepareVolumes) -> None:
        obj = self._full_object_if_needed(record)
        if obj and record.observed.failure is None:
            self._volume_manager.expire_cache()
        await self._volume_manager.prepare_volumes(record.pod(), obj)
        record.observed.volumes_ready = True
        record.observed.failure = None

    def _full_object_if_needed(self, record: PodState) -> dict[str, Any]:
        if record.needs_object is None:
            record.needs_object = self._volume_manager.needs_object(record.pod())
        return record.object() if record.needs_object else {}

    async def _create_sandbox(self, record: PodState, step: action.CreateSandbox) -> None:
        obj = self._full_object_if_needed(record)
        if obj:
            self._check_runtime_support(obj["spec"], "FailedCreatePodSandBox")
        pod, resize, pod_size = record.pod(), record.observed.resize, None
        if resize is not None:
            pod, obj = with_granted_resources(pod, obj, resize)
            pod_size = resize.allocated.get(POD_LEVEL)
        config = await self._volume_manager.build_sandbox_config(pod, obj, attempt=step.attempt)
        async with self._sandboxes, self._runtime.starts or UNBOUNDED:
            if self._runtime.does_io and self._is_pod_ending(record):
                return
            sandbox = await self._runtime.create_sandbox(config)
        record.observed.sandbox = sandbox
        record.observed.failure = None
        if resize is not None and pod_size is not None:
            self._resizer.record_actuated(record, resize, POD_LEVEL, pod_size)
        self._warn_about_missing_features(record, obj, config, sandbox)

    def _warn_about_missing_features(
        self, record: PodState, obj: dict[str, Any], config: SandboxConfig, sandbox: Sandbox
    ) -> None:
        """Record a warning Event for each feature that the pod asks for and does not get."""
        support, name = self._runtime.support, self._runtime.name
        if obj and (found := unenforced_fields(obj["spec"], support)):
            self._reporter.warning(record, "NotEnforced", f"The {name} runtime does not enforce {'; '.join(found)}")
        ports = config.ports if support.kernel_ports else ()
        if self._host.ipv6 and not sandbox.ipv6 and not record.pod().spec.host_network:
            text = f"The network of the {name} runtime has no IPv6, so the pod has one address"
            self._reporter.warning(record, "NoIPv6Address", text)
            ports = tuple(port for port in ports if port.address != self._host.ipv6)
        for text in explain_unreachable_ports(ports, sandbox.addresses):
            self._reporter.warning(record, "HostPortUnreachable", text)

    def _check_runtime_support(self, spec: dict[str, Any], reason: str) -> None:
        """Raise ``RuntimeFailure`` if the runtime does not support a field of a pod spec."""
        unsupported = unsupported_fields(spec, self._runtime.support)
        if unsupported:
            raise RuntimeFailure(reason, f"the {self._runtime.name} runtime does not support {'; '.join(unsupported)}")

    async def _stop_sandbox(self, record: PodState, step: action.StopSandbox) -> None:
        await self._runtime.stop_sandbox(record.uid)
        if isinstance(self._volume_manager, DeviceProvider):
            await self._volume_manager.release(record.uid)

    async def _run_container(self, record: PodState, step: action.RunContainer) -> None:
        pod, observed = record.pod(), record.observed
        obj = self._full_object_if_needed(record)
        resize, size = observed.resize, None
        if resize is not None:
            pod, obj = with_granted_resources(pod, obj, resize)
            size = resize.allocated.get(step.name)
        container = pod.container(step.name)
        assert container is not None, step.name
        # Ephemeral containers are added after the pod's spec was checked.
        if obj and container in pod.ephemeral_containers():
            self._check_runtime_support(
                {"ephemeralContainers": obj["spec"]["ephemeralContainers"]}, "CreateContainerConfigError"
            )
        image_id = await self._provide_image(record, container)
        config = await self._volume_manager.build_container_config(
            pod, obj, step.name, attempt=step.attempt, image_id=image_id, sandbox=observed.sandbox
        )
        async with self._runtime.starts or UNBOUNDED:
            if self._runtime.does_io and self._is_pod_ending(record):
                return
            container_id = await self._runtime.create_container(record.uid, config)
            self._reporter.normal(record, "Created", f"Container created: {step.name}", step.name)
            local_state = self._reset_for_attempt(record, container, step.attempt)
            await self._runtime.start_container(container_id)
        if resize is not None and size is not None:
            self._resizer.record_actuated(record, resize, step.name, size)
        self._reporter.normal(record, "Started", f"Container started: {step.name}", step.name)
        if local_state is not None and local_state.post_start:
            self._spawn(
                self._run_post_start_hook(record, container, container_id), f"post-start {record.title} {step.name}"
            )

    async def _provide_image(self, record: PodState, container: Container) -> str:
        find_logins, image = self._volume_manager.login_finder(record), container.image
        if find_logins is not None:
            return await self._ensure_image_with_logins(record, container, find_logins)
        local_state = record.observed.memory.get(container.name)
        if local_state is not None and local_state.failure is not None and local_state.failure.backoff_reason:
            self._reporter.normal(record, "Pulling", f'Pulling image "{image}"', container.name)
        image_id = await self._runtime.ensure_image(image, container.image_pull_policy)
        self._reporter.normal(record, "Pulled", IMAGE_PRESENT_MESSAGE.format(image), container.name)
        return image_id

    async def _ensure_image_with_logins(self, record: PodState, container: Container, find_logins: FindLogins) -> str:
        """Provide an image, pulling it if needed. The runtime signals a pull by asking for credentials."""
        image, pull_start = container.image, 0.0

        async def report_pull_and_find_logins(name: str) -> Logins:
            nonlocal pull_start
            if not pull_start:
                pull_start = self._clock.monotonic()
                self._reporter.normal(record, "Pulling", f'Pulling image "{image}"', container.name)
            return await find_logins(name)

        image_id = await self._ensure_image(image, container.image_pull_policy, report_pull_and_find_logins)
        message = IMAGE_PRESENT_MESSAGE.format(image)
        if pull_start:
            message = f'Successfully pulled image "{image}" in {self._clock.monotonic() - pull_start:.3g}s'
        self._reporter.normal(record, "Pulled", message, container.name)
        return image_id

    def _reset_for_attempt(self, record: PodState, container: Container, attempt: int) -> ContainerState | None:
        """Reset and return the kubelet's notes (``ContainerState``) on a container for a new attempt.

        Returns None for a first attempt that has no postStart hook and no notes yet.
        """
        has_hook = container.lifecycle is not None and container.lifecycle.post_start is not None
        if attempt == 0 and not has_hook and container.name not in record.observed.memory:
            return None
        local_state = record.observed.container_state(container.name)
        if attempt > 0:
            local_state.backoff = increase_backoff(local_state.backoff, self._clock.time())
        local_state.failure, local_state.stopping, local_state.probing, local_state.unhealthy = None, None, None, ""
        local_state.attempt, local_state.post_start = attempt, has_hook
        return local_state

    async def _run_post_start_hook(self, record: PodState, container: Container, container_id: str) -> None:
        assert container.lifecycle is not None
        hook = container.lifecycle.post_start
        assert hook is not None
        error = await self._hooks.run(
            container, hook, container_id=container_id, ip=self._pod_ip(record), seconds=HOOK_SECONDS
        )
        local_state = record.observed.container_state(container.name)
        local_state.post_start = False
        if error:
            self._reporter.warning(record, "FailedPostStartHook", f"PostStartHook failed: {error}", container.name)
            local_state.unhealthy = "FailedPostStartHook"
        self._request_sync(record.uid)

    async def _stop_container(self, record: PodState, step: action.StopContainer) -> None:
        now = self._clock.time()
        container = record.pod().container(step.name)
        current = record.observed.containers[step.name]
        local_state = record.observed.container_state(step.name)
        hook = container.lifecycle.pre_stop if container is not None and container.lifecycle is not None else None
        local_state.stopping = StopProgress(now, step.deadline, hook=hook is not None and step.deadline > now)
        self._reporter.normal(record, "Killing", step.message, step.name)
        if step.deadline <= now:
            await self._send_kill_signal(local_state, current.id)
        elif hook is not None and container is not None:
            self._spawn(self._run_pre_stop_hook(record, container, current.id), f"pre-stop {record.title} {step.name}")
        else:
            await self._send_stop_signal(local_state, current.id)

    async def _run_pre_stop_hook(self, record: PodState, container: Container, container_id: str) -> None:
        assert container.lifecycle is not None
        hook, local_state = container.lifecycle.pre_stop, record.observed.container_state(container.name)
        assert hook is not None
        assert local_state.stopping is not None
        seconds = local_state.stopping.deadline - self._clock.time()
        error = await self._hooks.run(
            container, hook, container_id=container_id, ip=self._pod_ip(record), seconds=seconds
        )
        if error:
            self._reporter.warning(record, "FailedPreStopHook", f"PreStopHook failed: {error}", container.name)
        if local_state.stopping is not None:
            local_state.stopping = replace(local_state.stopping, hook=False)
            self._request_sync(record.uid)

    async def _signal_container(self, record: PodState, step: action.SignalContainer) -> None:
        local_state = record.observed.container_state(step.name)
        assert local_state.stopping is not None
        local_state.stopping = replace(local_state.stopping, spared_until=self._clock.time() + MIN_GRACE_SECONDS)
        await self._send_stop_signal(local_state, record.observed.containers[step.name].id)

    async def _kill_container(self, record: PodState, step: action.KillContainer) -> None:
        await self._send_kill_signal(
            record.observed.container_state(step.name), record.observed.containers[step.name].id
        )

    async def _send_stop_signal(self, local_state: ContainerState, container_id: str) -> None:
        assert local_state.stopping is not None
        stopping = local_state.stopping = replace(local_state.stopping, asked=True)
        start_time = self._clock.monotonic()
        await self._runtime.stop_container(container_id)
        if self._runtime.does_io:
            local_state.stopping = replace(stopping, late=self._clock.monotonic() - start_time)

    async def _send_kill_signal(self, local_state: ContainerState, container_id: str) -> None:
        assert local_state.stopping is not None
        local_state.stopping = replace(local_state.stopping, asked=True, killed=True)
        await self._runtime.kill_container(container_id)

    async def _remove_container(self, record: PodState, step: action.RemoveContainer) -> None:
        await self._runtime.remove_container(step.container_id)

    async def _resize_container(self, record: PodState, step: action.ResizeContainer) -> None:
        await self._resizer.resize_container(record, step.name)

    async def _resize_pod(self, record: PodState, step: action.ResizePod) -> None:
        await self._resizer.resize_pod(record, grow=step.grow)

    async def _reset_containers(self, record: PodState, step: action.ResetContainers) -> None:
        for name, container in record.observed.containers.items():
            local_state = record.observed.container_state(name)
            local_state.next_attempt = container.attempt + 1
            local_state.backoff = increase_backoff(local_state.backoff, self._clock.time())
        for container_id in step.container_ids:
            await self._runtime.remove_container(container_id)

    async def _remove_pod(self, record: PodState, step: action.RemovePod) -> None:
        if not record.observed.gone and (
            self._runtime.does_io or self._reporter.is_detailed or _needs_last_status(record)
        ):
            record.final_status = encode_part(pod_status(record.pod(), record.observed, self._host, self._clock.time()))
        await self._runtime.remove_pod(record.uid)
        await self._volume_manager.remove_volumes(record.uid)
        if record.observed.gone:
            record.finished = True

    async def _delete_pod(self, record: PodState, step: action.DeletePod) -> None:
        record.finished = True

    def _pod_ip(self, record: PodState) -> str:
        sandbox = record.observed.sandbox
        return sandbox.ip if sandbox is not None and sandbox.ip else self._host.ip


def _needs_last_status(record: PodState) -> bool:
    """Whether a pod gets a last status before its object is deleted even on a node of a large simulated cluster.

    Finalizers, Jobs and failures need it. It is skipped for a pod with ``restartPolicy: Always`` whose containers
    exited with 0, which saves one of the three writes of a deletion.
    """
    pod = record.pod()
    if pod.metadata.finalizers or pod.spec.restart_policy != "Always":
        return True
    return any(container.exit_code for container in record.observed.containers.values())


ACTION_HANDLERS: dict[type[Action], Callable[[ActionExecutor, PodState, Any], Coroutine[Any, Any, None]]] = {
    action.PrepareVolumes: ActionExecutor._prepare_volumes,
    action.CreateSandbox: ActionExecutor._create_sandbox,
    action.StopSandbox: ActionExecutor._stop_sandbox,
    action.RunContainer: ActionExecutor._run_container,
    action.StopContainer: ActionExecutor._stop_container,
    action.SignalContainer: ActionExecutor._signal_container,
    action.KillContainer: ActionExecutor._kill_container,
    action.RemoveContainer: ActionExecutor._remove_container,
    action.ResetContainers: ActionExecutor._reset_containers,
    action.ResizeContainer: ActionExecutor._resize_container,
    action.ResizePod: ActionExecutor._resize_pod,
    action.RemovePod: ActionExecutor._remove_pod,
    action.DeletePod: ActionExecutor._delete_pod,
}
"""The method that executes each action."""
