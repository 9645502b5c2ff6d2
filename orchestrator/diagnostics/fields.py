"""The fields of a change that tell a person what happened: without times, ids and the values of Secrets. Pure."""

from typing import Any

from orchestrator.apimachinery.differences import describe_differences
from orchestrator.apimachinery.encoded import Object
from orchestrator.diagnostics.text import format_taint

MAX_LINES = 4
BOOKKEEPING_ANNOTATIONS = ("kubectl.kubernetes.io/last-applied-configuration", "deployment.kubernetes.io/")
"""Annotations that repeat other fields."""
METADATA_FIELDS = ("labels", "annotations", "finalizers")
IGNORED_STATUS_FIELDS = frozenset(
    ("observedGeneration", "hostIP", "hostIPs", "podIPs", "qosClass", "nodeInfo", "images", "terminatingReplicas")
)
"""Fields of a status that explain nothing."""
CONTAINER_STATUS_FIELDS = ("initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses")
IMPLIED_CONDITIONS = frozenset(("PodReadyToStartContainers", "Initialized", "ContainersReady"))
"""Conditions of a pod that follow from the states of its containers."""


def list_all_changes(before: Object, after: Object) -> list[str]:
    """Lines such as ``spec.replicas: 2 -> 3``, those of the spec first."""
    return list(describe_differences(_summarize_object(before), _summarize_object(after), leaves=True))


def changed_fields(before: Object, after: Object) -> tuple[str, ...]:
    """The first lines of ``list_all_changes``."""
    lines = list_all_changes(before, after)
    more = len(lines) - MAX_LINES
    return tuple(lines) if more <= 1 else (*lines[:MAX_LINES], f"and {more} more fields")


def _summarize_object(obj: Object) -> Object:
    summary = {name: value for name, value in obj.items() if name not in ("metadata", "status")}
    metadata = {name: obj["metadata"].get(name) for name in METADATA_FIELDS}
    annotations = (metadata["annotations"] or {}).items()
    metadata["annotations"] = {key: text for key, text in annotations if not key.startswith(BOOKKEEPING_ANNOTATIONS)}
    if (obj.get("apiVersion"), obj.get("kind")) == ("v1", "Node") and obj["spec"].get("taints"):
        summary["spec"] = {**obj["spec"], "taints": ", ".join(map(format_taint, obj["spec"]["taints"]))}
    status = obj.get("status")
    is_pod = (obj.get("apiVersion"), obj.get("kind")) == ("v1", "Pod")
    return {
        **summary,
        "metadata": metadata,
        "status": _summarize_status(status, is_pod=is_pod) if isinstance(status, dict) else {},
    }


def _summarize_status(status: Object, *, is_pod: bool) -> Object:
    """A summary of the status without times, in which each condition and each container is one short text."""
    summary = {
        name: _drop_timestamps(value)
        for name, value in status.items()
        if name not in IGNORED_STATUS_FIELDS and not _is_timestamp_field(name)
    }
    for name in CONTAINER_STATUS_FIELDS if is_pod else ():
        if items := _filter_dicts(status.get(name)):
            summary[name] = {str(item.get("name")): _summarize_container(item) for item in items}
    if items := _filter_dicts(status.get("conditions")):
        summary["conditions"] = {
            str(item.get("type")): _summarize_condition(item)
            for item in items
            if str(item.get("type")) not in IMPLIED_CONDITIONS
        }
    return {name: summary[name] for name in sorted(summary, key=lambda name: name not in CONTAINER_STATUS_FIELDS)}


def _filter_dicts(items: Any) -> list[Object]:
    """The dicts in ``items`` if it is a list, else none: the status of a custom object can have any form."""
    return [item for item in items if isinstance(item, dict)] if isinstance(items, list) else []


def _summarize_container(status: Object) -> str:
    state, details = next(iter((status.get("state") or {"waiting": {}}).items()))
    parts = [details.get("reason") or state]
    parts += [f"exit code {details['exitCode']}"] if details.get("exitCode") else []
    parts += [f"restart {status['restartCount']}"] if status.get("restartCount") else []
    return ", ".join(parts)


def _summarize_condition(condition: Object) -> str:
    reason = condition.get("reason")
    return f"{condition.get('status')} ({reason})" if reason else str(condition.get("status"))


def _drop_timestamps(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: _drop_timestamps(inner) for name, inner in value.items() if not _is_timestamp_field(name)}
    return [_drop_timestamps(inner) for inner in value] if isinstance(value, list) else value


def _is_timestamp_field(name: str) -> bool:
    return name.endswith(("Time", "Timestamp", "At"))
