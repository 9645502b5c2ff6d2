"""Plans the end of a pod: main containers, sidecars in reverse order, sandbox and files, the API object. Pure."""

from __future__ import annotations

from typing import Protocol

from orchestrator.kubelet import action
from orchestrator.kubelet.action import Action
from orchestrator.kubelet.observed import Observed
from orchestrator.kubelet.pod import Pod, is_sidecar
from orchestrator.kubelet.runtime.runtime import State

MIN_GRACE_SECONDS = 2.0
"""The minimum time between a container's stop signal and its kill, even if its preStop hook or the main containers have
used up the grace period."""


class Steps(Protocol):
    actions: list[Action]

    def at(self, moment: float) -> None: ...


def plan_end(pod: Pod, observed: Observed, now: float, steps: Steps) -> None:
    """Stop the running containers. Once none runs, clean up; a pod that is not deleted keeps its logs.

    Sandboxes of a node that stops are removed later, together with their containers.
    """
    since = now if observed.terminating_since is None else observed.terminating_since
    deadline = since if observed.gone else since + pod.grace_seconds()
    if observed.stop_by is not None:
        deadline = min(deadline, observed.stop_by)
    if observed.verdict is not None and observed.verdict.grace_seconds is not None:
        deadline = min(deadline, since + observed.verdict.grace_seconds)
    sidecars = [one.name for one in pod.init_containers() if is_sidecar(one)]
    alive = [one.name for one in observed.containers.values() if one.state is State.RUNNING]
    mains = [name for name in alive if name not in sidecars]
    for name in mains:
        stop_one(name, observed, now, deadline, steps, f"Stopping container {name}")
    if mains:
        if now < deadline:
            _begin_hooks(pod, observed, deadline, steps)
        return
    last = next((name for name in reversed(sidecars) if name in alive), None)
    if last is not None:
        deadline = max(deadline, now + MIN_GRACE_SECONDS) if not observed.gone else now
        stop_one(last, observed, now, deadline, steps, f"Stopping container {last}")
        return
    if pod.deleting or observed.gone:
        steps.actions.append(action.RemovePod())
        if not observed.gone:
            steps.actions.append(action.DeletePod())
    elif observed.stop_by is None and observed.sandbox is not None and observed.sandbox.ready:
        steps.actions.append(action.StopSandbox())


def _begin_hooks(pod: Pod, observed: Observed, deadline: float, steps: Steps) -> None:
    """Run the preStop hooks of sidecars while the main containers stop. The stop signal waits for its turn."""
    for one in pod.init_containers():
        memory = observed.memory.get(one.name)
        begun = memory is not None and memory.stopping is not None
        hooked = one.lifecycle is not None and one.lifecycle.pre_stop is not None
        if hooked and not begun and is_sidecar(one) and observed.running(one.name):
            steps.actions.append(action.StopContainer(one.name, deadline, f"Stopping container {one.name}"))


def stop_one(name: str, observed: Observed, now: float, deadline: float, steps: Steps, message: str) -> None:
    """Plan the next step to stop a running container. If it is already stopping, the earlier deadline applies."""
    memory = observed.memory.get(name)
    stopping = None if memory is None else memory.stopping
    if stopping is None:
        steps.actions.append(action.StopContainer(name, deadline, message))
        return
    deadline = max(min(deadline, stopping.deadline), stopping.spared_until) + stopping.late
    if stopping.killed:
        return
    if now >= deadline:
        force = stopping.asked or deadline <= stopping.since
        steps.actions.append(action.KillContainer(name) if force else action.SignalContainer(name))
        return
    if not stopping.hook and not stopping.asked:
        steps.actions.append(action.SignalContainer(name))
    steps.at(deadline)
