"""The earlier versions of one object, as far back as they are recorded, or else as the store keeps them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import msgspec

from actors import Ref, Refused
from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Encoded
from orchestrator.apiserver.authorizer import Authorizer, attributes_of_target
from orchestrator.apiserver.door_messages import History, PastVersion, ReadHistory
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.storage import STORE_SECONDS, Storage
from orchestrator.apiserver.versions import form_of, read_as
from orchestrator.client.protocol import Verb
from orchestrator.store.archive.protocol import UNUSABLE, RecorderRequest
from orchestrator.store.protocol import Committed, StoreRequest, Until, Versions

MAX_VERSIONS = 200
MAX_SEARCHED = 2_000
"""The maximum number of versions that one request reads. It can be reached when most versions changed only the status,
and are skipped."""
PAGE = 100
KEPT_BY_SERVER = ("generation", "managedFields", "resourceVersion")
"""Metadata that changes with every write, also of the status."""

_cause = msgspec.msgpack.Decoder(tuple[str, str, int]).decode
_metadata = msgspec.msgpack.Decoder(dict[str, Any]).decode


async def read_history(
    storage: Storage, recorder: Ref[RecorderRequest] | None, authorizer: Authorizer, kinds: Catalog, asked: ReadHistory
) -> History:
    """Requires the current permission to ``get`` the object. For a deleted object, access is checked by name."""
    target = asked.target
    resource = kinds.resource(target.group, target.version, target.resource)
    if resource is None:
        return History(status=errors.no_such_route().status)
    try:
        await authorizer.demand(asked.identity, attributes_of_target(Verb.GET, target))
    except errors.StatusError as refused:
        return History(status=refused.status)
    key = object_key(target.group, target.resource, target.namespace, target.name)
    exists = (await storage.get([key])).values[0] is not None
    chosen = Chosen(min(asked.limit, MAX_VERSIONS), status=asked.status)
    before, searched = asked.before, 0
    while not chosen.full and searched < MAX_SEARCHED:
        page = await ask_history(storage.store, recorder, Versions(key, before, PAGE))
        chosen.take(page)
        if len(page) < PAGE:
            before = 0
            break
        before, searched = page[-1].revision, searched + PAGE
    versions = [_shown(resource, version) for version in reversed(chosen.versions)]
    return History(versions, exists, next=versions[0].revision if chosen.full else before)


class Chosen:
    """Collects the newest ``limit`` versions of an object. The caller must add them newest first. Pure.

    If ``status`` is false, it keeps only the oldest of consecutive versions that differ only in their status.
    """

    def __init__(self, limit: int, *, status: bool) -> None:
        self._limit = limit
        self._status = status
        self._found: list[Committed] = []
        self._meaning: object = None
        """The last version in ``_found`` without its status."""

    @property
    def versions(self) -> list[Committed]:
        return self._found[: self._limit]

    @property
    def full(self) -> bool:
        """Whether enough versions were found. That takes ``limit`` + 1: an older version could still replace the
        last."""
        return len(self._found) > self._limit

    def take(self, versions: Sequence[Committed]) -> None:
        for version in versions:
            if self.full:
                return
            meaning = version.revision if self._status else _meaning(version)
            if meaning == self._meaning:
                self._found.pop()
            self._found.append(version)
            self._meaning = meaning


def _meaning(version: Committed) -> object:
    metadata, _, rest = version.value.parts
    kept = {name: value for name, value in _metadata(metadata).items() if name not in KEPT_BY_SERVER}
    return version.deleted, kept, rest


async def ask_history(
    store: Ref[StoreRequest], recorder: Ref[RecorderRequest] | None, query: Versions | Until
) -> list[Committed]:
    """Ask the history recorder for the versions, or the store if there is no recorder."""
    found: list[Committed]
    if recorder is not None:
        try:
            found = await recorder.ask(query, STORE_SECONDS)
        except Refused as refused:
            if refused.code != UNUSABLE:
                raise
        else:
            return found
    found = await store.ask(query, STORE_SECONDS)
    return found


def origin_of(change: Committed) -> tuple[str, int]:
    """Who wrote the change, and the revision to which they reacted."""
    actor, _, revision = _cause(change.cause) if change.cause else ("", "", 0)
    return actor, revision


def _shown(resource: Resource, version: Committed) -> PastVersion:
    metadata, status, rest = version.value.parts
    obj = read_as(form_of(resource), Encoded(metadata, status, rest, version.revision)).decode()
    by, cause = origin_of(version)
    created = version.value.create_revision
    return PastVersion(version.revision, by, obj, version.at / 1000, version.deleted, cause, created)
