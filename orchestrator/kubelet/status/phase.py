"""The phase of a pod, and whether it has ended. Pure.

Pending: an init container has not finished, or a main container has not started yet in the pod's present sandbox.
Running: a container runs or will be restarted. Succeeded or Failed: all containers have ended for good.
"""

from orchestrator.kubelet.pods.observed import ObservedPod
from orchestrator.kubelet.pods.pod import Container, Pod, is_sidecar
from orchestrator.kubelet.pods.restart import find_restart_all_trigger, get_restart_policy, should_restart, will_restart
from orchestrator.kubelet.runtime.runtime import RunState

TERMINAL_PHASES = ("Succeeded", "Failed")


def is_terminal(pod: Pod) -> bool:
    """Whether the API server has a final phase for the pod. A final phase never changes."""
    return pod.status.get("phase") in TERMINAL_PHASES


def has_init_failed(pod: Pod, observed: ObservedPod) -> bool:
    """Whether an init container failed and will not be restarted."""
    for container in pod.init_containers():
        current = observed.containers.get(container.name)
        code = current.exit_code if current is not None and current.state is RunState.EXITED else 0
        if code and not should_restart(pod, container, code, init=True):
            return True
    return False


def have_main_containers_ended(pod: Pod, observed: ObservedPod) -> bool:
    """Whether all main containers have ended and none will be restarted."""
    for container in pod.spec.containers:
        current = observed.containers.get(container.name)
        if current is None or current.state is not RunState.EXITED:
            return False
        if will_restart(pod, container, observed, init=False):
            return False
    return True


def has_ended(pod: Pod, observed: ObservedPod) -> bool:
    """Whether no container except sidecars will run any more."""
    if not observed.containers:
        return False
    is_over = have_main_containers_ended(pod, observed) or (
        bool(pod.init_containers()) and has_init_failed(pod, observed)
    )
    return is_over and find_restart_all_trigger(pod, observed) is None


def must_stop_sidecars(pod: Pod, observed: ObservedPod) -> bool:
    """Whether the pod has sidecars, and all its other containers have ended for good or are about to."""
    if not pod.spec.init_containers or not any(map(is_sidecar, pod.spec.init_containers)):
        return False
    if find_restart_all_trigger(pod, observed) is not None:
        return False
    return has_init_failed(pod, observed) or all(
        _is_last_run_ending(pod, main, observed) for main in pod.spec.containers
    )


def _is_last_run_ending(pod: Pod, container: Container, observed: ObservedPod) -> bool:
    """Whether a main container has ended for good, or has failed a probe and may not restart."""
    current = observed.containers.get(container.name)
    if current is not None and current.state is RunState.EXITED:
        return not will_restart(pod, container, observed, init=False)
    if current is None or not observed.is_unhealthy(container.name) or observed.is_replaced(container.name):
        return False
    return get_restart_policy(pod, container) == "Never" and not container.restart_policy_rules


def is_initialized(pod: Pod, observed: ObservedPod) -> bool:
    """Whether all init containers succeeded and all sidecars started, or a main container exists already."""
    if not pod.spec.init_containers:
        return True
    if any(main_container.name in observed.containers for main_container in pod.spec.containers):
        return True
    for container in pod.spec.init_containers:
        if is_sidecar(container):
            if not observed.has_started(container):
                return False
            continue
        current = observed.containers.get(container.name)
        if current is None or current.state is not RunState.EXITED or current.exit_code != 0:
            return False
    return True


def compute_phase(pod: Pod, observed: ObservedPod) -> str:
    """The phase that follows from the containers, unless the kubelet itself ended the pod."""
    if is_terminal(pod):
        return str(pod.status["phase"])
    alive = any(runtime_container.state is RunState.RUNNING for runtime_container in observed.containers.values())
    if observed.verdict is not None and not (observed.verdict.allows_success and has_ended(pod, observed)):
        return "Running" if alive and pod.status.get("phase") == "Running" else "Failed"
    if has_ended(pod, observed):
        if alive:
            return "Running"
        return "Failed" if has_init_failed(pod, observed) or _has_failed_container(pod, observed) else "Succeeded"
    if observed.terminating_since is not None and pod.deleting:
        return _phase_of_deleted(pod, observed, alive=alive)
    if not is_initialized(pod, observed) or (observed.stop_by is not None and not alive):
        return "Pending"
    for container in pod.spec.containers:
        current = observed.containers.get(container.name)
        if current is None and pod.last_container_status(container.name):
            continue  # The container ran before and is started again, such as after a reboot.
        if current is None or (current.state is not RunState.RUNNING and _awaits_start(pod, container, observed)):
            return "Pending"
    return "Running"


def _awaits_start(pod: Pod, container: Container, observed: ObservedPod) -> bool:
    """Whether a main container that does not run has yet to start in the pod's present sandbox."""
    current = observed.containers[container.name]
    if current.state is RunState.CREATED:
        return current.attempt == 0 or pod.status.get("phase") == "Pending"
    restarts = will_restart(pod, container, observed, init=False)
    return restarts and not observed.is_in_current_sandbox(container.name)


def _phase_of_deleted(pod: Pod, observed: ObservedPod, *, alive: bool) -> str:
    """A deleted pod restarts no container, so its exit codes decide the phase once all have ended."""
    if alive:
        return str(pod.status.get("phase") or "Pending")
    have_all_run = all(container.name in observed.containers for container in pod.spec.containers)
    return "Succeeded" if have_all_run and not _has_failed_container(pod, observed) else "Failed"


def _has_failed_container(pod: Pod, observed: ObservedPod) -> bool:
    return any(
        (current := observed.containers.get(container.name)) is not None and current.exit_code != 0
        for container in pod.spec.containers
    )
