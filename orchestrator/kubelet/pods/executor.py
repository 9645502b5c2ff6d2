"""Executes the actions of a plan on the runtime and records their results in the pod's observed state."""

import asyncio
import contextlib
from collections.abc import Callable, Coroutine, Iterable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any

import msgspec

from actors import Clock
from orchestrator.apimachinery.encoded import encode_part
from orchestrator.kubelet.container_config.sandbox import explain_unreachable_ports
from orchestrator.kubelet.garbage.cleanup import remove_ended_pod
from orchestrator.kubelet.images.provider import ImageProvider
from orchestrator.kubelet.node_fit import build_rejection
from orchestrator.kubelet.pods.action import (
    Action,
    ConfirmStart,
    CreateSandbox,
    DeletePod,
    KillContainer,
    PrepareVolumes,
    RemoveContainer,
    RemovePod,
    ResetContainers,
    ResizeContainer,
    ResizePod,
    ResizeVolume,
    RunContainer,
    SignalContainer,
    StopContainer,
    StopSandbox,
)
from orchestrator.kubelet.pods.backoff import increase_backoff
from orchestrator.kubelet.pods.boundary import PodBoundary
from orchestrator.kubelet.pods.events import PodEventReporter
from orchestrator.kubelet.pods.hook import UNLIMITED_SECONDS, HookRunner
from orchestrator.kubelet.pods.observed import (
    ContainerState,
    ObservedPod,
    StartFailure,
    TerminationVerdict,
)
from orchestrator.kubelet.pods.pod import Container
from orchestrator.kubelet.pods.resize import POD_LEVEL, with_granted_resources
from orchestrator.kubelet.pods.resizer import Resizer
from orchestrator.kubelet.pods.restart import next_restart_time, will_restart
from orchestrator.kubelet.pods.retries import add_retry
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.pods.stopper import ContainerStopper
from orchestrator.kubelet.pods.teardown import tear_down_pod
from orchestrator.kubelet.refusals.container import check_container
from orchestrator.kubelet.refusals.earlier_runs import has_container_run, has_pod_run
from orchestrator.kubelet.refusals.sandbox import check_sandbox
from orchestrator.kubelet.refusals.start import StartError, build_refused_attempt, find_start_error
from orchestrator.kubelet.refusals.volumes import check_volumes, iter_earlier_pods
from orchestrator.kubelet.runtime.errors import ClaimFailure, ImageFailure, PodRejection, RuntimeFailure
from orchestrator.kubelet.runtime.image_name import validate_image_name
from orchestrator.kubelet.runtime.runtime import (
    ContainerConfig,
    FindLogins,
    MountReporter,
    RunState,
    Runtime,
    Sandbox,
    SandboxConfig,
)
from orchestrator.kubelet.status.pod_status import HostInfo, build_pod_status
from orchestrator.kubelet.support import unenforced_fields, unsupported_fields
from orchestrator.kubelet.volumes.desired_state import list_volume_names, select_desired_volumes, select_volumes
from orchestrator.kubelet.volumes.mount_options import describe_ignored_options
from orchestrator.kubelet.volumes.volume_manager import DeviceProvider, LocalVolumeManager, MountProvider, VolumeManager
from orchestrator.occurrences import log_occurrence

if TYPE_CHECKING:
    from orchestrator.kubelet.dra.claims import ClaimManager

MAX_RETRIES_PER_EVENT = 64
RETRY_SECONDS = 2.0
"""Delay before a failed volume, sandbox or container configuration is tried again."""
IMAGE_PRESENT_MESSAGE = 'Container image "{}" already present on machine'
FINAL_IMAGE_FAILURES = {"ErrImageNeverPull": "ErrImageNeverPull", "InvalidImageName": "InspectFailed"}
"""The failures that no pull can resolve, each with the reason of its Event."""
MAX_SANDBOXES = 5
"""The most sandboxes of a node that may hold or wait for one of the runtime's start slots.

Without this limit, a burst of pods would start all of its sandboxes before its first container.
"""
ACTIONS_PER_TURN = 32
"""Other tasks run after this many actions of one plan, because the actions of a simulated runtime never wait."""

START_ACTIONS = (PrepareVolumes, CreateSandbox, RunContainer)
FAILURE_REASONS: dict[type[Action], str] = {
    PrepareVolumes: "FailedMount",
    CreateSandbox: "FailedCreatePodSandBox",
    **dict.fromkeys((StopContainer, SignalContainer, KillContainer, StopSandbox), "FailedKillPod"),
}
"""The reason of the Event about a failed action, if that reason is not the runtime's."""
UNBOUNDED = contextlib.nullcontext()

SpawnTask = Callable[[Coroutine[Any, Any, None], str], asyncio.Task[Any]]
RequestSync = Callable[[str], None]

replace = msgspec.structs.replace


class ActionExecutor:
    """Executes the actions of pod plans; there is one per kubelet.

    ``spawn`` starts a background task; ``request_sync`` requests another plan for a pod.
    """

    __slots__ = (
        "_boundary",
        "_clock",
        "_cluster_domain",
        "_hooks",
        "_host",
        "_images",
        "_max_restart_seconds",
        "_pod_states",
        "_post_start_hooks",
        "_pulls",
        "_reporter",
        "_request_orphan_search",
        "_request_sync",
        "_resizer",
        "_runtime",
        "_sandboxes",
        "_spawn",
        "_stopper",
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
        boundary: PodBoundary,
        spawn: SpawnTask,
        request_sync: RequestSync,
        request_orphan_search: Callable[[], None],
        images: ImageProvider,
        max_restart_seconds: float,
        cluster_domain: str,
        pod_states: Mapping[str, PodState],
    ) -> None:
        self._pod_states = pod_states
        self._cluster_domain = cluster_domain
        self._max_restart_seconds = max_restart_seconds
        self._boundary = boundary
        self._images = images
        self._pulls: dict[str, tuple[Container, asyncio.Timeout]] = {}
        """For each pod that waits for an image, by UID: the container, and the timeout that can end the wait."""
        self._post_start_hooks: dict[tuple[str, str], asyncio.Task[None]] = {}
        """The hooks that run, by the UID of the pod and the name of the container."""
        self._runtime = runtime
        self._sandboxes = asyncio.Semaphore(MAX_SANDBOXES) if runtime.starts else UNBOUNDED
        self._volume_manager = volume_manager
        self._hooks = hooks
        self._resizer = resizer
        self._reporter = reporter
        self._clock = clock
        self._host = host
        self._spawn = spawn
        self._stopper = ContainerStopper(runtime, hooks, reporter, clock, host.ip, boundary, spawn, request_sync)
        self._request_sync = request_sync
        self._request_orphan_search = request_orphan_search

    async def execute_actions(self, pod_state: PodState, actions: tuple[Action, ...]) -> None:
        """Execute the actions in order. The first failure is recorded and ends the run, as does a deletion of the pod
        before its start."""
        try:
            for count, action in enumerate(actions, 1):
                if count % ACTIONS_PER_TURN == 0:
                    await asyncio.sleep(0)
                if pod_state.syncing and type(action) in START_ACTIONS and self._is_pod_ending(pod_state):
                    return
                await ACTION_HANDLERS[type(action)](self, pod_state, action)
        except PodRejection as rejection:
            pod_state.observed.verdict = verdict = build_rejection(rejection.reason, rejection.message)
            self._reporter.report_verdict(pod_state, verdict)
        except RuntimeFailure as failure:
            self._record_failure(pod_state, action, failure)
        finally:
            pod_state.drop_shared_object()

    async def tear_down(self, pod_state: PodState) -> None:
        """Take the next step to end a suspended pod. Raises ``RuntimeFailure``."""
        self._cancel_post_start_hooks(pod_state, pod_state.observed.container_states)
        await tear_down_pod(pod_state, self._runtime, self._remove_from_node, self._clock.time())

    def _is_pod_ending(self, pod_state: PodState) -> bool:
        """Whether the pod was deleted or evicted, or its node was stopped, while it waited for its start."""
        return pod_state.observed.is_ending(pod_state.pod())

    def _record_failure(self, pod_state: PodState, action: Action, failure: RuntimeFailure) -> None:
        now = self._clock.time()
        if isinstance(action, RunContainer):
            title, reason = pod_state.title, failure.reason
            log_occurrence("container cannot start", warning=True, pod=title, container=action.name, reason=reason)
            self._record_container_failure(pod_state, action, failure, now)
            return
        reason, observed = FAILURE_REASONS.get(type(action), failure.reason), pod_state.observed
        if isinstance(failure, ClaimFailure):
            reason = failure.reason
        if isinstance(action, START_ACTIONS):
            if not self._is_pod_ending(pod_state):  # A deleted pod gets no token for its volume.
                log_occurrence("pod cannot start", warning=True, pod=pod_state.title, reason=reason)
            previous = observed.failure
            repeats = previous.repeats + 1 if previous is not None and previous.message == failure.message else 0
            observed.failure = StartFailure(reason, failure.message, now, retry_at=now + RETRY_SECONDS, repeats=repeats)
            if not _is_repeat_reported(repeats):
                return
        else:
            observed.retries = add_retry(observed.retries or {}, action, now)
        self._reporter.warning(pod_state, reason, failure.message)

    def _record_container_failure(
        self, pod_state: PodState, action: RunContainer, failure: RuntimeFailure, now: float
    ) -> None:
        name = action.name
        local_state = pod_state.observed.container_state(name)
        if isinstance(failure, ImageFailure):
            local_state.image_backoff = increase_backoff(local_state.image_backoff, now)
            retry_at = now + local_state.image_backoff.seconds
            backoff_reason = "" if failure.reason in FINAL_IMAGE_FAILURES else "ImagePullBackOff"
            local_state.failure = StartFailure(failure.reason, failure.message, now, backoff_reason, retry_at)
            message = failure.message.replace("failed to pull", "Failed to pull", 1)
            self._reporter.warning(pod_state, FINAL_IMAGE_FAILURES.get(failure.reason, "Failed"), message, name)
            self._reporter.warning(pod_state, "Failed", f"Error: {failure.reason}", name)
            if backoff_reason:
                container = pod_state.pod().container(name)
                image = container.image if container is not None else ""
                self._reporter.normal(pod_state, "BackOff", f'Back-off pulling image "{image}"', name)
                self._reporter.warning(pod_state, "Failed", f"Error: {backoff_reason}", name)
            return
        local_state.failure = StartFailure(
            failure.reason, failure.message, now, retry_at=now + RETRY_SECONDS, attempt=action.attempt
        )
        if failure.reason == "FailedMount":
            self._reporter.warning(pod_state, failure.reason, failure.message, name)
        else:
            self._reporter.warning(pod_state, "Failed", f"Error: {failure.message}", name)

    def report_verdict(self, pod_state: PodState, verdict: TerminationVerdict) -> None:
        self._reporter.normal(pod_state, verdict.reason, verdict.message)

    def report_back_off(self, pod_state: PodState, now: float) -> None:
        """Record one Event for each exit after which the container's restart is delayed."""
        pod, observed = pod_state.pod(), pod_state.observed
        for name, local_state in observed.container_states.items():
            container, current = pod.container(name), observed.containers.get(name)
            if (
                container is None
                or current is None
                or current.state is not RunState.EXITED
                or local_state.reported == current.attempt
            ):
                continue
            init = container in pod.init_containers()
            if now < next_restart_time(local_state, current) and will_restart(pod, container, observed, init=init):
                local_state.reported = current.attempt
                pod_text = f"{pod_state.name}_{pod_state.namespace}({pod_state.uid})"
                message = f"Back-off restarting failed container {name} in pod {pod_text}"
                self._reporter.warning(pod_state, "BackOff", message, name)

    async def _prepare_volumes(self, pod_state: PodState, action: PrepareVolumes) -> None:
        obj = self._full_object_if_needed(pod_state)
        if obj and pod_state.observed.failure is None:
            self._volume_manager.expire_cache()
        obj = obj and select_desired_volumes(pod_state.pod(), obj, pod_state.observed.containers)
        sources = self._volume_manager.get_sources() if obj else None
        if sources is not None and not has_pod_run(pod_state.pod(), pod_state.observed):
            await check_volumes(
                pod_state.pod(), obj["spec"], sources, partial(iter_earlier_pods, pod_state, self._pod_states)
            )
        elif (
            sources is not None
            and isinstance(self._volume_manager, LocalVolumeManager)
            and pod_state.observed.is_stopped()
        ):
            await self._volume_manager.remove_secrets(pod_state)  # An earlier start may have put them on the disk.
        await self._volume_manager.prepare_volumes(pod_state.pod(), obj)
        pod_state.observed.volumes_ready = True
        pod_state.observed.failure = None

    def _full_object_if_needed(self, pod_state: PodState) -> dict[str, Any]:
        if pod_state.needs_object is None:
            pod_state.needs_object = self._volume_manager.needs_object(pod_state.pod())
        return pod_state.get_shared_object() if pod_state.needs_object else {}

    async def _create_sandbox(self, pod_state: PodState, action: CreateSandbox) -> None:
        obj = self._full_object_if_needed(pod_state)
        if obj:
            self._check_runtime_support(obj["spec"], "FailedCreatePodSandBox")
        pod, resize, pod_size = pod_state.pod(), pod_state.observed.resize, None
        if not has_pod_run(pod, pod_state.observed):
            check_sandbox(pod, self._cluster_domain)
        if resize is not None:
            pod, obj = with_granted_resources(pod, obj, resize)
            pod_size = resize.allocated.get(POD_LEVEL)
        config = await self._volume_manager.build_sandbox_config(pod, obj, attempt=action.attempt)
        async with self._sandboxes, self._runtime.starts or UNBOUNDED:
            if pod_state.syncing and self._is_pod_ending(pod_state):
                return
            sandbox = await self._runtime.create_sandbox(config)
        pod_state.observed.sandbox = sandbox
        pod_state.observed.failure = None
        if resize is not None and pod_size is not None:
            self._resizer.record_actuated(pod_state, resize, POD_LEVEL, pod_size)
        self._warn_about_missing_features(pod_state, obj, config, sandbox)

    def _warn_about_missing_features(
        self, pod_state: PodState, obj: dict[str, Any], config: SandboxConfig, sandbox: Sandbox
    ) -> None:
        """Record a warning Event for each feature that the pod asks for and does not get."""
        support, name = self._runtime.support, self._runtime.name
        if obj and (unenforced := unenforced_fields(obj["spec"], support)):
            self._reporter.warning(
                pod_state, "NotEnforced", f"The {name} runtime does not enforce {'; '.join(unenforced)}"
            )
        if isinstance(self._volume_manager, MountProvider):
            for text in describe_ignored_options(self._volume_manager.get_directory_options(pod_state.uid), support):
                self._reporter.warning(pod_state, "MountOptionsIgnored", text)
        ports = config.ports if support.kernel_forwards_ports else ()
        if self._host.ipv6 and not sandbox.ipv6 and not pod_state.pod().spec.host_network:
            text = f"The network of the {name} runtime has no IPv6, so the pod has one address"
            self._reporter.warning(pod_state, "NoIPv6Address", text)
            ports = tuple(port for port in ports if port.address != self._host.ipv6)
        for text in explain_unreachable_ports(ports, sandbox.addresses):
            self._reporter.warning(pod_state, "HostPortUnreachable", text)

    def _check_runtime_support(self, spec: dict[str, Any], reason: str) -> None:
        """Raise ``RuntimeFailure`` if the runtime does not support a field of a pod spec."""
        unsupported = unsupported_fields(spec, self._runtime.support)
        if unsupported:
            raise RuntimeFailure(reason, f"the {self._runtime.name} runtime does not support {'; '.join(unsupported)}")

    async def _stop_sandbox(self, pod_state: PodState, action: StopSandbox) -> None:
        self._cancel_post_start_hooks(pod_state, pod_state.observed.container_states)
        try:
            await self._runtime.stop_sandbox(pod_state.uid)
        except RuntimeFailure:  # If the call has taken effect, no plan repeats this action.
            await self._release_volumes(pod_state)
            raise
        await self._release_volumes(pod_state)

    async def _release_volumes(self, pod_state: PodState) -> None:
        if isinstance(self._volume_manager, DeviceProvider):
            await self._volume_manager.release(pod_state.uid)

    async def _run_container(self, pod_state: PodState, action: RunContainer) -> None:
        pod, observed = pod_state.pod(), pod_state.observed
        obj = self._full_object_if_needed(pod_state)
        resize, size = observed.resize, None
        if resize is not None:
            pod, obj = with_granted_resources(pod, obj, resize)
            size = resize.allocated.get(action.name)
        container = pod.container(action.name)
        assert container is not None, action.name
        # Ephemeral containers are added after the pod's spec was checked.
        if obj and container in pod.ephemeral_containers():
            self._check_runtime_support(
                {"ephemeralContainers": obj["spec"]["ephemeralContainers"]}, "CreateContainerConfigError"
            )
            started = (each for each in pod.all_containers() if each.name in observed.containers)
            if new_volumes := list_volume_names([container]) - list_volume_names(started):
                await self._volume_manager.prepare_volumes(pod, select_volumes(obj, new_volumes))
        is_checked = not has_container_run(pod, observed, action.name)
        if is_checked:
            validate_image_name(container.image)
        provide_image = self._provide_image_while_needed if pod_state.syncing else self._provide_image
        image_id = await provide_image(pod_state, container)
        if image_id is None:
            return
        config = await self._volume_manager.build_container_config(
            pod, obj, action.name, attempt=action.attempt, image_id=image_id, sandbox=observed.sandbox
        )
        if config.cdi_devices:
            config = self._drop_unsupported_devices(pod_state, config)
        if is_checked:
            await check_container(pod, container, config, self._volume_manager)
            if (error := await find_start_error(pod, obj, container, config, self._volume_manager)) is not None:
                self._record_refused_attempt(pod_state, container, config, error)
                return
        async with self._runtime.starts or UNBOUNDED:
            if pod_state.syncing and self._is_pod_ending(pod_state):
                return
            container_id = await self._runtime.create_container(pod_state.uid, config)
            self._reporter.normal(pod_state, "Created", "Container created", action.name)
            if self._runtime.does_io and isinstance(self._runtime, MountReporter):
                for text in self._runtime.list_container_warnings(container_id):
                    self._reporter.warning(pod_state, "MountPathUnavailable", text, action.name)
            if self._post_start_hooks:
                self._cancel_post_start_hooks(pod_state, [action.name])
            local_state = self._reset_for_attempt(pod_state, container, action.attempt)
            start_error = await self._runtime.start_container(container_id)
        if start_error is not None:
            if local_state is not None:
                local_state.post_start = False
            self._reporter.warning(pod_state, "Failed", f"Error: {start_error}", action.name)
            if config.cdi_devices:
                self._report_cdi_remedy(pod_state, config, start_error)
            return
        if resize is not None and size is not None:
            self._resizer.record_actuated(pod_state, resize, action.name, size)
        self._reporter.normal(pod_state, "Started", "Container started", action.name)
        if local_state is not None and local_state.post_start:
            self._start_post_start_hook(pod_state, container, container_id)

    def _drop_unsupported_devices(self, pod_state: PodState, config: ContainerConfig) -> ContainerConfig:
        """The container still starts, because many device plugins also pass their devices as files or variables."""
        if not (reason := self._runtime.support.refused.get("resourceClaims")):
            return config
        text = f"The container does not get {', '.join(config.cdi_devices)}: {reason}"
        self._reporter.warning(pod_state, "CDIDevicesIgnored", text, config.name)
        return replace(config, cdi_devices=())

    def _report_cdi_remedy(self, pod_state: PodState, config: ContainerConfig, start_error: str) -> None:
        claims: ClaimManager | None = getattr(self._volume_manager, "claims", None)
        if claims is not None and (remedy := claims.cdi.find_remedy(start_error)):
            self._reporter.warning(pod_state, "CDIFileUnavailable", remedy, config.name)

    async def _confirm_start(self, pod_state: PodState, action: ConfirmStart) -> None:
        container, current = pod_state.pod().container(action.name), pod_state.observed.containers[action.name]
        local_state = pod_state.observed.container_state(action.name)
        local_state.failure = None
        local_state.post_start &= current.state is not RunState.EXITED
        if container is not None and local_state.post_start:
            self._start_post_start_hook(pod_state, container, current.id)

    def _start_post_start_hook(self, pod_state: PodState, container: Container, container_id: str) -> None:
        run_hook = partial(self._run_post_start_hook, pod_state, container, container_id)
        self._post_start_hooks[pod_state.uid, container.name] = self._spawn(
            self._boundary.run_with_retries(pod_state, f"postStart of {container_id}", run_hook),
            f"post-start {pod_state.title} {container.name}",
        )

    def _record_refused_attempt(
        self, pod_state: PodState, container: Container, config: ContainerConfig, error: StartError
    ) -> None:
        """Add an attempt that has ended at once. The kubelet keeps the attempt, because the runtime never saw it."""
        observed = pod_state.observed
        attempt = build_refused_attempt(pod_state.pod(), config, error, self._clock.time())
        observed.lost_containers = (*(observed.lost_containers or ()), attempt)
        if (local_state := self._reset_for_attempt(pod_state, container, config.attempt)) is not None:
            local_state.post_start = False
        self._reporter.warning(pod_state, "Failed", f"Error: {error.message}", container.name)

    def cancel_needless_pull(self, pod_state: PodState) -> None:
        """Give up the pod's current pull if the pod ends or no longer names that image."""
        if pod_state.uid in self._pulls and not self._needs_image(pod_state, self._pulls[pod_state.uid][0]):
            self._pulls.pop(pod_state.uid)[1].reschedule(0)

    def _needs_image(self, pod_state: PodState, container: Container) -> bool:
        latest = pod_state.pod().container(container.name)
        return latest is not None and latest.image == container.image and not self._is_pod_ending(pod_state)

    async def _provide_image_while_needed(self, pod_state: PodState, container: Container) -> str | None:
        """The image's ID; None if ``cancel_needless_pull`` has ended the wait."""
        try:
            async with asyncio.timeout(None) as timeout:
                self._pulls[pod_state.uid] = container, timeout
                return await self._provide_image(pod_state, container)
        except TimeoutError:
            if not timeout.expired():
                raise
            return None
        finally:
            self._pulls.pop(pod_state.uid, None)

    async def _provide_image(self, pod_state: PodState, container: Container) -> str:
        find_logins, image = self._volume_manager.login_finder(pod_state), container.image
        if find_logins is not None:
            return await self._ensure_image_with_logins(pod_state, container, find_logins)
        # A runtime that pulls no images has every image, unless it simulates a failed pull.
        try:
            image_id = await self._runtime.ensure_image(image, container.image_pull_policy)
        except ImageFailure as failure:
            if failure.reason not in FINAL_IMAGE_FAILURES:
                self._report_pull(pod_state, container)
            raise
        self._reporter.normal(pod_state, "Pulled", IMAGE_PRESENT_MESSAGE.format(image), container.name)
        return image_id

    def _report_pull(self, pod_state: PodState, container: Container) -> None:
        self._reporter.normal(pod_state, "Pulling", f'Pulling image "{container.image}"', container.name)

    async def _ensure_image_with_logins(
        self, pod_state: PodState, container: Container, find_logins: FindLogins
    ) -> str:
        """Provide an image, pulling it if needed, and report where it came from."""
        image, start_time = container.image, self._clock.monotonic()
        report_pull = partial(self._report_pull, pod_state, container)
        provided = await self._images.provide_image(image, container.image_pull_policy, find_logins, report_pull)
        if provided.pull_error:
            message = f'Using image "{image}", which was built or loaded on this machine: {provided.pull_error}'
            self._reporter.warning(pod_state, "UsingLocalImage", message, container.name)
        elif provided.was_pulled:
            message = f'Successfully pulled image "{image}" in {self._clock.monotonic() - start_time:.3g}s'
            self._reporter.normal(pod_state, "Pulled", message, container.name)
        else:
            self._reporter.normal(pod_state, "Pulled", IMAGE_PRESENT_MESSAGE.format(image), container.name)
        return provided.id

    def _reset_for_attempt(self, pod_state: PodState, container: Container, attempt: int) -> ContainerState | None:
        """Reset and return the kubelet's notes (``ContainerState``) on a container for a new attempt.

        Returns None for a first attempt that has no postStart hook and no notes yet.
        """
        has_hook = container.lifecycle is not None and container.lifecycle.post_start is not None
        if attempt == 0 and not has_hook and container.name not in pod_state.observed.container_states:
            return None
        local_state = pod_state.observed.container_state(container.name)
        if pod_state.observed.is_unhealthy(container.name):
            local_state.unhealthy_attempt = attempt - 1
        # As in Kubernetes, the first restart does not count if the kubelet itself has stopped the container.
        was_stopped = 0 in (local_state.replaced_attempt, local_state.unhealthy_attempt)
        if attempt not in (0, local_state.next_attempt, local_state.attempt) and not (attempt == 1 and was_stopped):
            local_state.backoff = increase_backoff(local_state.backoff, self._clock.time(), self._max_restart_seconds)
        local_state.failure = local_state.stopping = local_state.probing = None
        local_state.restart_reason = ""
        local_state.attempt, local_state.post_start = attempt, has_hook
        sandbox = pod_state.observed.sandbox
        local_state.sandbox_id = "" if sandbox is None else sandbox.id
        return local_state

    async def _run_post_start_hook(self, pod_state: PodState, container: Container, container_id: str) -> None:
        assert container.lifecycle is not None
        hook = container.lifecycle.post_start
        assert hook is not None
        error = await self._hooks.run(
            container,
            hook,
            container_id=container_id,
            ip=pod_state.observed.get_ip(self._host.ip),
            seconds=UNLIMITED_SECONDS,
        )
        self._post_start_hooks.pop((pod_state.uid, container.name), None)
        local_state = pod_state.observed.container_state(container.name)
        local_state.post_start = bool(error)
        if error:
            self._reporter.warning(pod_state, "FailedPostStartHook", f"PostStartHook failed: {error}", container.name)
            local_state.restart_reason = "FailedPostStartHook"
        self._request_sync(pod_state.uid)

    def _cancel_post_start_hooks(self, pod_state: PodState, names: Iterable[str]) -> None:
        """End the hooks of containers that have exited. A sleep or an HTTP request does not end with its container."""
        for name in names:
            if (hook := self._post_start_hooks.pop((pod_state.uid, name), None)) is not None:
                hook.cancel()

    async def _remove_container(self, pod_state: PodState, action: RemoveContainer) -> None:
        await self._remove_attempt(pod_state.observed, action.container_id)

    async def _remove_attempt(self, observed: ObservedPod, container_id: str) -> None:
        if observed.is_lost(container_id):
            observed.forget_lost_container(container_id)
        else:
            await self._runtime.remove_container(container_id)

    async def _resize_container(self, pod_state: PodState, action: ResizeContainer) -> None:
        await self._resizer.resize_container(pod_state, action.name)

    async def _resize_pod(self, pod_state: PodState, action: ResizePod) -> None:
        await self._resizer.resize_pod(pod_state, grow=action.grow)

    async def _resize_volume(self, pod_state: PodState, action: ResizeVolume) -> None:
        await self._resizer.resize_volume(pod_state, action.name, self._volume_manager)

    async def _reset_containers(self, pod_state: PodState, action: ResetContainers) -> None:
        for name, container in pod_state.observed.containers.items():
            if container.id in action.container_ids:
                pod_state.observed.container_state(name).next_attempt = container.attempt + 1
        with contextlib.suppress(RuntimeFailure):  # The rest are now old containers, whose removal is retried.
            for container_id in action.container_ids:
                await self._remove_attempt(pod_state.observed, container_id)

    async def _remove_pod(self, pod_state: PodState, action: RemovePod) -> None:
        # After a failed attempt, the containers from which the status was built may be gone.
        if (
            pod_state.final_status is None
            and not pod_state.observed.object_deleted
            and (self._runtime.does_io or self._reporter.is_detailed or _needs_last_status(pod_state))
        ):
            observed = pod_state.observed
            stopped = replace(observed, sandbox=observed.sandbox and replace(observed.sandbox, ready=False))
            pod_state.final_status = encode_part(
                build_pod_status(pod_state.pod(), stopped, self._host, self._clock.time())
            )
        self._cancel_post_start_hooks(pod_state, pod_state.observed.container_states)
        await self._remove_from_node(pod_state)
        if pod_state.observed.object_deleted:
            pod_state.finished = True

    async def _remove_from_node(self, pod_state: PodState) -> None:
        if not await remove_ended_pod(pod_state, self._runtime, self._volume_manager):
            self._request_orphan_search()
        if isinstance(self._volume_manager, MountProvider):
            try:  # While the pod exists, its claims are protected, and their volumes are not deleted.
                await self._volume_manager.check_unmounted(pod_state.uid)
            except RuntimeFailure as failure:
                if not pod_state.observed.object_deleted:
                    raise
                self._reporter.warning(pod_state, failure.reason, failure.message)

    async def _delete_pod(self, pod_state: PodState, action: DeletePod) -> None:
        pod_state.finished = True


def _is_repeat_reported(repeats: int) -> bool:
    """Events back off, unlike the retries. Otherwise the limit for a pod's Events would hide the next cause."""
    return repeats.bit_count() == 1 or repeats % MAX_RETRIES_PER_EVENT == 0


def _needs_last_status(pod_state: PodState) -> bool:
    """Whether a pod gets a last status before its object is deleted even on a node of a large simulated cluster.

    Finalizers, Jobs and failures need it. It is skipped for a pod with ``restartPolicy: Always`` whose containers
    exited with 0, which saves one of the three writes of a deletion.
    """
    pod = pod_state.pod()
    if pod.metadata.finalizers or pod.spec.restart_policy != "Always":
        return True
    return any(container.exit_code for container in pod_state.observed.containers.values())


ACTION_HANDLERS: dict[type[Action], Callable[[ActionExecutor, PodState, Any], Coroutine[Any, Any, None]]] = {
    PrepareVolumes: ActionExecutor._prepare_volumes,
    CreateSandbox: ActionExecutor._create_sandbox,
    StopSandbox: ActionExecutor._stop_sandbox,
    RunContainer: ActionExecutor._run_container,
    ConfirmStart: ActionExecutor._confirm_start,
    StopContainer: lambda executor, pod_state, action: executor._stopper.stop_container(pod_state, action),
    SignalContainer: lambda executor, pod_state, action: executor._stopper.signal_container(pod_state, action),
    KillContainer: lambda executor, pod_state, action: executor._stopper.kill_container(pod_state, action),
    RemoveContainer: ActionExecutor._remove_container,
    ResetContainers: ActionExecutor._reset_containers,
    ResizeContainer: ActionExecutor._resize_container,
    ResizePod: ActionExecutor._resize_pod,
    ResizeVolume: ActionExecutor._resize_volume,
    RemovePod: ActionExecutor._remove_pod,
    DeletePod: ActionExecutor._delete_pod,
}
"""The method that executes each action."""
