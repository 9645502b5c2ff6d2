"""Lets the response to a write go out before the watch events of that write, and before the writer's later lists.

Kubernetes promises neither order. Without this module the event and the list would nearly always win, because they pass
fewer actors, and a client with a rare race would lose that race most of the time.
"""

import asyncio
from functools import cached_property

import msgspec

from orchestrator.apiserver.keys import object_key
from orchestrator.client.protocol import Request, Verb
from orchestrator.store.protocol import Changes, Event

HOLD_SECONDS = 0.25
"""The longest wait of an event. The pending write may be a later write of the object, which a slow webhook holds up."""
LIST_HOLD_SECONDS = 0.1
"""A write holds up lists until it is this old. The list may come from a webhook for which the write is waiting."""
ORDERED_VERBS = frozenset((Verb.CREATE, Verb.UPDATE, Verb.PATCH, Verb.DELETE))
GENERATED_PREFIX_LENGTH = 58
"""A generated name keeps this many characters of ``generateName``."""


class _Names(msgspec.Struct, rename="camel"):
    name: str | None = None
    generate_name: str | None = None


class _NewObject(msgspec.Struct):
    metadata: _Names


class _Deletion(msgspec.Struct, rename="camel"):
    deletion_grace_period_seconds: int | None = None


class PendingWrite:
    """A write whose response has not been queued. ``started_at`` is a time of the event loop."""

    def __init__(self, request: Request, user: str) -> None:
        loop = asyncio.get_running_loop()
        self.request = request
        self.user = user
        self.is_submitted = False
        """Whether the API server has the request. Until then, ``request`` lacks its body."""
        self.started_at = loop.time()
        self.responded: asyncio.Future[None] = loop.create_future()

    def may_change(self, keys: set[str]) -> bool:
        own_key, is_prefix = self._key
        return any(key.startswith(own_key) for key in keys) if is_prefix else own_key in keys

    @cached_property
    def _key(self) -> tuple[str, bool]:
        """The object's key, and whether the server appends a generated suffix."""
        target = self.request.target
        names = _Names(target.name) if target.name else _decode_names(self.request.body)
        name = names.name or (names.generate_name or "")[:GENERATED_PREFIX_LENGTH]
        return object_key(target.group, target.resource, target.namespace, name), not names.name


def _decode_names(body: bytes) -> _Names:
    try:
        return msgspec.msgpack.decode(body, type=_NewObject).metadata
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:  # The API server refuses such a body.
        return _Names()


def _precedes_removal(event: Event) -> bool:
    """Whether the event marks a pod for an immediate deletion. Operators must see the mark before the removal."""
    deletion = msgspec.msgpack.decode(event.value.parts[0], type=_Deletion)
    return not event.deleted and deletion.deletion_grace_period_seconds == 0


class PendingWrites:
    """The writes that one HTTP server has begun to receive and has not answered."""

    def __init__(self) -> None:
        self._writes: dict[int, PendingWrite] = {}

    def begin(self, http_request: object, bodiless: Request, user: str) -> None:
        """Hold back the lists of ``user`` until ``release``. Many clients send the body after the headers."""
        if id(http_request) not in self._writes:
            self._writes[id(http_request)] = PendingWrite(bodiless, user)

    def add(self, http_request: object, request: Request, user: str) -> None:
        """Hold back the events of the object that ``request`` writes, and the lists of ``user``, until ``release``."""
        self.begin(http_request, request, user)
        write = self._writes[id(http_request)]
        write.request, write.is_submitted = request, True

    def release(self, http_request: object) -> None:
        """The watches continue in the loop's next iteration. The caller queues its response before that, and no watch
        waits for the writer's socket."""
        if (write := self._writes.pop(id(http_request), None)) is not None:
            write.responded.set_result(None)

    async def wait_for_user(self, user: str) -> None:
        """Wait for the writes that ``user`` has just sent."""
        oldest = asyncio.get_running_loop().time() - LIST_HOLD_SECONDS
        recent = [write for write in self._writes.values() if write.user == user and write.started_at > oldest]
        if recent:
            await asyncio.wait([write.responded for write in recent], timeout=recent[-1].started_at - oldest)

    async def wait_for_responses(self, resource: str, frame: Changes, arrived_at: float) -> None:
        """Wait for the writes that may have caused the events of ``frame``."""
        earlier = [
            write
            for write in self._writes.values()
            if write.is_submitted and write.request.target.resource == resource and write.started_at <= arrived_at
        ]
        if not earlier:
            return
        keys = {event.value.key for event in frame.events}
        if resource == "pods" and any(write.request.verb is Verb.DELETE for write in earlier):
            keys = {event.value.key for event in frame.events if not _precedes_removal(event)}
        if responses := [write.responded for write in earlier if write.may_change(keys)]:
            await asyncio.wait(responses, timeout=max(arrived_at + HOLD_SECONDS - asyncio.get_running_loop().time(), 0))
