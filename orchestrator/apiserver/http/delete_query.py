"""Kubernetes ignores the delete options in the query of a DELETE that has a body. Pure.

Podium still honours the options that prevent a loss: a dry run, orphaning and preconditions.
"""

from collections.abc import Mapping

from msgspec.structs import replace

from orchestrator.apimachinery.encoded import decode_part
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.http.query import NO_OPTIONS
from orchestrator.apiserver.writes.delete_options import MAX_OPTIONS_BYTES, merge_body_options, validate_delete_options
from orchestrator.client.protocol import Request, Verb

IGNORED_QUERY_WARNING = "Kubernetes ignores the query of a DELETE that has a body; set these options in the body: "
EMPTY_POLICY_WARNING = "Kubernetes refuses an empty propagationPolicy; omit the parameter or give it a value"
BODY_FIELDS = {
    "dry_run": "dryRun",
    "grace_period_seconds": "gracePeriodSeconds",
    "propagation_policy": "propagationPolicy",
    "precondition_uid": "preconditions.uid",
    "precondition_resource_version": "preconditions.resourceVersion",
}


def has_empty_policy(query: Mapping[str, str], *, has_body: bool) -> bool:
    """Whether Kubernetes would refuse the DELETE. Podium takes the parameter for absent, as its clients expect."""
    return not has_body and query.get("propagationPolicy") == ""


def drop_ignored_options(request: Request) -> tuple[Request, list[str]]:
    """The DELETE without the options that its body voids, and the options that only its query asks for."""
    query = request.options
    if not request.body or query == NO_OPTIONS or len(request.body) > MAX_OPTIONS_BYTES:
        return request, []
    try:
        body = merge_body_options(NO_OPTIONS, validate_delete_options(decode_part(request.body) or {}))
    except StatusError:  # The API server refuses this body.
        return request, []
    if request.verb is Verb.DELETECOLLECTION:  # Here, the parameter belongs to the list.
        query = replace(query, precondition_resource_version="")
    ignored = [
        name
        for field, name in BODY_FIELDS.items()
        if getattr(query, field) not in (getattr(NO_OPTIONS, field), getattr(body, field))
    ]
    policy = "" if query.propagation_policy in ("Background", "Foreground") else query.propagation_policy
    return replace(request, options=replace(query, grace_period_seconds=None, propagation_policy=policy)), ignored
