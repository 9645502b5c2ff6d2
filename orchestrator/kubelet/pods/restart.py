"""Decides whether and when an ended container is restarted. Pure.

The container's ``restartPolicyRules`` come first, then its ``restartPolicy``, then that of the pod.
"""

from orchestrator.kubelet.pods.backoff import Backoff, next_attempt_time
from orchestrator.kubelet.pods.observed import ContainerState, ObservedPod
from orchestrator.kubelet.pods.pod import Container, Pod, PodSpec, is_sidecar
from orchestrator.kubelet.runtime.runtime import RunState, RuntimeContainer

ALL_CONTAINERS = "RestartAllContainers"


def should_restart(pod: Pod, container: Container, exit_code: int, *, init: bool) -> bool:
    """Whether a container is restarted after this exit code.

    An init container that succeeded is not, unless it is a sidecar.
    """
    if init and exit_code == 0 and not is_sidecar(container):
        return False
    if container.restart_policy_rules and restart_rule_action(container, exit_code):
        return True
    policy = get_restart_policy(pod, container)
    return policy == "Always" or (policy == "OnFailure" and exit_code != 0)


def will_restart(pod: Pod, container: Container, observed: ObservedPod, *, init: bool) -> bool:
    """Whether a container that has exited starts again: by its restart policy, with a new image, or because it
    failed a probe, whatever its exit code was then."""
    if observed.is_replaced(container.name):
        return True
    if observed.is_unhealthy(container.name) and get_restart_policy(pod, container) != "Never":
        return True
    return should_restart(pod, container, observed.containers[container.name].exit_code, init=init)


def reset_backoffs_of_changed_images(observed: ObservedPod, before: PodSpec, pod: Pod) -> None:
    """Let a container with a new image start at once. The failures of its old image no longer count."""
    for old in (*(before.init_containers or ()), *before.containers):
        new, local_state = pod.container(old.name), observed.container_states.get(old.name)
        if local_state is not None and new is not None and new.image != old.image:
            local_state.backoff, local_state.image_backoff, local_state.failure = Backoff(), Backoff(), None


def may_restart_all_containers(pod: Pod) -> bool:
    """Whether a restart rule of the pod has the action ``RestartAllContainers``."""
    for container in pod.all_containers():
        if container.restart_policy_rules and any(
            rule.action == ALL_CONTAINERS for rule in container.restart_policy_rules
        ):
            return True
    return False


def get_restart_policy(pod: Pod, container: Container) -> str:
    return container.restart_policy or pod.spec.restart_policy


def has_final_exits(pod: Pod) -> bool:
    """Whether an exit can forbid a container of the pod to start again."""
    containers = (*pod.init_containers(), *pod.spec.containers)
    return any(get_restart_policy(pod, container) != "Always" for container in containers)


def restart_rule_action(container: Container, exit_code: int) -> str:
    """The action of the first rule that matches; empty if none does."""
    for rule in container.restart_policy_rules or ():
        codes = rule.exit_codes
        if codes is not None and (exit_code in codes.values) == (codes.operator == "In"):
            return rule.action
    return ""


def find_restart_all_trigger(pod: Pod, observed: ObservedPod) -> RuntimeContainer | None:
    """The exited container whose restart rule restarts the whole pod, init containers included; None if there is
    none."""
    if not observed.containers or observed.terminating_since is not None:
        return None
    for container in pod.all_containers():
        if not container.restart_policy_rules:
            continue
        current = observed.containers.get(container.name)
        ended = current is not None and current.state is RunState.EXITED
        if current is not None and ended and restart_rule_action(container, current.exit_code) == ALL_CONTAINERS:
            return current
    return None


def next_restart_time(local_state: ContainerState | None, ended: RuntimeContainer) -> float:
    """When an ended container may start again; 0.0: at once, whatever the clock says.

    A container that failed a probe has served its back-off if it ran for as long.
    """
    if local_state is None or local_state.attempt > ended.attempt:  # A start that has failed has served its back-off.
        return 0.0
    backoff, probing = local_state.backoff, local_state.probing
    if probing is not None and probing.unhealthy is not None and ended.finished_at >= backoff.updated + backoff.seconds:
        return 0.0
    return next_attempt_time(backoff, ended.finished_at)
