"""The observed state of one pod: the runtime's report, and the kubelet's own notes on failures, probes and stops.

A restarted kubelet rebuilds it: the runtime keeps attempts and exit statuses, probes run again, and back-offs begin at
their first step.
"""

from __future__ import annotations

import msgspec

from orchestrator.kubelet import pod as view
from orchestrator.kubelet.backoff import Backoff
from orchestrator.kubelet.probe import Probing
from orchestrator.kubelet.resize import Resize
from orchestrator.kubelet.runtime.runtime import Container, RuntimePod, Sandbox, State

NO_CONTAINERS: dict[str, Container] = {}
"""Shared by all pods that never restarted a container, to save memory. Must not be modified."""


class Failure(msgspec.Struct, frozen=True, gc=False):
    """Why a container, or the whole pod, could not start. ``backoff_reason`` is shown while a retry is delayed."""

    reason: str
    message: str
    at: float
    backoff_reason: str = ""
    retry_at: float = 0.0


class Stopping(msgspec.Struct, frozen=True, gc=False):
    """How far a container is stopped: ``hook`` while preStop runs, ``asked`` after the stop signal, then ``killed``."""

    since: float
    deadline: float
    hook: bool = False
    asked: bool = False
    killed: bool = False
    spared_until: float = 0.0
    """The container is not killed before this time: if its hook took the whole grace period, it can still end by the
    stop signal."""
    late: float = 0.0
    """The seconds that the runtime needed to send the stop signal. They do not count for the grace period."""


class Memory(msgspec.Struct, gc=False):
    """The kubelet's notes on a container. The fields from ``stopping`` to ``unhealthy`` are reset for each attempt."""

    backoff: Backoff = Backoff()
    image_backoff: Backoff = Backoff()
    failure: Failure | None = None
    attempt: int = 0
    stopping: Stopping | None = None
    post_start: bool = False
    """The postStart hook is still running."""
    probing: Probing | None = None
    unhealthy: str = ""
    """Why the container must be restarted; empty if it need not."""
    next_attempt: int = 0
    """The attempt number to use next if all earlier attempts were removed from the runtime."""
    reported: int = -1
    """The attempt for which a BackOff Event was recorded."""


class Verdict(msgspec.Struct, frozen=True, gc=False):
    """The kubelet's decision to end a pod, which becomes Failed with this reason."""

    reason: str
    message: str
    grace_seconds: float | None = None
    """The most time that the pod gets to end; None: its own grace period."""
    disruption: bool = False
    """Whether the node is the cause, and not the pod. Such a pod gets the condition DisruptionTarget."""


class Observed(msgspec.Struct, gc=False):
    """``containers`` holds the latest attempt of each container by name, ``former`` the one before it."""

    start_time: float
    sandbox: Sandbox | None = None
    containers: dict[str, Container] = {}
    former: dict[str, Container] = {}
    memory: dict[str, Memory] = {}
    volumes_ready: bool = False
    failure: Failure | None = None
    """A failure of the pod's volumes or sandbox."""
    verdict: Verdict | None = None
    terminating_since: float | None = None
    gone: bool = False
    """The API object no longer exists."""
    resize: Resize | None = None
    """The state of an unfinished in-place resize; None if the containers have the resources in the spec."""
    stop_by: float | None = None
    """When the pod must have ended because its node stops. It stays in the API and runs again at the next start."""

    def see(self, seen: RuntimePod | None) -> None:
        """Store the runtime's report. None: the runtime does not have the pod."""
        if seen is None:
            self.sandbox, self.containers, self.former = None, {}, {}
            return
        self.sandbox = seen.sandbox
        containers: dict[str, Container] = {}
        former: dict[str, Container] = {}
        for one in seen.containers:
            before = containers.get(one.name)
            if before is not None:
                former[one.name] = before
            containers[one.name] = one
        self.containers, self.former = containers, former or NO_CONTAINERS

    def of(self, name: str) -> Memory:
        """The notes on a container, created at the first call."""
        memory = self.memory.get(name)
        if memory is None:
            memory = self.memory[name] = Memory()
        return memory

    def ending(self, pod: view.Pod) -> bool:
        """Whether the pod has to stop, regardless of the state of its containers."""
        deleting = pod.metadata.deletion_timestamp is not None
        return deleting or self.gone or self.verdict is not None or self.stop_by is not None

    def alive(self) -> bool:
        """Whether any container runs."""
        return any(one.state is State.RUNNING for one in self.containers.values())

    def running(self, name: str) -> bool:
        one = self.containers.get(name)
        return one is not None and one.state is State.RUNNING

    def started(self, container: view.Container) -> bool:
        """Whether the container runs, its postStart hook has ended, and its startup probe, if any, has passed."""
        one = self.containers.get(container.name)
        if one is None or one.state is not State.RUNNING:
            return False
        memory = self.memory.get(container.name)
        if memory is None:
            return container.startup_probe is None
        if memory.post_start:
            return False
        return container.startup_probe is None or (memory.probing is not None and memory.probing.started)

    def ready(self, container: view.Container) -> bool:
        """Whether the container has started and its readiness probe, if any, passes."""
        return self.started(container) and self.passes(container)

    def passes(self, container: view.Container) -> bool:
        """Whether the readiness probe, if any, passes."""
        if container.readiness_probe is None:
            return True
        memory = self.memory.get(container.name)
        return memory is not None and memory.probing is not None and memory.probing.ready
