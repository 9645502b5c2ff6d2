"""Explains an object whose controller refuses to overwrite an object that it does not own."""

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client import refused_apply
from orchestrator.client.workqueue import BACKOFF_MAX_SECONDS
from orchestrator.diagnostics.search import RootCause, Search, State, get_object, is_missing, read_time
from orchestrator.diagnostics.text import event_timestamp, list_warnings, to_clause

CURRENT_SECONDS = refused_apply.RENEWAL_SECONDS + BACKOFF_MAX_SECONDS + 60.0
"""An older Event comes from a plan that no longer applies the object."""


def explain_refused_apply(obj: Object) -> Search[RootCause | None]:
    events = [event for event in (yield from list_warnings(obj)) if event.get("reason") == refused_apply.REASON]
    for event in sorted(events, key=event_timestamp, reverse=True):
        if cause := (yield from explain_refusal_event(obj, event)):
            return cause
    return None


def explain_refusal_event(obj: Object, event: Object) -> Search[RootCause | None]:
    """None if the refusal has ended."""
    text = (event["metadata"].get("annotations") or {}).get(refused_apply.ANNOTATION, "")
    try:
        refusal = msgspec.json.decode(text, type=refused_apply.RefusedApply)
    except msgspec.DecodeError:
        return None
    metadata, age = obj["metadata"], (yield from read_time()) - parse_time(event_timestamp(event))
    if refusal.generation != metadata.get("generation", 0) or age > CURRENT_SECONDS:
        return None
    obstacle = yield from get_object(refusal.kind, refusal.name, refusal.namespace)
    if obstacle is None and (yield from is_missing(refusal.kind, refusal.name, refusal.namespace)):
        return None
    found = {} if obstacle is None else obstacle["metadata"]
    if any(reference["uid"] == metadata["uid"] for reference in found.get("ownerReferences") or ()):
        return None
    sentence, title = to_clause(event.get("message", "")), f"{refusal.kind.kind.lower()}/{refusal.name}"
    if "deletionTimestamp" in found:
        return RootCause(sentence, f"Wait until {title} is deleted.", state=State.IN_PROGRESS)
    return RootCause(sentence, f"Choose another name, delete {title}, or let the controller apply it with adopt=True.")
