"""What each verb does to which kind: the row of a kind and subresource, or that of any kind."""

from functools import lru_cache

import msgspec

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.registry.binding import bind_pod, binding_key, build_created_response, decode_binding
from orchestrator.apiserver.registry.reviews import KINDS as REVIEWS
from orchestrator.apiserver.registry.scale import apply_scale, build_scale_response, decode_scale
from orchestrator.apiserver.writes.create import build_new_object
from orchestrator.apiserver.writes.delete import build_delete_response, plan_deletion
from orchestrator.apiserver.writes.patch import build_patched_object
from orchestrator.apiserver.writes.status import update_status
from orchestrator.apiserver.writes.update import build_updated_object
from orchestrator.apiserver.writes.write import Operation, WriteAction
from orchestrator.client.protocol import Verb

MAX_CACHED_ACTIONS = 4096
"""The most cached lookups of an action, one for each combination of kind, subresource and verb."""
ANY_KIND = ""

UPDATE = WriteAction(Operation.UPDATE, build_updated_object)
PATCH = WriteAction(Operation.UPDATE, build_patched_object)
DELETE = WriteAction(
    Operation.DELETE,
    apply_to_stored=plan_deletion,
    build_response=build_delete_response,
    prepares=False,
    encodes=False,
    decodes_partially=True,
)
BINDING = WriteAction(
    Operation.CREATE,
    decode_binding,
    apply_to_stored=bind_pod,
    build_response=build_created_response,
    prepares=False,
    encodes=False,
)
SCALE = WriteAction(Operation.UPDATE, decode_scale, apply_to_stored=apply_scale, build_response=build_scale_response)

ACTIONS: dict[tuple[str, str, Verb], WriteAction] = {
    (ANY_KIND, "", Verb.CREATE): WriteAction(Operation.CREATE, build_new_object, creates=True),
    (ANY_KIND, "", Verb.UPDATE): UPDATE,
    (ANY_KIND, "", Verb.PATCH): PATCH,
    (ANY_KIND, "", Verb.DELETE): DELETE,
    (ANY_KIND, "status", Verb.UPDATE): WriteAction(Operation.UPDATE, update_status),
    (ANY_KIND, "status", Verb.PATCH): PATCH,
    (ANY_KIND, "scale", Verb.UPDATE): SCALE,
    (ANY_KIND, "scale", Verb.PATCH): SCALE,
    ("Binding", "", Verb.CREATE): BINDING,
    ("Pod", "binding", Verb.CREATE): BINDING,
    ("Pod", "ephemeralcontainers", Verb.UPDATE): UPDATE,
    ("Pod", "ephemeralcontainers", Verb.PATCH): PATCH,
    ("Pod", "resize", Verb.UPDATE): UPDATE,
    ("Pod", "resize", Verb.PATCH): PATCH,
    ("CertificateSigningRequest", "approval", Verb.UPDATE): UPDATE,
    ("CertificateSigningRequest", "approval", Verb.PATCH): PATCH,
    ("Namespace", "finalize", Verb.UPDATE): UPDATE,
}
"""The actions by kind, subresource and verb."""


def find_action(resource: Resource, subresource: str, verb: Verb) -> WriteAction | None:
    """The action of a request; None if the request writes no object of its own."""
    return _look_up_action(ANY_KIND if isinstance(resource, CustomResource) else resource.kind, subresource, verb)


@lru_cache(MAX_CACHED_ACTIONS)
def _look_up_action(kind: str, subresource: str, verb: Verb) -> WriteAction | None:
    if kind in REVIEWS:
        return None
    return ACTIONS.get((kind, subresource, verb)) or ACTIONS.get((ANY_KIND, subresource, verb))


class _NameOnlyMetadata(msgspec.Struct):
    name: str = ""


class _NameOnlyObject(msgspec.Struct):
    metadata: _NameOnlyMetadata | None = None


_decode_name = msgspec.msgpack.Decoder(_NameOnlyObject).decode


def compute_write_key(call: Call, action: WriteAction) -> str:
    """The key that is written; it ends with a slash while the name is yet to be generated."""
    if action is BINDING:
        return binding_key(call)
    if not action.creates:
        return call.key
    try:
        metadata = _decode_name(call.request.body).metadata
    except msgspec.DecodeError, msgspec.ValidationError:
        return call.key  # ``build_new_object`` reports what is wrong with the body
    return call.key + (metadata.name if metadata is not None else "")
