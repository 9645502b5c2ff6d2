"""The pod conditions that the kubelet sets. Pure.

Conditions of other components, such as readiness gates, are kept unchanged.
"""

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.kubelet.pods import resize
from orchestrator.kubelet.pods.observed import ObservedPod
from orchestrator.kubelet.pods.pod import Container, Pod, is_sidecar
from orchestrator.kubelet.pods.restart import find_restart_all_trigger, may_restart_all_containers
from orchestrator.kubelet.runtime.runtime import RunState
from orchestrator.kubelet.status.phase import is_initialized

OWNED_CONDITIONS = ("PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled")
DISRUPTION = "DisruptionTarget"
RESTARTING = "AllContainersRestarting"

ConditionState = tuple[str, str, str]
"""Status, reason and message of a condition."""

TRUE: ConditionState = ("True", "", "")


def build_pod_conditions(pod: Pod, observed: ObservedPod, phase: str, now: float) -> list[Object]:
    """All conditions of the pod. A transition time changes only with the status or with the sandbox."""
    before: dict[str, Object] = {condition["type"]: condition for condition in pod.status.get("conditions") or ()}
    containers = _containers_ready_condition(pod, observed, phase)
    states = (
        _sandbox_condition(observed, phase),
        _initialized_condition(pod, observed, phase, before),
        _ready_condition(pod, before, containers),
        containers,
        TRUE,
    )
    timestamp = rfc3339(now)
    generation = pod.metadata.generation
    result = [
        _make_condition(kind, state, before.get(kind), timestamp, generation)
        for kind, state in zip(OWNED_CONDITIONS, states, strict=True)
    ]
    if observed.sandbox is not None and observed.sandbox.ready:
        # A sandbox can be replaced between two reports, so that the condition is never written as false.
        result[0]["lastTransitionTime"] = max(result[0]["lastTransitionTime"], rfc3339(observed.sandbox.created_at))
    if may_restart_all_containers(pod):
        state = _restarting_condition(pod, observed, phase)
        result.append(_make_condition(RESTARTING, state, before.get(RESTARTING), timestamp, generation))
        del result[-1]["observedGeneration"]
    if len(before) > 1:
        result += [
            condition
            for kind, condition in before.items()
            if kind not in OWNED_CONDITIONS and kind != RESTARTING and kind not in resize.RESIZE_CONDITIONS
        ]
    if observed.verdict is not None and observed.verdict.disruption:
        state = ("True", "TerminationByKubelet", observed.verdict.message)
        result = [condition for condition in result if condition["type"] != DISRUPTION]
        result.append(_make_condition(DISRUPTION, state, before.get(DISRUPTION), timestamp, generation))
    if observed.resize is not None:
        result += resize.resize_conditions(observed.resize)
    return result


def _make_condition(kind: str, state: ConditionState, before: Object | None, timestamp: str, generation: int) -> Object:
    status, reason, message = state
    if before is not None and before.get("status") == status:
        timestamp = before.get("lastTransitionTime") or timestamp
    condition: Object = {
        "type": kind,
        "observedGeneration": generation,
        "status": status,
        "lastTransitionTime": timestamp,
    }
    if reason:
        condition["reason"] = reason
    if message:
        condition["message"] = message
    # The API server would add ``lastProbeTime`` last. The same key order makes stored and written bytes equal.
    condition["lastProbeTime"] = None
    return condition


def _restarting_condition(pod: Pod, observed: ObservedPod, phase: str) -> ConditionState:
    if phase in ("Succeeded", "Failed"):
        return "False", "PodCompleted" if phase == "Succeeded" else "PodFailed", ""
    if find_restart_all_trigger(pod, observed) is None:
        return "False", "", ""
    return "True", "RestartAllContainersStarted", "container exited with restart policy rule"


def _sandbox_condition(observed: ObservedPod, phase: str) -> ConditionState:
    if observed.sandbox is not None and observed.sandbox.ready:
        return TRUE
    is_new = observed.sandbox is None and phase == "Pending"  # Some runtimes remove a sandbox to stop it.
    return "False", "PodSandboxNotReady", "no pod sandbox exists" if is_new else "pod sandbox is not ready"


def _initialized_condition(pod: Pod, observed: ObservedPod, phase: str, before: dict[str, Object]) -> ConditionState:
    """The condition stays true when the init containers run again."""
    if phase == "Succeeded":
        return "True", "PodCompleted", ""
    if is_initialized(pod, observed) or before.get("Initialized", {}).get("status") == "True":
        return TRUE
    waiting = [
        container.name for container in pod.init_containers() if not _is_init_container_done(container, observed)
    ]
    return "False", "ContainersNotInitialized", f"containers with incomplete status: [{' '.join(waiting)}]"


def _is_init_container_done(container: Container, observed: ObservedPod) -> bool:
    if is_sidecar(container):
        return observed.has_started(container)
    status = observed.containers.get(container.name)
    return status is not None and status.state is RunState.EXITED and status.exit_code == 0


def _containers_ready_condition(pod: Pod, observed: ObservedPod, phase: str) -> ConditionState:
    if phase == "Succeeded":
        return "False", "PodCompleted", ""
    if phase == "Failed":
        return "False", "PodFailed", ""
    containers = pod.spec.containers
    if pod.spec.init_containers:
        containers = [*filter(is_sidecar, pod.spec.init_containers), *containers]
    unready = [container.name for container in containers if not observed.is_ready(container)]
    if unready:
        return "False", "ContainersNotReady", f"containers with unready status: [{' '.join(unready)}]"
    return TRUE


def _ready_condition(pod: Pod, before: dict[str, Object], containers: ConditionState) -> ConditionState:
    if containers[0] != "True" or not pod.spec.readiness_gates:
        return containers
    messages = []
    for gate in pod.spec.readiness_gates:
        condition = before.get(gate.condition_type)
        if condition is None:
            messages.append(f'corresponding condition of pod readiness gate "{gate.condition_type}" does not exist.')
        elif condition.get("status") != "True":
            messages.append(
                f'the status of pod readiness gate "{gate.condition_type}" is not "True", but {condition.get("status")}'
            )
    return ("False", "ReadinessGatesNotReady", ", ".join(messages)) if messages else TRUE
