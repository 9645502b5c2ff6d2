"""The writes of ``apply`` and ``patch``.

A manifest is written by server-side apply. An object that was read from the server is written as a patch of the
caller's changes: an apply could not remove the fields of other managers, and an update would fail whenever a controller
has written the status in the meantime.
"""

from collections.abc import Awaitable, Callable, Iterator
from functools import partial
from typing import Any

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.patch import merge_patch
from orchestrator.client import requests
from orchestrator.client.client import Client
from orchestrator.client.kinds import Kind
from orchestrator.client.protocol import Options, PatchType
from orchestrator.embedding.fields import Fields, get_original, set_original
from orchestrator.embedding.kind_names import find_builtin_kind
from orchestrator.embedding.objects.client_models import convert_models

FIELD_MANAGER = "podium-embedder"
PATCH_OPTIONS = Options(field_manager=FIELD_MANAGER, field_validation="Strict")
"""A misspelled field is an error, as it is in an apply."""
SERVER_METADATA = frozenset(("uid", "resourceVersion", "generation", "creationTimestamp", "managedFields"))
MAX_ATTEMPTS = 10
"""How often a write-back is tried while others write to its object."""


async def apply_object(client: Client, kind: Kind, obj: Object, namespace: str) -> Object:
    """Write a manifest, or write back an object of the server. ``namespace`` is for an object that names none."""
    original = get_original(obj)
    wanted = dict(obj) if original is None else convert_models(obj)
    if kind.namespaced:
        wanted["metadata"] = {"namespace": namespace, **wanted["metadata"]}
    if not _is_from_server(wanted, original):
        return await client.apply(kind, wanted, manager=FIELD_MANAGER)
    for attempt in range(1, MAX_ATTEMPTS + 1):
        try:
            written = await _write_back(client, kind, wanted, original)
            break
        except StatusError as error:
            if errors.OBJECT_MODIFIED not in str(error) or attempt == MAX_ATTEMPTS:
                raise
    if isinstance(obj, Fields):
        set_original(obj, wanted)
    return written


async def patch_object(
    client: Client, kind: Kind, name: str, namespace: str, changes: Any, *, subresource: str
) -> Object:
    """Send a list as a JSON patch, and a mapping as a strategic merge patch if the kind supports that type."""
    document = convert_models(changes)
    if not isinstance(document, dict | list):
        raise TypeError(f"expected a dict, a model or a list of JSON patch operations, found {changes!r}")
    is_builtin = find_builtin_kind(f"{kind.resource}.{kind.group}") is not None
    merge_type = PatchType.STRATEGIC if is_builtin else PatchType.MERGE
    patch_type = PatchType.JSON if document and isinstance(document, list) else merge_type
    send = partial(client.patch, kind, name, namespace, patch_type=patch_type, options=PATCH_OPTIONS)
    return await (send(document, subresource=subresource) if subresource else _send_with_status(send, document))


async def _send_with_status(send: Callable[..., Awaitable[Object]], patch: Object | list[Object]) -> Object:
    """Send a patch, and then its changes of the status, which the server ignores if the status is a subresource."""
    written = await send(patch)
    status_patch: Object | list[Object]
    if isinstance(patch, list):
        status_patch = [step for step in patch if f"{step['path']}/".startswith("/status/") and step["op"] != "test"]
    else:
        status_patch = {"status": patch["status"]} if patch.get("status") else {}
    try:
        return await send(status_patch, subresource="status") if status_patch else written
    except StatusError as error:
        if error.code != 404:
            raise
        return written


def _is_from_server(obj: Object, original: Object | None) -> bool:
    """An object whose ``managedFields`` the caller has removed is a manifest."""
    return "managedFields" in obj["metadata"] or (original is not None and "managedFields" not in original["metadata"])


async def _write_back(client: Client, kind: Kind, wanted: Object, original: Object | None) -> Object:
    """Patch what the caller has changed. An unchanged, renamed or deleted object is applied as a manifest."""
    metadata, manifest = wanted["metadata"], _strip_server_metadata(wanted)
    current = await _find_object(client, kind, metadata)
    if current is not None and current["metadata"]["uid"] == metadata.get("uid"):
        original = original or await _read_original(client, kind, metadata, current)
        changes = merge_patch.diff(_strip_server_metadata(original), manifest)
        if conflicts := ", ".join(_find_conflicts(changes, original, current)):
            reason = f"{conflicts} changed after the object was read; get the object again"
            raise errors.conflict(kind.group, kind.resource, metadata["name"], reason)
        if changes:
            return await _send_changes(client, kind, current, changes)
    return await client.apply(kind, manifest, manager=FIELD_MANAGER)


async def _send_changes(client: Client, kind: Kind, current: Object, changes: Object) -> Object:
    metadata = current["metadata"]
    name, namespace = metadata["name"], metadata.get("namespace", "")
    guarded = {**changes, "metadata": {**changes.get("metadata", {}), "resourceVersion": metadata["resourceVersion"]}}
    return await _send_with_status(partial(client.patch, kind, name, namespace, options=PATCH_OPTIONS), guarded)


async def _read_original(client: Client, kind: Kind, metadata: Object, current: Object) -> Object:
    """The object at the resource version of a copy that has lost its original, for example on its way through YAML."""
    revision = metadata.get("resourceVersion")
    if not revision or revision == current["metadata"]["resourceVersion"]:
        return current
    try:
        original = await _find_object(client, kind, metadata, revision)
    except StatusError as error:
        if error.code != 410:
            raise
        original = None
    if original is None:
        raise errors.conflict(kind.group, kind.resource, metadata["name"], "this copy is too old; get the object again")
    return original


async def _find_object(client: Client, kind: Kind, metadata: Object, revision: str = "") -> Object | None:
    """The object now, or at ``revision``, which only a list can read."""
    options = Options(
        field_selector=f"metadata.name={metadata.get('name', '')}",
        resource_version=revision,
        resource_version_match="Exact" if revision else "",
    )
    response = await client.request(requests.list_(kind, metadata.get("namespace", ""), options))
    return response.items[0].decode() if response.items else None


def _find_conflicts(change: Any, original: Any, current: Any, path: str = "") -> Iterator[str]:
    """The paths in a merge patch that another writer has set to a different value."""
    if isinstance(change, dict) and isinstance(current, dict):
        for name, child in change.items():
            original_child = original.get(name) if isinstance(original, dict) else None
            yield from _find_conflicts(child, original_child, current.get(name), f"{path}.{name}")
    elif current not in (original, change):
        yield path.removeprefix(".")


def _strip_server_metadata(obj: Object) -> Object:
    return {**obj, "metadata": {name: value for name, value in obj["metadata"].items() if name not in SERVER_METADATA}}
