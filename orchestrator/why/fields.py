"""The fields of a change that tell a person what happened: without times, ids and the values of Secrets. Pure."""

from __future__ import annotations

from typing import Any

from orchestrator.apimachinery.differences import differences
from orchestrator.apimachinery.encoded import Object
from orchestrator.why.text import taint_text

MAX_LINES = 4
BOOKKEEPING = ("kubectl.kubernetes.io/last-applied-configuration", "deployment.kubernetes.io/")
"""Annotations that repeat other fields. last-applied-configuration repeats the whole object, even a Secret's values."""
METADATA = ("labels", "annotations", "finalizers")
ROUTINE = frozenset(
    ("observedGeneration", "hostIP", "hostIPs", "podIPs", "qosClass", "nodeInfo", "images", "terminatingReplicas")
)
"""Fields of a status that explain nothing."""
STATUSES = ("initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses")
IMPLIED = frozenset(("PodReadyToStartContainers", "Initialized", "ContainersReady"))
"""Conditions of a pod that follow from the states of its containers."""


def changed_fields(before: Object, after: Object) -> tuple[str, ...]:
    """Lines such as ``spec.replicas: 2 -> 3``, those of the spec first."""
    lines = list(differences(_digest(before), _digest(after), leaves=True))
    if after.get("kind") == "Secret":
        lines = [f"{line.partition(': ')[0]} changed" if line.startswith("data") else line for line in lines]
    more = len(lines) - MAX_LINES
    return tuple(lines) if more <= 1 else (*lines[:MAX_LINES], f"and {more} more fields")


def _digest(obj: Object) -> Object:
    digest = {name: value for name, value in obj.items() if name not in ("metadata", "status")}
    metadata = {name: obj["metadata"].get(name) for name in METADATA}
    noted = (metadata["annotations"] or {}).items()
    metadata["annotations"] = {key: text for key, text in noted if not key.startswith(BOOKKEEPING)}
    if (obj.get("apiVersion"), obj.get("kind")) == ("v1", "Node") and obj["spec"].get("taints"):
        digest["spec"] = {**obj["spec"], "taints": ", ".join(map(taint_text, obj["spec"]["taints"]))}
    status = obj.get("status")
    of_pod = (obj.get("apiVersion"), obj.get("kind")) == ("v1", "Pod")
    return {
        **digest,
        "metadata": metadata,
        "status": _status(status, of_pod=of_pod) if isinstance(status, dict) else {},
    }


def _status(status: Object, *, of_pod: bool) -> Object:
    """A summary of the status without times, in which each condition and each container is one short text."""
    digest = {name: _timeless(value) for name, value in status.items() if name not in ROUTINE and not _is_time(name)}
    for name in STATUSES if of_pod else ():
        if items := _maps(status.get(name)):
            digest[name] = {str(one.get("name")): _container(one) for one in items}
    if items := _maps(status.get("conditions")):
        digest["conditions"] = {
            str(one.get("type")): _condition(one) for one in items if str(one.get("type")) not in IMPLIED
        }
    return {name: digest[name] for name in sorted(digest, key=lambda name: name not in STATUSES)}


def _maps(items: Any) -> list[Object]:
    """The dicts in ``items`` if it is a list, else none: the status of a custom object can have any form."""
    return [one for one in items if isinstance(one, dict)] if isinstance(items, list) else []


def _container(status: Object) -> str:
    state, details = next(iter((status.get("state") or {"waiting": {}}).items()))
    words = [details.get("reason") or state]
    words += [f"exit code {details['exitCode']}"] if details.get("exitCode") else []
    words += [f"restart {status['restartCount']}"] if status.get("restartCount") else []
    return ", ".join(words)


def _condition(condition: Object) -> str:
    reason = condition.get("reason")
    return f"{condition.get('status')} ({reason})" if reason else str(condition.get("status"))


def _timeless(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: _timeless(inner) for name, inner in value.items() if not _is_time(name)}
    return [_timeless(inner) for inner in value] if isinstance(value, list) else value


def _is_time(name: str) -> bool:
    return name.endswith(("Time", "Timestamp", "At"))
