"""The phase of a pod, and whether it has ended. Pure.

Pending: an init container has not finished or a main container has not started yet. Running: a container runs or will
be restarted. Succeeded or Failed: all containers have ended for good.
"""

from __future__ import annotations

from orchestrator.kubelet.observed import Observed
from orchestrator.kubelet.pod import Pod, is_sidecar
from orchestrator.kubelet.restart import restarts
from orchestrator.kubelet.runtime.runtime import State

TERMINAL = ("Succeeded", "Failed")


def is_terminal(pod: Pod) -> bool:
    """Whether the API server has a final phase for the pod. A final phase never changes."""
    return pod.status.get("phase") in TERMINAL


def init_failed(pod: Pod, observed: Observed) -> bool:
    """Whether an init container failed and will not be restarted."""
    for container in pod.init_containers():
        seen = observed.containers.get(container.name)
        code = seen.exit_code if seen is not None and seen.state is State.EXITED else 0
        if code and not restarts(pod, container, code, init=True):
            return True
    return False


def mains_ended(pod: Pod, observed: Observed) -> bool:
    """Whether all main containers have ended and none will be restarted."""
    for container in pod.spec.containers:
        seen = observed.containers.get(container.name)
        if seen is None or seen.state is not State.EXITED:
            return False
        if restarts(pod, container, seen.exit_code, init=False):
            return False
    return True


def ended(pod: Pod, observed: Observed) -> bool:
    """Whether no container except sidecars will run any more."""
    if not observed.containers:
        return False
    return mains_ended(pod, observed) or (bool(pod.init_containers()) and init_failed(pod, observed))


def initialized(pod: Pod, observed: Observed) -> bool:
    """Whether all init containers succeeded and all sidecars started, or a main container exists already."""
    if not pod.spec.init_containers:
        return True
    if any(one.name in observed.containers for one in pod.spec.containers):
        return True
    for container in pod.spec.init_containers:
        if is_sidecar(container):
            if not observed.started(container):
                return False
            continue
        seen = observed.containers.get(container.name)
        if seen is None or seen.state is not State.EXITED or seen.exit_code != 0:
            return False
    return True


def phase_of(pod: Pod, observed: Observed) -> str:
    """The phase that follows from the containers, unless the kubelet itself ended the pod."""
    if is_terminal(pod):
        return str(pod.status["phase"])
    alive = any(one.state is State.RUNNING for one in observed.containers.values())
    if observed.verdict is not None:
        return "Running" if alive and pod.status.get("phase") == "Running" else "Failed"
    if ended(pod, observed):
        if alive:
            return "Running"
        return "Failed" if init_failed(pod, observed) or _any_failed(pod, observed) else "Succeeded"
    if observed.terminating_since is not None and pod.deleting:
        return _phase_of_deleted(pod, observed, alive=alive)
    if not initialized(pod, observed):
        return "Pending"
    for container in pod.spec.containers:
        seen = observed.containers.get(container.name)
        if seen is None and pod.known_status(container.name):
            continue  # The container ran before and is started again, such as after a reboot.
        if seen is None or (seen.state is State.CREATED and seen.attempt == 0):
            return "Pending"
    return "Running"


def _phase_of_deleted(pod: Pod, observed: Observed, *, alive: bool) -> str:
    """A deleted pod restarts no container, so its exit codes decide the phase once all have ended."""
    mains = [observed.containers.get(one.name) for one in pod.spec.containers]
    if alive or not all(mains):
        return str(pod.status.get("phase") or "Pending")
    return "Failed" if _any_failed(pod, observed) else "Succeeded"


def _any_failed(pod: Pod, observed: Observed) -> bool:
    return any(
        (seen := observed.containers.get(one.name)) is not None and seen.exit_code != 0 for one in pod.spec.containers
    )
