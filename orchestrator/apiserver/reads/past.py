"""GET and LIST at an earlier time: the same reads, from the recorded history in place of the store."""

from collections.abc import Awaitable, Mapping, Sequence
from typing import cast

from msgspec.structs import replace

from actors import Ref, Refused
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.durations import parse_duration_with_days
from orchestrator.apimachinery.limits import is_int64
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.apiserver.authorization.authorizer import attributes_of
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.frontend_messages import FoundRevision
from orchestrator.apiserver.reads.visibility import HistoryVisibility, fits_scope
from orchestrator.apiserver.storage import STORE_SECONDS, StoreClient
from orchestrator.store.archive.protocol import NOT_KEPT, UNUSABLE, FindHistoryPoint, HistoryPoint, RecorderRequest
from orchestrator.store.protocol import GetReply, HistoryRead, Range, RangeReply, StoreRequest, Value

EXPECTED = "expected a revision, a time such as 2026-12-20T14:05:00Z, or how long ago, such as 10m"
MAX_DIGITS = 18
"""Maximum length of a revision: any number of 18 digits fits into 63 bits."""
UNRECORDED = "this cluster records no history (setting history): give a revision of the last minutes, not a time"
BEFORE_NAMESPACE = (
    "the present namespace did not exist then, and earlier times need this permission at the cluster scope"
)


class PastStoreClient(StoreClient):
    """The store as it was at ``revision``. ``source`` is the recorder, or the store itself for its last minutes."""

    def __init__(self, source: Ref[HistoryRead], revision: int) -> None:
        super().__init__(cast("Ref[StoreRequest]", source))  # Only ``get`` and ``range`` are called on the past.
        self._revision = revision

    async def get(self, keys: Sequence[str], revision: int = 0) -> GetReply:
        return await super().get(keys, revision or self._revision)

    async def range(
        self,
        prefix: str,
        *,
        after: str = "",
        limit: int = 0,
        revision: int = 0,
        fields: Mapping[str, str] | None = None,
        count_only: bool = False,
        max_bytes: int = 0,
    ) -> RangeReply:
        read_revision = revision or self._revision
        return await super().range(
            prefix,
            after=after,
            limit=limit,
            revision=read_revision,
            fields=fields,
            count_only=count_only,
            max_bytes=max_bytes,
        )

    async def _await_reply[R](self, reply: Awaitable[R]) -> R:
        return await super()._await_reply(await_recorder_reply(reply))


class VisiblePastStoreClient(PastStoreClient):
    """The past as the caller of one request may see it.

    Each read is checked, because a ``resourceVersion`` or a continue token can name another revision than ``at``.
    """

    def __init__(
        self, source: Ref[HistoryRead], present: StoreClient, visibility: HistoryVisibility, call: Call
    ) -> None:
        super().__init__(source, call.options.at)
        self._present = present
        self._visibility = visibility
        self._call = call

    async def get(self, keys: Sequence[str], revision: int = 0) -> GetReply:
        await self._require_visible(revision or self._revision)
        reply, resource = await super().get(keys, revision), self._call.resource
        values = [value if value and fits_scope(resource, value.key) else None for value in reply.values]
        await self._require_readable([value for value in values if value], revision or self._revision)
        return replace(reply, values=values)

    async def _read_range(self, request: Range) -> RangeReply:
        await self._require_visible(request.revision)
        while True:
            reply = await super()._read_range(request)
            values = [value for value in reply.values if fits_scope(self._call.resource, value.key)]
            await self._require_readable(values, request.revision)
            if len(values) == len(reply.values):
                return reply
            if values or not reply.more:
                return replace(reply, values=values, count=0)
            request = replace(request, after=reply.values[-1].key)

    async def _require_visible(self, revision: int) -> None:
        if revision < await self._visibility.find_first_revision(attributes_of(self._call.request)):
            raise self._call.forbidden(BEFORE_NAMESPACE)

    async def _require_readable(self, values: Sequence[Value], revision: int) -> None:
        """Refuse former values of Secrets. With masks instead, comparisons and copies would be wrong."""
        reason = await self._visibility.explain_hidden_values(attributes_of(self._call.request), revision)
        if reason and values:
            current_values = (await self._present.get([value.key for value in values])).values
            for value, current in zip(values, current_values, strict=True):
                if current is None or current.parts != value.parts:
                    raise self._call.forbidden(reason)


async def await_recorder_reply[R](reply: Awaitable[R]) -> R:
    """The recorder's reply. Its errors become API errors that say what is recorded."""
    try:
        return await reply
    except Refused as refused:
        if refused.code == NOT_KEPT:
            raise errors.gone(refused.message) from refused
        if refused.code == UNUSABLE:
            raise errors.service_unavailable(refused.message) from refused
        raise


async def find_past_revision(recorder: Ref[RecorderRequest] | None, text: str, now: float) -> FoundRevision:
    """The revision that ``text`` means: see ``EXPECTED``."""
    try:
        query = _parse_past_reference(text, now)
        if recorder is None:
            if not query.revision:
                raise errors.bad_request(UNRECORDED)
            return FoundRevision(query.revision, now)
        position: HistoryPoint = await await_recorder_reply(recorder.ask(query, STORE_SECONDS))
    except errors.StatusError as error:
        return FoundRevision(status=error.status)
    return FoundRevision(position.revision, position.at / 1000)


def _parse_past_reference(text: str, now: float) -> FindHistoryPoint:
    """Parse a revision, a time or a duration ago to a query for the recorder. Raises ``StatusError``."""
    if is_int64(text) and int(text):
        return FindHistoryPoint(revision=int(text))
    try:
        timestamp = (
            parse_time(text) if text[:4].isdecimal() and text[4:5] == "-" else now - parse_duration_with_days(text)
        )
    except ValueError:
        raise errors.bad_request(f"{EXPECTED}; found {text!r}") from None
    if timestamp > now:
        raise errors.bad_request(f"{text} is in the future")
    return FindHistoryPoint(at=round(max(timestamp, 0.001) * 1000))
