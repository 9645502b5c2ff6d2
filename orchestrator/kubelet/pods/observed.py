"""The observed state of one pod: the runtime's report, and the kubelet's own notes on failures, probes and stops.

A restarted kubelet rebuilds it: the runtime keeps attempts and exit statuses, probes run again, and back-offs begin at
their first step.
"""

import msgspec

from orchestrator.kubelet.pods import pod as view
from orchestrator.kubelet.pods.action import Action
from orchestrator.kubelet.pods.backoff import Backoff
from orchestrator.kubelet.pods.resize import ResizeState
from orchestrator.kubelet.pods.retries import Retry
from orchestrator.kubelet.probes.schedule import ProbingState
from orchestrator.kubelet.runtime.runtime import RunState, RuntimeContainer, RuntimePod, Sandbox

NO_CONTAINERS: dict[str, RuntimeContainer] = {}
"""Shared by all pods that never restarted a container, to save memory. Must not be modified."""


class StartFailure(msgspec.Struct, frozen=True, gc=False):
    """Why a container, or the whole pod, could not start. ``backoff_reason`` is shown while a retry is delayed."""

    reason: str
    message: str
    at: float
    backoff_reason: str = ""
    retry_at: float = 0.0
    attempt: int = -1
    """The attempt whose start has failed, and may have taken effect nevertheless."""
    repeats: int = 0
    """How often the pod's start has failed with this message before, without another result in between."""


class StopProgress(msgspec.Struct, frozen=True, gc=False):
    """How far a container is stopped: ``hook_running`` while preStop runs, ``signalled`` after the runtime has
    accepted the stop signal, and ``killed_at`` after the runtime has accepted SIGKILL."""

    since: float
    deadline: float
    hook_running: bool = False
    signalled: bool = False
    killed_at: float = 0.0
    spared_until: float = 0.0
    """The container is not killed before this time: if its hook took the whole grace period, it can still end by the
    stop signal."""
    signal_delay_seconds: float = 0.0
    """The seconds that the runtime needed to send the stop signal. They do not count for the grace period."""
    signal_failed_at: float = 0.0
    """When the first failed attempt to send the stop signal began."""


class ContainerState(msgspec.Struct, gc=False):
    """The kubelet's notes on a container. The fields from ``stopping`` to ``restart_reason`` are reset for each
    attempt."""

    backoff: Backoff = Backoff()
    image_backoff: Backoff = Backoff()
    failure: StartFailure | None = None
    attempt: int = 0
    stopping: StopProgress | None = None
    post_start: bool = False
    """The postStart hook is still running, or has failed."""
    probing: ProbingState | None = None
    restart_reason: str = ""
    """Why the container must be restarted; empty if it need not."""
    replaced_attempt: int = -1
    """The attempt that was stopped for a new image or a restore. The next one starts whatever the restart policy."""
    unhealthy_attempt: int = -1
    """The attempt that had failed a probe when the next one was created. The runtime may not report that one yet."""
    next_attempt: int = 0
    """The attempt number to use next if all earlier attempts were removed from the runtime."""
    reported: int = -1
    """The attempt for which a BackOff Event was recorded."""
    sandbox_id: str = ""
    """The sandbox in which this kubelet started the latest attempt. Unlike timestamps, it survives a clock change."""


class TerminationVerdict(msgspec.Struct, frozen=True, gc=False):
    """The kubelet's decision to end a pod, which becomes Failed with this reason."""

    reason: str
    message: str
    grace_seconds: float | None = None
    """The most time that the pod gets to end; None: its own grace period."""
    disruption: bool = False
    """Whether the node is the cause, and not the pod. Such a pod gets the condition DisruptionTarget."""
    allows_success: bool = False
    """Whether a pod that completes within its grace period becomes Succeeded instead."""
    annotations: dict[str, str] | None = None
    """The annotations of the Event."""


class ObservedPod(msgspec.Struct, gc=False):
    """The observed state of one pod.

    ``containers`` holds the latest attempt of each container by name, ``previous_containers`` the one before it.
    """

    start_time: float
    sandbox: Sandbox | None = None
    containers: dict[str, RuntimeContainer] = {}
    previous_containers: dict[str, RuntimeContainer] = {}
    container_states: dict[str, ContainerState] = {}
    volumes_ready: bool = False
    failure: StartFailure | None = None
    """A failure of the pod's volumes or sandbox."""
    retries: dict[Action, Retry] | None = None
    """The recently failed actions that stop or remove something."""
    verdict: TerminationVerdict | None = None
    terminating_since: float | None = None
    """When the pod began to end: because it must, or because only its sidecars are left to stop."""
    object_deleted: bool = False
    """The API object no longer exists."""
    resize: ResizeState | None = None
    """The state of an unfinished in-place resize; None if the containers have the resources in the spec."""
    stop_by: float | None = None
    """When the pod must have ended because its node stops. It stays in the API, and its restart policy applies at the
    next start."""
    is_vacating: bool = False
    """Whether the pod must stop and start again, because one of its claims is being restored."""
    lost_containers: tuple[RuntimeContainer, ...] | None = None
    """The attempts that ended before this kubelet started and that the runtime no longer has, such as after ``podium
    down``, and the attempts that the kubelet has refused. None until the pod is first observed."""
    archived_containers: tuple[RuntimeContainer, ...] = ()
    """What the node's ``ContainerArchive`` has of the pod."""
    old_containers: tuple[RuntimeContainer, ...] = ()
    """The attempts that only wait for their removal: all but the latest two, and those before a restart of all
    containers."""

    def update_from_runtime(self, runtime_pod: RuntimePod | None) -> None:
        """Store the runtime's report. None: the runtime does not have the pod."""
        self.sandbox, attempts = (None, ()) if runtime_pod is None else (runtime_pod.sandbox, runtime_pod.containers)
        if self.lost_containers:
            unique = {
                (container.attempt, container.name): container for container in (*attempts, *self.lost_containers)
            }
            attempts = tuple(unique[key] for key in sorted(unique))
        containers: dict[str, RuntimeContainer] = {}
        former: dict[str, RuntimeContainer] = {}
        old: tuple[RuntimeContainer, ...] = ()
        for container in attempts:
            name = container.name
            if name in self.container_states and container.attempt < self.container_states[name].next_attempt:
                old += (container,)
                continue
            if name in former:
                old += (former[name],)
            if name in containers:
                former[name] = containers[name]
            containers[name] = container
        self.containers, self.previous_containers, self.old_containers = containers, former or NO_CONTAINERS, old

    def forget_lost_container(self, container_id: str) -> None:
        self.lost_containers = tuple(lost for lost in self.lost_containers or () if lost.id != container_id)

    def get_ip(self, host_ip: str) -> str:
        return self.sandbox.ip if self.sandbox is not None and self.sandbox.ip else host_ip

    def is_lost(self, container_id: str) -> bool:
        return any(container.id == container_id for container in self.lost_containers or ())

    def container_state(self, name: str) -> ContainerState:
        """The notes on a container, created at the first call."""
        state = self.container_states.get(name)
        if state is None:
            state = self.container_states[name] = ContainerState()
        return state

    def is_ending(self, pod: view.Pod) -> bool:
        """Whether the pod has to stop, regardless of the state of its containers."""
        deleting = pod.metadata.deletion_timestamp is not None
        return deleting or self.object_deleted or self.verdict is not None or self.stop_by is not None

    def get_active_deadline(self, pod: view.Pod) -> float | None:
        """Return the time at which the pod's ``activeDeadlineSeconds`` expire, if the pod has that field."""
        seconds = pod.spec.active_deadline_seconds
        return None if seconds is None else self.start_time + seconds

    def has_running_container(self) -> bool:
        """Whether any container runs."""
        return any(container.state is RunState.RUNNING for container in self.containers.values())

    def is_stopped(self) -> bool:
        """Whether neither the sandbox nor a container runs."""
        return not (self.sandbox is not None and self.sandbox.ready) and not self.has_running_container()

    def is_running(self, name: str) -> bool:
        container = self.containers.get(name)
        return container is not None and container.state is RunState.RUNNING

    def is_replaced(self, name: str) -> bool:
        """Whether the container's latest attempt was stopped in order to start another."""
        state = self.container_states.get(name)
        return state is not None and state.replaced_attempt == self.containers[name].attempt

    def is_unhealthy(self, name: str) -> bool:
        """Whether the container's latest attempt has failed its startup or liveness probe."""
        state = self.container_states.get(name)
        if state is None:
            return False
        if state.probing is not None and state.probing.unhealthy is not None:
            return True
        return name in self.containers and state.unhealthy_attempt == self.containers[name].attempt

    def is_in_current_sandbox(self, name: str) -> bool:
        """Whether the container's latest attempt exists and did not end with an earlier sandbox."""
        container, sandbox = self.containers.get(name), self.sandbox
        if container is None or sandbox is None or not sandbox.ready:
            return False
        state = self.container_states.get(name)
        if state is not None and state.sandbox_id and state.attempt <= container.attempt:
            return state.sandbox_id == sandbox.id
        # The creation time of a pruned container is known only in whole seconds.
        return container.state is not RunState.EXITED or container.created_at >= int(sandbox.created_at)

    def has_started(self, container: view.Container) -> bool:
        """Whether the container runs, its postStart hook has ended, and its startup probe, if any, has passed."""
        current = self.containers.get(container.name)
        if current is None or current.state is not RunState.RUNNING:
            return False
        state = self.container_states.get(container.name)
        if state is None:
            return container.startup_probe is None
        if state.post_start:
            return False
        return container.startup_probe is None or (state.probing is not None and state.probing.started)

    def is_ready(self, container: view.Container) -> bool:
        """Whether the container has started and its readiness probe, if any, passes."""
        return self.has_started(container) and self.passes_readiness(container)

    def passes_readiness(self, container: view.Container) -> bool:
        """Whether the readiness probe, if any, passes."""
        if container.readiness_probe is None:
            return True
        state = self.container_states.get(container.name)
        return state is not None and state.probing is not None and state.probing.ready
