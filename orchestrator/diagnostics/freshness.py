"""Whether a warning that its component repeats still applies (``client.reporters``)."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.kinds import EVENTS
from orchestrator.client.reporters import STARTING
from orchestrator.diagnostics.search import Search, list_objects, read_time
from orchestrator.diagnostics.text import event_timestamp, is_newer

REPEATED_WARNING_SECONDS = 660.0
"""The proxy and the enforcer of policies repeat a warning every five minutes while its cause lasts."""


def get_event_host(event: Object) -> str:
    """A node of the machine that has reported the Event; "" for the control plane."""
    return str((event.get("source") or {}).get("host", ""))


def is_abandoned(warning: Object, start_message: str) -> Search[bool]:
    """Whether the component has not repeated the warning in time, or not since its last start."""
    reported_at = parse_time(event_timestamp(warning))
    if (yield from read_time()) - reported_at > REPEATED_WARNING_SECONDS:
        return True
    if not (host := get_event_host(warning)):
        return False
    fields = f"involvedObject.uid={host},reason={STARTING}"
    return any(
        start.get("message") == start_message
        and is_newer(start, warning)
        and parse_time(event_timestamp(start)) > reported_at
        for start in (yield from list_objects(EVENTS, "default", fields=fields, optional=True))
    )
