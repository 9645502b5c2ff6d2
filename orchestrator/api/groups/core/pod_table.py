"""The table columns of pods: the status text of ``kubectl get pods``, ready containers, restarts."""

from typing import Any, TypedDict

import msgspec

from orchestrator.api.table_cells import AGE, NAME, format_object_age
from orchestrator.apimachinery.display.tables import Column
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apimachinery.metadata import decode_metadata_shallow
from orchestrator.apimachinery.timestamps import format_age

POD_COLUMNS = (
    NAME,
    Column("Ready", "string", "", "The aggregate readiness state of this pod for accepting traffic."),
    Column("Status", "string", "", "The aggregate status of the containers in this pod."),
    Column(
        "Restarts",
        "string",
        "",
        "The number of times the containers in this pod have been restarted and when the last container in this pod "
        "has restarted.",
    ),
    AGE,
    Column("IP", "string", "", "IP address allocated to the pod. Routable at least within the cluster.", 1),
    Column("Node", "string", "", "The node that the pod is scheduled to.", 1),
    Column("Nominated Node", "string", "", "The node that the pod is expected to be scheduled to.", 1),
    Column("Readiness Gates", "string", "", "Readiness gates of the pod.", 1),
)


class _PodRowSummary(msgspec.Struct):
    """The status text and the container counts for a pod's table row."""

    reason: str
    ready: int = 0
    restarts: int = 0
    last_restart: str = ""
    sidecar_restarts: int = 0
    last_sidecar_restart: str = ""
    initializing: bool = False


class _RowSpec(TypedDict, total=False):
    containers: list[msgspec.Raw] | None
    initContainers: Any
    nodeName: Any
    readinessGates: Any


class _RowPod(msgspec.Struct):
    spec: _RowSpec | None = None


_decode_row_pod = msgspec.msgpack.Decoder(_RowPod).decode


def decode_pod_for_row(pod: EncodedObject) -> Object:
    """Skips the managed fields and most of the spec."""
    spec = _decode_row_pod(pod.rest).spec
    return {"metadata": decode_metadata_shallow(pod.metadata), "spec": spec, "status": pod.decode_status()}


def build_pod_row(pod: Object, now: float) -> list[Any]:
    spec, status, meta = pod.get("spec") or {}, pod.get("status") or {}, pod["metadata"]
    summary = _summarize_pod(spec, status)
    reason = summary.reason
    if meta.get("deletionTimestamp"):
        if status.get("reason") == "NodeLost":
            reason = "Unknown"
        elif status.get("phase") not in ("Failed", "Succeeded"):
            reason = "Terminating"
    restarts = str(summary.restarts)
    if summary.restarts and summary.last_restart:
        restarts = f"{restarts} ({format_age(summary.last_restart, now)} ago)"
    total = len(spec.get("containers") or ()) + sum(map(_is_sidecar, spec.get("initContainers") or ()))
    addresses = status.get("podIPs") or [{}]
    return [
        meta.get("name", ""),
        f"{summary.ready}/{total}",
        reason,
        restarts,
        format_object_age(pod, now),
        addresses[0].get("ip") or "<none>",
        spec.get("nodeName") or "<none>",
        status.get("nominatedNodeName") or "<none>",
        _format_readiness_gates(spec, status),
    ]


def _is_sidecar(container: Object | None) -> bool:
    return bool(container) and container.get("restartPolicy") == "Always"  # type: ignore[union-attr]


def _summarize_pod(spec: Object, status: Object) -> _PodRowSummary:
    summary = _PodRowSummary(status.get("reason") or status.get("phase") or "")
    conditions = status.get("conditions") or ()
    for condition in conditions:
        if condition.get("reason") == "SchedulingGated" and condition.get("type") == "PodScheduled":
            summary.reason = "SchedulingGated"
    if "initContainerStatuses" in status:
        _summarize_init_containers(spec, status, summary)
    if not summary.initializing or _is_condition_true(conditions, "Initialized"):
        summary.restarts, summary.last_restart = summary.sidecar_restarts, summary.last_sidecar_restart
        _summarize_containers(status, conditions, summary)
    return summary


def _is_condition_true(conditions: Any, condition_type: str) -> bool:
    return any(
        condition.get("type") == condition_type and condition.get("status") == "True" for condition in conditions
    )


def _get_last_finish_time(container: Object) -> str:
    return ((container.get("lastState") or {}).get("terminated") or {}).get("finishedAt") or ""


def _summarize_init_containers(spec: Object, status: Object, summary: _PodRowSummary) -> None:
    containers = {
        container_status.get("name"): container_status for container_status in spec.get("initContainers") or ()
    }
    for position, container in enumerate(status.get("initContainerStatuses") or ()):
        sidecar = _is_sidecar(containers.get(container.get("name")))
        count, finished = container.get("restartCount") or 0, _get_last_finish_time(container)
        summary.restarts += count
        summary.last_restart = max(summary.last_restart, finished)
        if sidecar:
            summary.sidecar_restarts += count
            summary.last_sidecar_restart = max(summary.last_sidecar_restart, finished)
        terminated = (container.get("state") or {}).get("terminated")
        if terminated is not None and not terminated.get("exitCode"):
            continue
        if sidecar and container.get("started"):
            summary.ready += bool(container.get("ready"))
            continue
        summary.reason = _format_init_reason(container.get("state") or {}, position, len(containers))
        summary.initializing = True
        return


def _format_init_reason(state: Object, position: int, total: int) -> str:
    terminated, waiting = state.get("terminated"), state.get("waiting") or {}
    if terminated is not None:
        return f"Init:{_format_termination_reason(terminated)}"
    if waiting.get("reason") and waiting["reason"] != "PodInitializing":
        return f"Init:{waiting['reason']}"
    return f"Init:{position}/{total}"


def _format_termination_reason(terminated: Object) -> str:
    if terminated.get("reason"):
        return str(terminated["reason"])
    if terminated.get("signal"):
        return f"Signal:{terminated['signal']}"
    return f"ExitCode:{terminated.get('exitCode') or 0}"


def _summarize_containers(status: Object, conditions: Any, summary: _PodRowSummary) -> None:
    running = False
    failure = ""
    for container_status in reversed(status.get("containerStatuses") or ()):
        summary.restarts += container_status.get("restartCount") or 0
        summary.last_restart = max(summary.last_restart, _get_last_finish_time(container_status))
        state = container_status.get("state") or {}
        waiting, terminated = state.get("waiting"), state.get("terminated")
        if waiting and waiting.get("reason"):
            summary.reason = waiting["reason"]
        elif terminated is not None:
            summary.reason = _format_termination_reason(terminated)
            if terminated.get("exitCode"):
                failure = summary.reason
        elif container_status.get("ready") and state.get("running") is not None:
            running = True
            summary.ready += 1
    if summary.reason == "Completed":
        if running and _is_condition_true(conditions, "Ready"):
            summary.reason = "Running"
        elif failure:
            summary.reason = failure
        elif running:
            summary.reason = "NotReady"


def _format_readiness_gates(spec: Object, status: Object) -> str:
    gates = spec.get("readinessGates") or ()
    if not gates:
        return "<none>"
    conditions = status.get("conditions") or ()
    passed = sum(_is_condition_true(conditions, gate.get("conditionType", "")) for gate in gates)
    return f"{passed}/{len(gates)}"


_FINISHED_PHASE_MESSAGES = {"Succeeded": "The pod has completed successfully.", "Failed": "The pod failed."}


def pod_row_conditions(pod: Object) -> list[Object]:
    """Marks the row of a finished pod as completed, so that clients can dim it."""
    phase = (pod.get("status") or {}).get("phase") or ""
    if phase not in _FINISHED_PHASE_MESSAGES:
        return []
    return [{"type": "Completed", "status": "True", "reason": phase, "message": _FINISHED_PHASE_MESSAGES[phase]}]
