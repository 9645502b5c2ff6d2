"""The objects of a write as a webhook or a policy sees them: in the version that its rules name; a Scale for ``scale``.

Pure.
"""

from __future__ import annotations

from typing import Any

from orchestrator.api.check import check
from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors, json_patch
from orchestrator.apimachinery.copying import deep
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.objects import rules_of
from orchestrator.apiserver.special.scale import scale_of
from orchestrator.apiserver.versions import form_of

Kind = tuple[str, str, str]
"""Group, version and kind."""


def kind_of(resource: Resource, subresource: str) -> Kind:
    """The kind of the object in the body of a request for the resource or its subresource."""
    below = resource.subresources.get(subresource)
    if below is None or below.kind == resource.kind:
        return resource.group, resource.version, resource.kind
    return below.group, below.version, below.kind


def seen_as(kinds: Catalog, obj: Object | None, resource: Resource, subresource: str) -> Object | None:
    """``obj`` as a request for ``resource`` would show it. ``obj`` itself is not changed."""
    if obj is None:
        return None
    if subresource == "scale" and obj.get("kind") != "Scale":
        return scale_of(obj, resource.scale if isinstance(resource, CustomResource) else None)
    return in_version(kinds, obj, resource)


def in_version(kinds: Catalog, obj: Object, resource: Resource) -> Object:
    """``obj`` in the version of ``resource``. Objects of other kinds, such as a Binding, stay as they are."""
    found = obj.get("apiVersion", "")
    if found == resource.api_version or obj.get("kind") != resource.kind:
        return obj
    made: Object = deep(obj)
    if isinstance(resource, CustomResource):
        return resource.read(made)
    group, _, version = found.rpartition("/")
    source = kinds.resource(group, version, resource.plural)
    form = None if source is None else form_of(source)
    if form is not None:
        made = form.write(made)
    form = form_of(resource)
    return made if form is None else form.read(made)


def patched(kinds: Catalog, obj: Object, patch: Any, resource: Resource, subresource: str) -> Object:
    """The object after a JSON patch. Raises InternalError if the patch does not fit it."""
    try:
        found = json_patch.apply(obj, patch)
    except json_patch.PatchError as error:
        raise errors.internal(str(error)) from error
    if not isinstance(found, dict):
        kind = kind_of(resource, subresource)[2]
        raise errors.internal(f"expected an object of kind {kind} after the patch, found none")
    return settled(kinds, obj, found, resource, subresource)


def settled(kinds: Catalog, obj: Object, made: Object, resource: Resource, subresource: str) -> Object:
    """Type-checks, prunes and defaults ``made``, the result of mutating ``obj`` by a webhook or a policy.

    Raises InternalError.
    """
    kind = kind_of(resource, subresource)
    if kinds.has_type(*kind):
        result = check(made, kinds.type(*kind))
        if result.errors:
            raise errors.internal(result.errors[0])
        made = deep(result.obj)
    made |= {name: obj[name] for name in ("apiVersion", "kind") if name in obj}
    if kind[2] == resource.kind:
        made.setdefault("metadata", {})
        rules_of(resource).default(made)
    return made
