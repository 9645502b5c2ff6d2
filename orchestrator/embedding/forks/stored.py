"""Writes to the store of a copy what no request can set: an object's uid, age, deletion or result."""

from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from typing import NamedTuple

import msgspec

from orchestrator.api.schema import Resource, load_schema
from orchestrator.apimachinery.encoded import EncodedObject, Object, encode
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.objects import extract_indexed_fields
from orchestrator.apiserver.storage import StoreClient
from orchestrator.embedding.forks.dump import OBJECT_PARTS, decode_value
from orchestrator.embedding.forks.inventory import ObjectId, get_builtin_kind, identify_object
from orchestrator.embedding.forks.recorded import Skipped, format_title
from orchestrator.store.protocol import Change, ChangeOutcome, Range, Value

KINDS_WITH_COPIED_STATUS = ("", "CertificateSigningRequest", "CronJob", "Ingress", "Namespace")
"""The components of a copy cannot derive the status of these kinds. "" stands for custom kinds."""
DELETION_FIELDS = ("deletionTimestamp", "deletionGracePeriodSeconds", "finalizers")
MAX_ATTEMPTS = 5
"""How often objects are amended while controllers change them."""


class _Metadata(msgspec.Struct, rename="camel"):
    name: str
    uid: str = ""
    namespace: str = ""
    owner_references: list[Object] | None = None


class _Type(msgspec.Struct, rename="camel"):
    api_version: str
    kind: str


class _Reference(msgspec.Struct):
    uid: str = ""


class _Subject(msgspec.Struct, rename="camel"):
    involved_object: _Reference | None = None


class StoredCopy(NamedTuple):
    """A value of the store, of which only the fields that relate it to other objects are decoded."""

    value: Value
    metadata: _Metadata


_decode_metadata = msgspec.msgpack.Decoder(_Metadata).decode
_decode_type = msgspec.msgpack.Decoder(_Type).decode
_decode_subject = msgspec.msgpack.Decoder(_Subject).decode


async def read_objects(storage: StoreClient) -> dict[ObjectId, StoredCopy]:
    copies = {}
    for value in (await storage.store.ask(Range(""))).values:
        if len(value.parts) == OBJECT_PARTS:
            meta, type_ = _decode_metadata(value.parts[0]), _decode_type(value.parts[2])
            group = type_.api_version.rpartition("/")[0]
            copies[ObjectId(group, type_.kind, meta.namespace, meta.name)] = StoredCopy(value, meta)
    return copies


@cache
def _find_resource(group: str, kind: str) -> Resource:
    return next(entry for entry in load_schema().resources if (entry.group, entry.kind) == (group, kind))


async def put_objects(storage: StoreClient, objects: Iterable[Object], *, replace: bool = False) -> None:
    """Store objects of built-in kinds as they are. An existing object stays, unless ``replace`` is set."""
    changes = []
    for obj in objects:
        group, kind, namespace, name = identify_object(obj)
        resource = _find_resource(group, kind)
        key, fields = object_key(group, resource.plural, namespace, name), extract_indexed_fields(resource, obj)
        changes.append(Change(key, encode(obj).parts(), None if replace else 0, fields))
    await storage.commit(changes)


async def put_events(storage: StoreClient, events: Mapping[str, EncodedObject], uids: Mapping[str, str]) -> None:
    """Store the Events with references to the copies of their subjects and owners. An existing Event stays."""
    await storage.commit([Change(key, _link_event(event, uids).parts(), 0) for key, event in events.items()])


def _link_event(event: EncodedObject, uids: Mapping[str, str]) -> EncodedObject:
    uid = subject.uid if (subject := _decode_subject(event.rest).involved_object) else ""
    if uid and uids.get(uid, uid) != uid:
        obj = event.decode()
        obj["involvedObject"]["uid"] = uids[uid]
        return encode(replace_owners(obj, uids))
    return encode(replace_owners(event.decode(), uids)) if _decode_metadata(event.metadata).owner_references else event


async def map_uids(storage: StoreClient, originals: Iterable[Object]) -> dict[str, str]:
    """The uid of each object's copy, by the uid of the original."""
    copies = await read_objects(storage)
    return {
        original["metadata"].get("uid", ""): copies[identify_object(original)].metadata.uid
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
            (original, Change(copy.value.key, encode(amended).parts(), copy.value.mod_revision))
            for original in pending
            if (copy := copies.get(identify_object(original))) and (amended := _amend_copy(copy, original, uids))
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


def _amend_copy(stored: StoredCopy, original: Object, uids: Mapping[str, str]) -> Object | None:
    """None if the copy lacks nothing."""
    source = replace_owners(original, uids)["metadata"]
    is_deleting, has_status = source.get("deletionTimestamp"), get_builtin_kind(original) in KINDS_WITH_COPIED_STATUS
    if not is_deleting and not has_status and source.get("ownerReferences") in (None, stored.metadata.owner_references):
        return None
    copy = decode_value(stored.value)
    amended, names = dict(copy), ["ownerReferences", *(DELETION_FIELDS if is_deleting else ())]
    if has_status:
        names += ["generation", "creationTimestamp"]  # A status refers to both.
        if "status" in original:
            amended["status"] = original["status"]
    amended["metadata"] = copy["metadata"] | {name: source[name] for name in names if name in source}
    return None if amended == copy else amended
