"""Helpers for sentences about objects. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import EVENTS, Kind
from orchestrator.why.search import Search, items

LISTED = 3
"""The most names that a sentence lists before it says "and N more"."""


def title(kind: Kind, obj: Object) -> str:
    """Such as ``deployment/web``."""
    return f"{kind.kind.lower()}/{obj['metadata']['name']}"


def place(obj: Object) -> str:
    """The option that selects the object's namespace in a command; "" for the default one."""
    namespace = obj["metadata"].get("namespace", "default")
    return "" if namespace == "default" else f" -n {namespace}"


def labels(obj: Object) -> Mapping[str, str]:
    return obj["metadata"].get("labels") or {}


def condition(obj: Object, type: str) -> Object | None:
    for one in (obj.get("status") or {}).get("conditions") or ():
        if one["type"] == type:
            found: Object = one
            return found
    return None


def is_true(obj: Object, type: str) -> bool:
    found = condition(obj, type)
    return found is not None and found["status"] == "True"


def listing(names: Iterable[str], none: str = "none") -> str:
    """``a, b, c and 4 more``."""
    known = sorted(set(names))
    if not known:
        return none
    more = len(known) - LISTED
    return ", ".join(known[:LISTED]) + (f" and {more} more" if more > 0 else "")


def pairs(labels: Mapping[str, Any]) -> str:
    return ",".join(f"{name}={value}" for name, value in sorted(labels.items()))


def taint_text(taint: Object) -> str:
    """Such as ``gpu=yes:NoSchedule``."""
    return f"{taint['key']}{'=' + taint['value'] if taint.get('value') else ''}:{taint['effect']}"


def sentence(text: str) -> str:
    """The text on one line, without a full stop at the end."""
    return " ".join(text.split()).rstrip(".")


def last_seen(event: Object) -> str:
    series = event.get("series") or {}
    return str(
        series.get("lastObservedTime")
        or event.get("lastTimestamp")
        or event.get("eventTime")
        or event["metadata"].get("creationTimestamp")
        or ""
    )


def latest_event(obj: Object, *reasons: str) -> Search[Object | None]:
    """The newest event about ``obj`` with one of these reasons."""
    fields = f"involvedObject.uid={obj['metadata'].get('uid', '')}"
    found = yield from items(EVENTS, obj["metadata"].get("namespace") or "default", fields=fields)
    matching = [event for event in found if event.get("reason") in reasons]
    return max(matching, key=last_seen, default=None)


def author(by: str) -> str:
    """The writer of a change, as a sentence names it."""
    if by.startswith("control-plane/controllers/"):
        return f"the {by.rpartition('/')[2]} controller"
    if by.startswith("system:node:"):
        return f"the kubelet of {by.removeprefix('system:node:')}"
    return "the scheduler" if by in ("system:kube-scheduler", "control-plane/scheduler") else by or "an unknown user"
