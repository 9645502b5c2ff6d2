"""Builds requests: a function for each verb. A request can be sent alone or in a batch."""

from collections.abc import Sequence

import msgspec

from orchestrator.apimachinery.encoded import EMPTY, Object, encode_part
from orchestrator.apimachinery.metadata import decode_metadata_shallow
from orchestrator.client.kinds import Kind
from orchestrator.client.protocol import Cause, Options, PatchType, Request, ResponseDetail, Verb
from orchestrator.client.splice import join_object_parts
from orchestrator.client.view import View

_DEFAULTS = Options()


def get(kind: Kind, name: str, namespace: str = "", subresource: str = "") -> Request:
    return Request(Verb.GET, kind.target(namespace, name, subresource))


def list_(kind: Kind, namespace: str = "", options: Options = _DEFAULTS) -> Request:
    return Request(Verb.LIST, kind.target(namespace), options=options)


def create(
    kind: Kind,
    obj: Object | bytes,
    namespace: str = "",
    *,
    options: Options = _DEFAULTS,
    want: ResponseDetail = ResponseDetail.OBJECT,
) -> Request:
    """Build a create request. ``obj`` is the object or its encoded bytes (one map); ``namespace`` defaults to the
    object's own."""
    if isinstance(obj, bytes):
        return Request(Verb.CREATE, kind.target(namespace), obj, None, options, want)
    namespace = namespace or obj.get("metadata", {}).get("namespace", "")
    return Request(Verb.CREATE, kind.target(namespace), encode_part(obj), None, options, want)


def create_sub(kind: Kind, name: str, namespace: str, subresource: str, body: Object) -> Request:
    """POST to a subresource: ``binding``, ``eviction``, ``token``."""
    return Request(Verb.CREATE, kind.target(namespace, name, subresource), encode_part(body))


def update(kind: Kind, obj: Object, *, subresource: str = "", want: ResponseDetail = ResponseDetail.OBJECT) -> Request:
    """Replace the object; if ``metadata.resourceVersion`` is set, it must be the current one."""
    meta = obj.get("metadata", {})
    target = kind.target(meta.get("namespace", ""), meta.get("name", ""), subresource)
    return Request(Verb.UPDATE, target, encode_part(obj), None, _DEFAULTS, want)


def update_status(
    kind: Kind,
    view: View,
    status: Object,
    *,
    want: ResponseDetail = ResponseDetail.REVISION,
    annotations: dict[str, str] | None = None,
) -> Request:
    """Replace the status of the object and add ``annotations``, if the object is still at the revision of ``view``."""
    encoded = view.encoded
    metadata = decode_metadata_shallow(encoded.metadata, encoded.revision)
    metadata.pop("managedFields", None)  # They are most of the metadata, and a write to a subresource ignores them.
    if annotations:
        metadata["annotations"] = view.annotations | annotations
    body = join_object_parts(encoded.rest, encode_part(metadata), encode_part(status))
    return Request(Verb.UPDATE, kind.target(view.namespace, view.name, "status"), body, None, _DEFAULTS, want)


def patch(
    kind: Kind,
    name: str,
    namespace: str,
    document: Object | Sequence[Object],
    *,
    patch_type: PatchType = PatchType.MERGE,
    subresource: str = "",
    options: Options = _DEFAULTS,
    want: ResponseDetail = ResponseDetail.OBJECT,
) -> Request:
    target = kind.target(namespace, name, subresource)
    body = encode_part(document)  # type: ignore[arg-type]  # a JSON patch is a list
    return Request(Verb.PATCH, target, body, patch_type, options, want)


def patch_status(kind: Kind, name: str, namespace: str, uid: str, status: Object) -> Request:
    """A strategic merge patch. The uid is a precondition, so that a new object with the same name is not changed."""
    target, body = kind.target(namespace, name, "status"), encode_part({"metadata": {"uid": uid}, "status": status})
    return Request(Verb.PATCH, target, body, PatchType.STRATEGIC, _DEFAULTS, ResponseDetail.REVISION)


def apply(kind: Kind, obj: Object, *, manager: str, force: bool = False, subresource: str = "") -> Request:
    meta = obj.get("metadata", {})
    target = kind.target(meta.get("namespace", ""), meta.get("name", ""), subresource)
    options = Options(field_manager=manager, force=force)
    return Request(Verb.PATCH, target, encode_part(obj), PatchType.APPLY, options)


def delete(
    kind: Kind,
    name: str,
    namespace: str = "",
    *,
    uid: str = "",
    revision: int = 0,
    grace_seconds: int | None = None,
    propagation: str = "",
    want: ResponseDetail = ResponseDetail.REVISION,
) -> Request:
    """Delete one object; ``uid`` and ``revision`` are preconditions when given."""
    options = Options(
        grace_period_seconds=grace_seconds,
        propagation_policy=propagation,
        precondition_uid=uid,
        precondition_resource_version=str(revision) if revision else "",
    )
    return Request(Verb.DELETE, kind.target(namespace, name), EMPTY, None, options, want)


def attach_cause(request: Request, key: str, revision: int) -> Request:
    """Return ``request`` with its cause: the object ``key`` at ``revision``, to which the component reacted."""
    return msgspec.structs.replace(request, cause=Cause(key, revision))


def delete_collection(kind: Kind, namespace: str = "", options: Options = _DEFAULTS) -> Request:
    return Request(Verb.DELETECOLLECTION, kind.target(namespace), EMPTY, None, options, ResponseDetail.REVISION)


def watch(
    kind: Kind, namespace: str = "", *, revision: int = 0, labels: str = "", fields: str = "", progress: bool = True
) -> Request:
    """Watch the changes after ``revision`` (0: from now on). With ``progress`` an idle watch reports the revision."""
    options = Options(
        label_selector=labels,
        field_selector=fields,
        resource_version=str(revision) if revision else "",
        allow_bookmarks=progress,
    )
    return Request(Verb.WATCH, kind.target(namespace), options=options)
