"""Why the API server refuses an object that a controller wants to create: a dry run asks the admission plugins."""

from orchestrator.api.reason import read_status_reasons
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import (
    Kind,
)
from orchestrator.diagnostics.search import (
    DryRun,
    RootCause,
    Search,
    ask,
    get_object,
)
from orchestrator.diagnostics.text import (
    event_timestamp,
    find_latest_event,
    object_title,
    to_clause,
)

ACCESS_DENIED = "cannot create resource"
"""Part of the message for a request that authorization refuses before any admission plugin runs."""


def explain_refusal(creator_kind: Kind, creator: Object, kind: Kind, manifest: Object) -> Search[RootCause | None]:
    """Explain why ``creator`` cannot create ``manifest`` now; None if the API server would accept the manifest."""
    status = yield from ask(DryRun(kind, creator["metadata"]["namespace"], manifest))
    if status is None:
        return None
    prefix, message = f"{object_title(creator_kind, creator)} cannot create {kind.resource}", status.get("message", "")
    if ACCESS_DENIED in message or status.get("code") in (401, 405, 429):
        return (yield from _quote_last_refusal(creator_kind, creator))
    if status.get("reason") == "AlreadyExists":
        return (yield from _explain_taken_name(prefix, creator, kind, manifest["metadata"].get("name", "")))
    reasons = read_status_reasons(status)
    sentence = "; ".join([f"{prefix}: {to_clause(message)}", *(reason.clause for reason in reversed(reasons))])
    return RootCause(sentence, reasons[-1].remedy if reasons else "Correct the template, or create what it names.")


def _explain_taken_name(prefix: str, creator: Object, kind: Kind, name: str) -> Search[RootCause | None]:
    existing = (yield from get_object(kind, name, creator["metadata"]["namespace"])) if name else None
    if existing is None:
        return None
    if any(owner["uid"] == creator["metadata"]["uid"] for owner in existing["metadata"].get("ownerReferences") or ()):
        return None  # The controller has created the object since the diagnosis began.
    title = object_title(kind, existing)
    return RootCause(f"{prefix}: {title} has that name and does not belong to it (metadata.name)", f"Delete {title}.")


def _quote_last_refusal(kind: Kind, creator: Object) -> Search[RootCause | None]:
    """What the controller last reported, for a user who may not make the dry run."""
    event = yield from find_latest_event(creator, "FailedCreate", "FailedBinding")
    if event is None:
        return None
    return RootCause(
        f"{object_title(kind, creator)} lacks objects, and you may not check whether they are still refused; "
        f"at {event_timestamp(event)} its controller reported: {to_clause(event.get('message', ''))}",
        "Correct what the message names, or ask a user who may create these objects to run podium why.",
        is_known=False,
    )
