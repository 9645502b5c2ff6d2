"""The earlier versions of one object, as far back as they are recorded, or else as the store keeps them."""

from collections.abc import Sequence
from typing import Any

import msgspec

from actors import Ref, Refused
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import EncodedObject
from orchestrator.apiserver.authorization.authorizer import Authorizer, attributes_of_target
from orchestrator.apiserver.frontend_messages import History, PastVersion, ReadHistory
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.offloading import iter_slices
from orchestrator.apiserver.reads.visibility import HistoryVisibility
from orchestrator.apiserver.resource_lookup import resolve_resource
from orchestrator.apiserver.storage import STORE_SECONDS, StoreClient
from orchestrator.apiserver.versions import convert_stored_object, get_conversion
from orchestrator.client.protocol import Request, Verb
from orchestrator.store.archive.protocol import UNUSABLE, HistoryGap, ListGaps, RecorderRequest
from orchestrator.store.mvcc.recent_changes import measure_change
from orchestrator.store.protocol import CommittedChange, GetChangesUntil, GetKeyChanges, StoreRequest

MAX_VERSIONS = 200
MAX_RESPONSE_BYTES = 2 * 1024 * 1024
"""The maximum stored size of the versions in one response. The client asks for older versions with ``next``."""
MIN_VERSIONS = 2
"""The number of versions that a response may have whatever their size: a change is the difference of two versions."""
MAX_SEARCHED = 2_000
"""The maximum number of versions that one request reads. It can be reached when most versions changed only the status,
and are skipped."""
PAGE = 100
VOLATILE_METADATA = ("generation", "managedFields", "resourceVersion")
"""Metadata that changes with every write, also of the status."""

_decode_cause = msgspec.msgpack.Decoder(tuple[str, str, int]).decode
_decode_metadata = msgspec.msgpack.Decoder(dict[str, Any]).decode


async def read_history(
    storage: StoreClient,
    recorder: Ref[RecorderRequest] | None,
    authorizer: Authorizer,
    kinds: ResourceCatalog,
    request: ReadHistory,
) -> History:
    """Read the earlier versions of an object.

    This requires the current permission to ``get`` the object. For a deleted object, access is checked by name.
    The values of a Secret are masked unless the caller may get ``secrets/history``.
    """
    target = request.target
    attributes = attributes_of_target(Verb.GET, target)
    visibility = HistoryVisibility(storage, recorder, authorizer, request.identity)
    try:
        await authorizer.require_allowed(request.identity, attributes)
        resource = resolve_resource(kinds, Request(Verb.GET, target))
        first_revision = await visibility.find_first_revision(attributes)
    except errors.StatusError as refused:
        return History(status=refused.status)
    key = object_key(target.group, target.resource, target.namespace, target.name)
    exists = (await storage.get([key])).values[0] is not None
    limit = min(request.limit, MAX_VERSIONS)
    collector = VersionCollector(limit, status=request.status)
    before, searched = request.before, 0
    while not collector.is_full and searched < MAX_SEARCHED:
        # The pages grow only while versions are skipped.
        query = GetKeyChanges(key, before, min(PAGE, max(limit + 1, searched)), MAX_RESPONSE_BYTES + 1)
        page = await query_history(storage.store, recorder, query)
        page = [change for change in page if change.revision >= first_revision]
        collector.add_versions(page)
        if len(page) < query.limit and sum(map(measure_change, page)) < query.max_bytes:
            before = 0
            break
        before, searched = page[-1].revision, searched + len(page)
    versions: list[PastVersion] = []
    async for changes in iter_slices(collector.versions[::-1], measure_change):
        versions += (_build_past_version(resource, change) for change in changes)
    withheld = await visibility.explain_hidden_values(attributes, versions[0].revision) if versions else ""
    if withheld:
        from orchestrator.apimachinery.display.secret_masking import mask_secret_history  # Not needed for a start.

        mask_secret_history({f"revision {version.revision}": version.object for version in versions})
    gaps = [gap for gap in await list_gaps(recorder, key) if gap.until >= first_revision]
    before = versions[0].revision if collector.is_full else before
    return History(versions, exists, next=before, withheld=withheld, gaps=gaps)


class VersionCollector:
    """Collects the newest ``limit`` versions of an object. The caller must add them newest first. Pure.

    If ``status`` is false, it keeps only the oldest of consecutive versions that differ only in their status. It
    collects fewer versions if they exceed ``MAX_RESPONSE_BYTES``.
    """

    def __init__(self, limit: int, *, status: bool) -> None:
        self._limit = limit
        self._status = status
        self._collected: list[CommittedChange] = []
        self._collected_bytes = 0
        self._last_content: object = None
        """The last version in ``_collected`` without its status."""

    @property
    def versions(self) -> list[CommittedChange]:
        return self._collected[: self._limit]

    @property
    def is_full(self) -> bool:
        """Whether enough versions were found. That takes ``limit`` + 1: an older version could still replace the
        last."""
        return len(self._collected) > self._limit

    def add_versions(self, versions: Sequence[CommittedChange]) -> None:
        for version in versions:
            if self.is_full:
                return
            content = version.revision if self._status else _get_content_without_status(version)
            if content == self._last_content:
                self._collected_bytes -= measure_change(self._collected.pop())
            self._collected.append(version)
            self._collected_bytes += measure_change(version)
            self._last_content = content
            if self._collected_bytes > MAX_RESPONSE_BYTES:
                self._limit = min(self._limit, max(MIN_VERSIONS, len(self._collected) - 1))


def _get_content_without_status(version: CommittedChange) -> object:
    metadata, _, rest = version.value.parts
    stable_metadata = {
        name: value for name, value in _decode_metadata(metadata).items() if name not in VOLATILE_METADATA
    }
    return version.deleted, stable_metadata, rest


async def query_history(
    store: Ref[StoreRequest], recorder: Ref[RecorderRequest] | None, query: GetKeyChanges | GetChangesUntil
) -> list[CommittedChange]:
    """Ask the history recorder for the versions, or the store if there is no recorder."""
    changes: list[CommittedChange]
    if recorder is not None:
        try:
            changes = await recorder.ask(query, STORE_SECONDS)
        except Refused as refused:
            if refused.code != UNUSABLE:
                raise
        else:
            return changes
    changes = await store.ask(query, STORE_SECONDS)
    return changes


async def list_gaps(recorder: Ref[RecorderRequest] | None, key: str = "") -> list[HistoryGap]:
    """See ``ListGaps``. Without a recorder there are none, because the store's own history is continuous."""
    try:
        return [] if recorder is None else await recorder.ask(ListGaps(key), STORE_SECONDS)
    except Refused as refused:
        if refused.code != UNUSABLE:
            raise
        return []


def get_writer_and_cause(change: CommittedChange) -> tuple[str, int]:
    """Who wrote the change, and the revision to which they reacted."""
    actor, _, revision = _decode_cause(change.cause) if change.cause else ("", "", 0)
    return actor, revision


def _build_past_version(resource: Resource, version: CommittedChange) -> PastVersion:
    metadata, status, rest = version.value.parts
    obj = convert_stored_object(
        get_conversion(resource), EncodedObject(metadata, status, rest, version.revision)
    ).decode()
    by, cause = get_writer_and_cause(version)
    created = version.value.create_revision
    return PastVersion(version.revision, by, obj, version.at / 1000, version.deleted, cause, created)
