"""Helpers for sentences about objects. Pure."""

import shlex
from collections.abc import Mapping
from typing import Any

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import controller_of
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.kinds import EVENTS, Kind
from orchestrator.diagnostics.search import Search, State, list_objects, read_time

WARNINGS_ONLY = "type=Warning"
STARTING_SECONDS = 30.0
"""How long a start may take before it counts as a problem, unless the object's own settings allow more."""


def object_title(kind: Kind, obj: Object) -> str:
    """The object's kind and name, such as ``deployment/web``."""
    return f"{kind.kind.lower()}/{obj['metadata']['name']}"


def name_workload(pod: Object) -> str:
    """The title of the workload that made the pod, or of the pod itself if it has no controller."""
    owner, suffix = controller_of(pod["metadata"]), f"-{get_labels(pod).get('pod-template-hash')}"
    if owner is None:
        return f"pod/{pod['metadata']['name']}"
    if owner["kind"] == "ReplicaSet" and owner["name"].endswith(suffix):
        return f"deployment/{owner['name'].removesuffix(suffix)}"
    return f"{owner['kind'].lower()}/{owner['name']}"


def suggest_replacement(pod: Object) -> str:
    """The next step for a pod that has ended for good."""
    owner = name_workload(pod)
    if owner.startswith("pod/"):
        return "No workload replaces it, so create it again."
    return f"See whether its owner has replaced it: podium why{format_namespace_flag(pod)} {shlex.quote(owner)}"


def format_namespace_flag(obj: Object) -> str:
    """The option that selects the object's namespace in a command; "" for the default one."""
    namespace = obj["metadata"].get("namespace", "default")
    return "" if namespace == "default" else f" -n {namespace}"


def get_labels(obj: Object) -> Mapping[str, str]:
    return obj["metadata"].get("labels") or {}


def find_condition(obj: Object, type: str) -> Object | None:
    return conditions.find(conditions.list_conditions(obj), type)


def is_condition_true(obj: Object, type: str) -> bool:
    matching = find_condition(obj, type)
    return matching is not None and matching["status"] == "True"


def format_labels(labels: Mapping[str, Any]) -> str:
    return ",".join(f"{name}={value}" for name, value in sorted(labels.items()))


def format_taint(taint: Object) -> str:
    """Formats a taint, such as ``gpu=yes:NoSchedule``."""
    return f"{taint['key']}{'=' + taint['value'] if taint.get('value') else ''}:{taint['effect']}"


def to_clause(text: str) -> str:
    """The text on one line, without a full stop at the end."""
    return " ".join(text.split()).rstrip(".")


def event_timestamp(event: Object) -> str:
    series = event.get("series") or {}
    return str(
        series.get("lastObservedTime")
        or event.get("lastTimestamp")
        or event.get("eventTime")
        or event["metadata"].get("creationTimestamp")
        or ""
    )


def is_newer(obj: Object, event: Object) -> bool:
    """Timestamps have whole seconds only. These Events come from Podium, whose versions are numbers of one sequence."""
    return int(obj["metadata"]["resourceVersion"]) > int(event["metadata"]["resourceVersion"])


def find_latest_event(
    obj: Object,
    *reasons: str,
    since: str = "",
    container: str = "",
    prefixes: tuple[str, ...] = ("",),
    optional: bool = True,
) -> Search[Object | None]:
    """The newest event about ``obj`` with one of these reasons, whose message has one of the ``prefixes``.

    An event describes the past. The caller must check that the state still holds, or quote the event with its time.
    Events before the timestamp ``since``, and events about other containers than ``container``, are ignored.
    A caller that concludes something from the lack of an event must clear ``optional``.
    """
    fields = f"involvedObject.uid={obj['metadata'].get('uid', '')}"
    namespace = obj["metadata"].get("namespace") or "default"
    events = yield from list_objects(EVENTS, namespace, fields=fields, optional=optional)
    matching = [
        event
        for event in events
        if event.get("reason") in reasons
        and event.get("message", "").startswith(prefixes)
        and event_timestamp(event)[:19] >= since[:19]
        and (not container or event["involvedObject"].get("fieldPath", "").endswith(f"{{{container}}}"))
    ]
    return max(matching, key=event_timestamp, default=None)


def list_warnings(obj: Object, uid: str = "") -> Search[list[Object]]:
    """The Warning Events about ``obj``; none if the user may not list them."""
    metadata = obj["metadata"]
    return list_warnings_by_uid(metadata.get("namespace") or "default", uid or metadata.get("uid", ""))


def list_warnings_by_uid(namespace: str, uid: str) -> Search[list[Object]]:
    fields = f"{WARNINGS_ONLY},involvedObject.uid={uid}"
    return list_objects(EVENTS, namespace, fields=fields, optional=True, incidental=True)


def judge_wait(since: str | None, seconds: float = STARTING_SECONDS) -> Search[State]:
    """Whether a wait that began at the timestamp ``since`` is still within its usual ``seconds``."""
    is_usual = since and (yield from read_time()) - parse_time(since) < seconds
    return State.IN_PROGRESS if is_usual else State.FAILING


def quote_event(event: Object) -> str:
    """The event's message with its time, for a statement that cannot be checked against the current state."""
    return f"{to_clause(event.get('message', ''))} (last reported at {event_timestamp(event)})"


def describe_writer(by: str) -> str:
    """The writer of a change, as a sentence names it."""
    if by.startswith("control-plane/controllers/"):
        return f"the {by.rpartition('/')[2]} controller"
    if by.startswith("system:node:"):
        return f"the kubelet of {by.removeprefix('system:node:')}"
    return "the scheduler" if by in ("system:kube-scheduler", "control-plane/scheduler") else by or "an unknown user"
