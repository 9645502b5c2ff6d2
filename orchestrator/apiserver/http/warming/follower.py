"""Keeps the encodings of one kind current: lists the kind in small pages, and then follows its changes.

The watch gets credit for one frame at a time, and only while the process is idle. During a burst the store therefore
holds the changes back, or ends the watch. After the end of a watch, a new list finds most objects already encoded.
"""

import asyncio
import gc
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from typing import Any

from actors import Actor, ActorError, Context, Down, Mailbox, Ref, temporary
from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import EncodedObject
from orchestrator.apiserver.flowcontrol.gate import API_SERVER_IDENTITY
from orchestrator.apiserver.frontend_messages import FetchServerInfo, ServerRequest
from orchestrator.apiserver.http.deadline import REQUEST_SECONDS
from orchestrator.apiserver.http.definitions import CatalogReplica
from orchestrator.apiserver.http.encoding.forms import Form
from orchestrator.apiserver.http.encoding.gzip_stream import load_zlib
from orchestrator.apiserver.http.encoding.kept_encodings import KeptEncodings, read_uid
from orchestrator.apiserver.http.encoding.object_cache import ObjectCache
from orchestrator.apiserver.http.warming.idleness import IdlePacer
from orchestrator.apiserver.http.watching import FinishWatch
from orchestrator.apiserver.storage import to_encoded_object
from orchestrator.client.client import decode_status
from orchestrator.client.protocol import ApiRequest, Options, Request, Response, Target, Verb
from orchestrator.store.protocol import DEFAULT_WATCH_CREDIT, Changes, Event, Unwatch, WatchCredit, WatchFrame

MIN_OBJECTS = 300
"""A kind with fewer objects is not encoded ahead. Its first list takes at most a tenth of a second anyway."""
MAX_OBJECT_BYTES = 32 * 1024
"""A larger object is not encoded ahead, because it would hold the event loop for several milliseconds."""
PAGE_BYTES = 256 * 1024
MAX_PAGE_OBJECTS = 64
GATHER_SECONDS = 0.5
"""How long changes wait. An object that changes again meanwhile is encoded once."""
LIST_COST = 0.1
"""Listing an object that is already encoded costs about this share of encoding it."""
RETRY_SECONDS = 5.0


@dataclass(frozen=True, slots=True)
class WarmingTools:
    """The parts of the HTTP server that all followers share."""

    context: Context
    api: Ref[ServerRequest]
    definitions: CatalogReplica
    cache: ObjectCache
    pacer: IdlePacer
    note_creations: Callable[[int], None]


class FrameSink(Actor):
    """Puts the frames of one watch into a queue, and ``Down`` if the API server ends without ending the watch."""

    def __init__(self, frames: asyncio.Queue[Any], api: Ref[ServerRequest]) -> None:
        self._frames = frames
        self._api = api

    async def start(self) -> None:
        self.context.watch(self._api)

    async def receive(self, message: WatchFrame | Down) -> Any:
        self._frames.put_nowait(message)


def can_encode_ahead(resource: Resource) -> bool:
    """Leases change in a cluster at rest, and a conversion webhook must be called only for a client."""
    if isinstance(resource, CustomResource):
        return resource.webhook is None
    return "watch" in resource.verbs and resource.plural != "leases"


class KindFollower:
    """The follower of the objects at ``target``.

    With ``build_default_forms``, the follower outlasts the times in which the kind is small, and only counts its
    objects then. Those forms are encoded although no client has asked for them.
    """

    def __init__(
        self, tools: WarmingTools, target: Target, build_default_forms: Callable[[], list[Form]] | None = None
    ) -> None:
        self._tools = tools
        self._target = target
        self._build_default_forms = build_default_forms
        self._forms: list[Form] = []
        self._kept: dict[Form, KeptEncodings] = {}
        self._frames: asyncio.Queue[Any] = asyncio.Queue()
        self._count = 0
        self._task: asyncio.Task[None] | None = None

    @property
    def is_running(self) -> bool:
        return self._task is not None and not self._task.done()

    @property
    def is_encoding(self) -> bool:
        return bool(self._kept)

    def add_form(self, form: Form) -> None:
        if form not in self._forms:
            self._forms.append(form)
            if self._kept and form not in self._kept:
                self._frames.put_nowait(FinishWatch())

    def start(self) -> None:
        """Count the objects, and follow them if there are enough. Has no effect while the follower runs."""
        if not self.is_running:
            self._task = self._tools.context.task(self._follow_kind(), f"encodes {self._target.resource} ahead")

    async def _follow_kind(self) -> None:
        try:
            while True:
                try:
                    if not await self._list_and_watch():
                        return
                except ActorError, errors.StatusError:  # Such as a restart of the store, or a compacted revision.
                    await self._tools.context.clock.sleep(RETRY_SECONDS)
        finally:
            self._drop_encodings()

    async def _list_and_watch(self) -> bool:
        """Returns True when the kind has to be listed again, and False if there is nothing to follow."""
        async with self._tools.pacer.take_turn():
            resource = await self._tools.definitions.find_resource(self._target)
            if resource is None or not can_encode_ahead(resource):
                return False
            self._frames = asyncio.Queue()
            page = await self._send_request(Verb.LIST, Options(limit=1))
            earlier_count, self._count = self._count, len(page.items or ()) + (page.remaining or 0)
            if self._count >= MIN_OBJECTS:
                self._tools.note_creations(max(self._count - earlier_count, 0))
                await self._encode_pages(page)
            else:
                self._drop_encodings()
                if self._build_default_forms is None:
                    return False
        with self._tools.definitions.streams.track_definition(self._frames, resource):
            async with self._open_watch(page.revision) as watch:
                await self._follow_changes(watch)
        return True

    async def _encode_pages(self, page: Response) -> None:
        for form in self._forms + (self._build_default_forms() if self._build_default_forms else []):
            self._kept[form] = self._tools.cache.keep_encodings(form)
        self._advance_to(0)
        uids: set[str] = set()
        while True:
            items = page.items or ()
            uids.update(map(read_uid, items))
            await self._encode_objects(items)
            if not page.continue_token:
                break
            largest = max(map(EncodedObject.count_bytes, items), default=1)
            limit = min(max(PAGE_BYTES // largest, 1), MAX_PAGE_OBJECTS)
            page = await self._send_request(Verb.LIST, Options(limit=limit, continue_token=page.continue_token))
        self._advance_to(page.revision)
        for kept in self._kept.values():
            kept.retain(uids)
        load_zlib()
        gc.collect(0)  # Otherwise the objects of a client's list may set off this pass, which doubles the list's time.

    @asynccontextmanager
    async def _open_watch(self, revision: int) -> AsyncIterator[int]:
        """Yields the number of the watch, which ends with its subscriber."""
        context, mailbox = self._tools.context, Mailbox(DEFAULT_WATCH_CREDIT * 2)
        sink = await context.spawn(FrameSink, self._frames, self._tools.api, restart=temporary, mailbox=mailbox)
        try:
            yield (await self._send_request(Verb.WATCH, Options(resource_version=str(revision)), sink)).watch
        finally:
            await context.stop_child(sink)

    async def _follow_changes(self, watch: int) -> None:
        """Returns when the kind has to be listed again."""
        credit = DEFAULT_WATCH_CREDIT
        while True:
            frames = [await self._frames.get()]
            await self._tools.context.clock.sleep(GATHER_SECONDS)
            frames += [self._frames.get_nowait() for _ in range(self._frames.qsize())]
            apply_frames = self._apply_frames if self._kept else self._count_objects
            if not all(isinstance(frame, Changes) for frame in frames) or not await apply_frames(frames):
                await self._close_watch(watch, frames)
                return
            credit -= len(frames)
            del frames  # A cluster at rest must not keep its last frames.
            if not credit:
                credit = 1
                await self._tools.api.tell(WatchCredit(watch, credit))

    async def _close_watch(self, watch: int, frames: list[Any]) -> None:
        """End the watch before its subscriber, because the log warns of frames for an actor that has stopped."""
        frames += [self._frames.get_nowait() for _ in range(self._frames.qsize())]
        if not any(isinstance(frame, Down) for frame in frames):  # A restarted store gives the number to another watch.
            await self._tools.api.tell(Unwatch(watch))
            await self._tools.api.ask(FetchServerInfo("ready"), REQUEST_SECONDS)  # The store replies after its frames.

    async def _count_objects(self, frames: Sequence[Changes]) -> bool:
        """Returns whether the kind is still small."""
        self._update_count([event for frame in frames for event in frame.events])
        return self._count < MIN_OBJECTS

    async def _apply_frames(self, frames: Sequence[Changes]) -> bool:
        """Returns False if the kind has become small, or if a new list is cheaper than the changes that wait."""
        async with self._tools.pacer.take_turn():
            events = [event for frame in frames for event in frame.events]
            self._update_count(events)
            if self._count < MIN_OBJECTS // 2 or len(events) > max(MIN_OBJECTS, self._count * LIST_COST):
                return False
            self._advance_to(frames[-1].revision)
            for event in events:
                if event.deleted:
                    for kept in self._kept.values():
                        kept.discard(read_uid(to_encoded_object(event.value)))
            latest = {event.value.key: event for event in events}
            await self._encode_objects(to_encoded_object(event.value) for event in latest.values() if not event.deleted)
        return True

    def _update_count(self, events: Sequence[Event]) -> None:
        created = sum([event.created for event in events])
        self._count += created - sum([event.deleted for event in events])
        self._tools.note_creations(created)

    async def _encode_objects(self, items: Iterable[EncodedObject]) -> None:
        for item in items:
            for form in self._kept if item.count_bytes() <= MAX_OBJECT_BYTES else ():
                with suppress(Exception):  # An object that cannot be encoded fails the requests for it, not the server.
                    self._tools.cache.encode_ahead(form, item)
            await self._tools.pacer.give_way()

    def _advance_to(self, revision: int) -> None:
        for kept in self._kept.values():
            kept.revision = revision

    def _drop_encodings(self) -> None:
        while self._kept:
            self._tools.cache.drop_encodings(self._kept.popitem()[0])

    async def _send_request(self, verb: Verb, options: Options, subscriber: Ref[WatchFrame] | None = None) -> Response:
        """Raises ``ActorError`` and ``StatusError``."""
        message = ApiRequest(API_SERVER_IDENTITY, Request(verb, self._target, options=options), subscriber)
        response: Response = await self._tools.api.ask(message, REQUEST_SECONDS)
        if response.code >= 400:
            raise errors.from_status(decode_status(response))
        return response
