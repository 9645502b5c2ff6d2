"""Kinds whose status says by itself what is wrong: quotas, requests for certificates, and any kind with conditions."""

import shlex
from collections.abc import Iterator

import msgspec

from orchestrator.apimachinery.conditions import is_status_outdated
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.client.kinds import CERTIFICATESIGNINGREQUESTS, RESOURCEQUOTAS, Kind
from orchestrator.diagnostics.search import RootCause
from orchestrator.diagnostics.text import format_namespace_flag, object_title, to_clause

HEALTHY_CONDITIONS = (
    "NamesAccepted",
    "Established",
    "Accepted",
    "ResolvedRefs",
    "Programmed",
    "Synced",
    "Healthy",
    "Available",
    "Ready",
)
"""Types of conditions that are True on an object that works, the causes before their effects."""
FAILURE_CONDITION_SUFFIXES = ("Failed", "Failure", "Error", "Degraded", "Stalled", "Denied", "Invalid")
"""Endings of the types of conditions that are True on an object that does not work."""


def explain_quota(quota: Object) -> RootCause | None:
    status = quota.get("status") or {}
    used = status.get("used") or {}
    full = [
        f"{name} {used[name]} of {hard}"
        for name, hard in (status.get("hard") or {}).items()
        if name in used and Quantity.parse(used[name]) >= Quantity.parse(hard)
    ]
    if not full:
        return None
    return RootCause(
        f"{object_title(RESOURCEQUOTAS, quota)} is used up: {', '.join(full)} (spec.hard)",
        f"Raise spec.hard, or delete what is not needed in {quota['metadata']['namespace']}.",
    )


def explain_certificate_request(request: Object) -> RootCause | None:
    """Explains a CertificateSigningRequest."""
    name, status = object_title(CERTIFICATESIGNINGREQUESTS, request), request.get("status") or {}
    conditions = {entry["type"]: entry for entry in status.get("conditions") or ()}
    for type in ("Denied", "Failed"):
        if type in conditions:
            message = to_clause(conditions[type].get("message") or conditions[type].get("reason", ""))
            return RootCause(
                f"{name} was {type.lower()}: {message}",
                "Create another request.",
            )
    if "Approved" not in conditions:
        return RootCause(
            f"{name} waits for an approval ({request['spec']['username']} asks for a certificate of "
            f"{request['spec']['signerName']})",
            f"kubectl certificate approve {request['metadata']['name']}",
        )
    if not status.get("certificate"):
        signer = request["spec"]["signerName"]
        return RootCause(f"{name} is approved, but {signer} has not signed it", f"Check that the signer {signer} runs.")
    return None


def explain_conditions(kind: Kind, obj: Object) -> RootCause | None:
    """Explains an object of any kind, also a custom one, by its first condition that should be True and is not."""
    cause = _explain_failing_condition(kind, obj)
    if not is_status_outdated(obj):
        return cause
    if cause is None:
        return explain_unobserved(object_title(kind, obj))
    return msgspec.structs.replace(cause, sentence=f"{cause.sentence}; this status is older than its last change")


def explain_unobserved(name: str) -> RootCause:
    sentence = f"{name} was changed, and its controller has not reported on the change yet"
    return RootCause(sentence, "Wait, or check the controllers: podium status", is_known=False)


def _explain_failing_condition(kind: Kind, obj: Object) -> RootCause | None:
    failing = {entry["type"]: entry for entry in iter_conditions(obj) if entry.get("status") != "True"}
    for type in HEALTHY_CONDITIONS:
        if type in failing:
            entry = failing[type]
            detail = to_clause(entry.get("message") or entry.get("reason") or "no message")
            name = object_title(kind, obj)
            return RootCause(
                f"{name} is not {type}: {detail}",
                "Correct what it names, or read the log of its controller: "
                f"kubectl describe{format_namespace_flag(obj)} {name}",
            )
    for entry in iter_conditions(obj):
        is_true = entry.get("status") == "True"
        if entry["type"].endswith(FAILURE_CONDITION_SUFFIXES if is_true else HEALTHY_CONDITIONS):
            return explain_unknown(kind, obj, f"is {'' if is_true else 'not '}{entry['type']}")
    return None


def explain_unknown(kind: Kind, obj: Object, symptom: str) -> RootCause:
    """Say that the cause of ``symptom`` is not known, and show the object's conditions."""
    name, conditions = object_title(kind, obj), "; ".join(map(_format_condition, iter_conditions(obj)))
    evidence = f"its conditions are {conditions}" if conditions else "it has no conditions"
    command = f"kubectl describe{format_namespace_flag(obj)} {shlex.quote(name)}"
    remedy = f"Ask again in a moment, or read its events: {command}"
    return RootCause(f"{name} {symptom}, and the cause is not known; {evidence}", remedy, is_known=False)


def _format_condition(condition: Object) -> str:
    details = to_clause(": ".join(str(condition[part]) for part in ("reason", "message") if condition.get(part)))
    return f"{condition['type']}={condition.get('status')}" + (f" ({details})" if details else "")


def iter_conditions(obj: Object) -> Iterator[Object]:
    """The conditions of the object, and those that each parent of a route has set."""
    status = obj.get("status")
    if not isinstance(status, dict):
        return
    for part in (status, *(status.get("parents") or ())):
        conditions = part.get("conditions") if isinstance(part, dict) else None
        for entry in conditions if isinstance(conditions, list) else ():
            if isinstance(entry, dict) and isinstance(entry.get("type"), str):
                yield entry
