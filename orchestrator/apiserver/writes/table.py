"""What each verb does to which kind: the row of a kind and subresource, or that of any kind."""

from __future__ import annotations

from functools import lru_cache

import msgspec

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.special.binding import bind, binding, binding_key, created
from orchestrator.apiserver.special.finalize import finalize
from orchestrator.apiserver.special.reviews import KINDS as REVIEWS
from orchestrator.apiserver.special.scale import rescale, rescaled, scale
from orchestrator.apiserver.writes.create import create
from orchestrator.apiserver.writes.delete import delete, respond
from orchestrator.apiserver.writes.patch import patch
from orchestrator.apiserver.writes.status import update_status
from orchestrator.apiserver.writes.update import update
from orchestrator.apiserver.writes.write import Action, Operation
from orchestrator.client.protocol import Verb

MAX_ROWS = 4096
"""The most cached lookups of an action, one for each combination of kind, subresource and verb."""
ANY = ""

UPDATE = Action(Operation.UPDATE, update)
PATCH = Action(Operation.UPDATE, patch)
DELETE = Action(Operation.DELETE, fold=delete, respond=respond, prepares=False, encodes=False, glances=True)
BINDING = Action(Operation.CREATE, binding, fold=bind, respond=created, prepares=False, encodes=False)
SCALE = Action(Operation.UPDATE, scale, fold=rescale, respond=rescaled)

ACTIONS: dict[tuple[str, str, Verb], Action] = {
    (ANY, "", Verb.CREATE): Action(Operation.CREATE, create, creates=True),
    (ANY, "", Verb.UPDATE): UPDATE,
    (ANY, "", Verb.PATCH): PATCH,
    (ANY, "", Verb.DELETE): DELETE,
    (ANY, "status", Verb.UPDATE): Action(Operation.UPDATE, update_status),
    (ANY, "status", Verb.PATCH): PATCH,
    (ANY, "scale", Verb.UPDATE): SCALE,
    (ANY, "scale", Verb.PATCH): SCALE,
    ("Binding", "", Verb.CREATE): BINDING,
    ("Pod", "binding", Verb.CREATE): BINDING,
    ("Pod", "ephemeralcontainers", Verb.UPDATE): UPDATE,
    ("Pod", "ephemeralcontainers", Verb.PATCH): PATCH,
    ("Pod", "resize", Verb.UPDATE): UPDATE,
    ("Pod", "resize", Verb.PATCH): PATCH,
    ("CertificateSigningRequest", "approval", Verb.UPDATE): UPDATE,
    ("CertificateSigningRequest", "approval", Verb.PATCH): PATCH,
    ("Namespace", "finalize", Verb.UPDATE): Action(Operation.UPDATE, finalize, prepares=False),
}
"""The actions by kind, subresource and verb."""


def action_of(resource: Resource, subresource: str, verb: Verb) -> Action | None:
    """The action of a request; None if the request writes no object of its own."""
    return _row(ANY if isinstance(resource, CustomResource) else resource.kind, subresource, verb)


@lru_cache(MAX_ROWS)
def _row(kind: str, subresource: str, verb: Verb) -> Action | None:
    if kind in REVIEWS:
        return None
    return ACTIONS.get((kind, subresource, verb)) or ACTIONS.get((ANY, subresource, verb))


class _Metadata(msgspec.Struct):
    name: str = ""


class _Named(msgspec.Struct):
    metadata: _Metadata | None = None


_named = msgspec.msgpack.Decoder(_Named).decode


def key_of(call: Call, action: Action) -> str:
    """The key that is written; it ends with a slash while the name is yet to be generated."""
    if action is BINDING:
        return binding_key(call)
    if not action.creates:
        return call.key
    try:
        metadata = _named(call.request.body).metadata
    except (msgspec.DecodeError, msgspec.ValidationError):
        return call.key  # ``create`` reports what is wrong with the body
    return call.key + (metadata.name if metadata is not None else "")
