"""The objects of a write as a webhook or a policy sees them: in the version that its rules name; a Scale for ``scale``.

Pure.
"""

from typing import Any

from orchestrator.api.codec.type_check import check_and_prune
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.copying import deep_copy
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.patch import json_patch
from orchestrator.apiserver.objects import rules_of
from orchestrator.apiserver.registry.scale import build_scale
from orchestrator.apiserver.versions import get_conversion

Kind = tuple[str, str, str]
"""Group, version and kind."""


def get_body_kind(resource: Resource, subresource: str) -> Kind:
    """The kind of the object in the body of a request for the resource or its subresource."""
    subresource_info = resource.subresources.get(subresource)
    if subresource_info is None or subresource_info.kind == resource.kind:
        return resource.group, resource.version, resource.kind
    return subresource_info.group, subresource_info.version, subresource_info.kind


def view_as_resource(kinds: ResourceCatalog, obj: Object | None, resource: Resource, subresource: str) -> Object | None:
    """Returns ``obj`` as a request for ``resource`` would show it. ``obj`` itself is not changed."""
    if obj is None:
        return None
    if subresource == "scale" and obj.get("kind") != "Scale":
        return build_scale(obj, resource.scale if isinstance(resource, CustomResource) else None)
    return convert_to_version(kinds, obj, resource)


def convert_to_version(kinds: ResourceCatalog, obj: Object, resource: Resource) -> Object:
    """Converts ``obj`` to the version of ``resource``. Objects of other kinds, such as a Binding, stay as they are."""
    api_version = obj.get("apiVersion", "")
    if api_version == resource.api_version or obj.get("kind") != resource.kind:
        return obj
    converted: Object = deep_copy(obj)
    if isinstance(resource, CustomResource):
        return resource.convert_stored(converted)
    group, _, version = api_version.rpartition("/")
    source = kinds.resource(group, version, resource.plural)
    conversion = None if source is None else get_conversion(source)
    if conversion is not None:
        converted = conversion.to_stored(converted)
    conversion = get_conversion(resource)
    return converted if conversion is None else conversion.from_stored(converted)


def apply_admission_patch(
    kinds: ResourceCatalog, obj: Object, patch: Any, resource: Resource, subresource: str
) -> Object:
    """The object after a JSON patch. Raises InternalError if the patch does not fit it."""
    try:
        result = json_patch.apply(obj, patch)
    except json_patch.PatchError as error:
        raise errors.internal(str(error)) from error
    if not isinstance(result, dict):
        kind = get_body_kind(resource, subresource)[2]
        raise errors.internal(f"expected an object of kind {kind} after the patch, found none")
    return normalize_mutated_object(kinds, obj, result, resource, subresource)


def normalize_mutated_object(
    kinds: ResourceCatalog, obj: Object, mutated: Object, resource: Resource, subresource: str, *, strict: bool = False
) -> Object:
    """Type-checks, prunes and defaults ``mutated``, the result of mutating ``obj`` by a webhook or a policy.

    ``strict`` refuses unknown fields instead of dropping them. Raises InternalError, or BadRequest if the mutation has
    moved the object to another namespace.
    """
    kind = get_body_kind(resource, subresource)
    if kinds.has_type(*kind):
        result = check_and_prune(mutated, kinds.type(*kind))
        if result.errors:
            raise errors.internal(result.errors[0])
        if strict and result.unknown:
            raise errors.internal(f"strict decoding error: {', '.join(result.unknown)}")
        mutated = deep_copy(result.obj)
    mutated |= {name: obj[name] for name in ("apiVersion", "kind") if name in obj}
    if kind[2] == resource.kind:
        _keep_namespace(mutated.setdefault("metadata", {}), (obj.get("metadata") or {}).get("namespace"))
        rules_of(resource).default(mutated)
    return mutated


def _keep_namespace(metadata: Object, namespace: str | None) -> None:
    """The request's namespace decides where an object is stored, and who may store it there."""
    if not namespace:
        metadata.pop("namespace", None)
    elif (metadata.get("namespace") or namespace) == namespace:
        metadata["namespace"] = namespace
    else:
        raise errors.bad_request(
            "the namespace of the provided object does not match the namespace sent on the request"
        )
