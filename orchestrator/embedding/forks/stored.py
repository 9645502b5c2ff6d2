"""Writes to the store of a copy what no request can set: an object's uid, age, deletion or result."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.encoded import Object, decode_parts, encode
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.objects import extract_indexed_fields
from orchestrator.apiserver.storage import StoreClient
from orchestrator.embedding.forks.inventory import ObjectId, get_builtin_kind, identify_object
from orchestrator.embedding.forks.recorded import Skipped, format_title
from orchestrator.store.protocol import Change, ChangeOutcome, Range, Value

OBJECT_PARTS = 3
"""The number of parts of an encoded object. Values with fewer parts are the server's internal records."""
KINDS_WITH_COPIED_STATUS = ("", "CertificateSigningRequest", "CronJob", "Ingress", "Namespace")
"""The components of a copy cannot derive the status of these kinds. "" stands for custom kinds."""
DELETION_FIELDS = ("deletionTimestamp", "deletionGracePeriodSeconds", "finalizers")
MAX_ATTEMPTS = 5
"""How often objects are amended while controllers change them."""


def decode_value(value: Value) -> Object:
    return decode_parts(value.parts[0], value.parts[1], value.parts[2], value.mod_revision)


async def read_objects(storage: StoreClient) -> dict[ObjectId, tuple[Value, Object]]:
    values = (await storage.store.ask(Range(""))).values
    decoded = ((value, decode_value(value)) for value in values if len(value.parts) == OBJECT_PARTS)
    return {identify_object(obj): (value, obj) for value, obj in decoded}


async def put_objects(storage: StoreClient, objects: Iterable[Object], *, replace: bool = False) -> None:
    """Store objects of built-in kinds as they are. An existing object stays, unless ``replace`` is set."""
    changes = []
    for obj in objects:
        group, kind, namespace, name = identify_object(obj)
        resource = next(entry for entry in load_schema().resources if (entry.group, entry.kind) == (group, kind))
        key, fields = object_key(group, resource.plural, namespace, name), extract_indexed_fields(resource, obj)
        changes.append(Change(key, encode(obj).parts(), None if replace else 0, fields))
    await storage.commit(changes)


async def map_uids(storage: StoreClient, originals: Iterable[Object]) -> dict[str, str]:
    """The uid of each object's copy, by the uid of the original."""
    copies = await read_objects(storage)
    return {
        original["metadata"].get("uid", ""): copies[identify_object(original)][1]["metadata"]["uid"]
        for original in originals
        if identify_object(original) in copies
    }


def replace_owners(obj: Object, uids: Mapping[str, str]) -> Object:
    """The object with references to the copies of its owners, and without references to other owners."""
    meta = dict(obj["metadata"])
    owners = [{**owner, "uid": uids[owner["uid"]]} for owner in meta.pop("ownerReferences", ()) if owner["uid"] in uids]
    return {**obj, "metadata": meta | ({"ownerReferences": owners} if owners else {})}


async def amend_copies(storage: StoreClient, originals: Sequence[Object], uids: Mapping[str, str]) -> list[Skipped]:
    """Give the copies the owners, the deletions and the status of their originals. Returns what was left out."""
    pending = list(originals)
    for _ in range(MAX_ATTEMPTS):
        copies = await read_objects(storage)
        changes = [
            (original, Change(value.key, encode(amended).parts(), value.mod_revision))
            for original in pending
            if identify_object(original) in copies
            for value, copy in [copies[identify_object(original)]]
            if (amended := _amend_copy(copy, original, uids)) != copy
        ]
        results = await storage.commit([change for _, change in changes])
        pending = [
            original
            for (original, _), result in zip(changes, results, strict=True)
            if result.outcome != ChangeOutcome.DONE
        ]
        if not pending:
            break
    return [
        *(Skipped(f"the owners and the status of {format_title(obj)}", "its copy keeps changing") for obj in pending),
        *(
            Skipped(f"the owner of {format_title(obj)}", f"the copy has no {owner['kind']} {owner['name']}")
            for obj in originals
            if identify_object(obj) in copies
            for owner in obj["metadata"].get("ownerReferences") or ()
            if owner["uid"] not in uids
        ),
    ]


def _amend_copy(copy: Object, original: Object, uids: Mapping[str, str]) -> Object:
    source, amended = replace_owners(original, uids)["metadata"], dict(copy)
    names = ["ownerReferences", *(DELETION_FIELDS if source.get("deletionTimestamp") else ())]
    if get_builtin_kind(original) in KINDS_WITH_COPIED_STATUS:
        names += ["generation", "creationTimestamp"]  # A status refers to both.
        if "status" in original:
            amended["status"] = original["status"]
    return amended | {"metadata": copy["metadata"] | {name: source[name] for name in names if name in source}}
