"""Explains an object on which a component has suspended its work (``client.boundary``)."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client import boundary
from orchestrator.client.kinds import EVENTS, Kind
from orchestrator.diagnostics.search import RootCause, Search, list_objects, read_time
from orchestrator.diagnostics.text import event_timestamp, list_warnings, object_title, to_clause

CURRENT_SECONDS = 3 * boundary.MAX_RETRY_SECONDS
"""Each failed retry renews the Event. An older Event comes from a component that has restarted without the failure."""
MIRROR_ANNOTATION = "kubernetes.io/config.mirror"
"""Holds the UID under which the kubelet reports a static pod."""
REMEDY = "Correct or delete the object. `podium logs --daemon` has the details, which belong in a bug report."


def explain_suspension(kind: Kind, obj: Object) -> Search[RootCause | None]:
    metadata = obj["metadata"]
    uid = (metadata.get("annotations") or {}).get(MIRROR_ANNOTATION, "")
    uid = uid if uid.isalnum() else metadata.get("uid", "")
    suspensions = [event for event in (yield from list_warnings(obj, uid)) if event.get("reason") == boundary.REASON]
    if not suspensions:
        return None
    fields = f"involvedObject.uid={uid}"
    namespace = metadata.get("namespace") or "default"
    events = yield from list_objects(EVENTS, namespace, fields=fields, optional=True, incidental=True)
    for event in sorted(suspensions, key=event_timestamp, reverse=True):
        text = event.get("message", "").removeprefix(boundary.SUSPENDED_PREFIX)
        component, _, cause = text.partition(boundary.CAUSE_SEPARATOR)
        reported_at = event_timestamp(event)
        resumptions = (other for other in events if other.get("message") == boundary.RESUMED_PREFIX + component)
        has_resumed = any(event_timestamp(resumption) >= reported_at for resumption in resumptions)
        if not has_resumed and (yield from read_time()) - parse_time(reported_at) < CURRENT_SECONDS:
            sentence = f"{component} has suspended its work on {object_title(kind, obj)}: {to_clause(cause)}"
            return RootCause(f"{sentence} (last reported at {reported_at})", REMEDY)
    return None
