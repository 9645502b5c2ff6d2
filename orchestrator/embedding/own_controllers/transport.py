"""The link of a program's controller. Faults, the request log and notices treat it like an HTTPS client's."""

import asyncio
from collections.abc import Sequence
from typing import Any
from weakref import WeakKeyDictionary

from actors import Ref
from orchestrator.apimachinery.encoded import encode_part
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.informer import Informer
from orchestrator.client.protocol import ApiRequest, Identity, Request, Response, Verb
from orchestrator.client.transport import Subscription
from orchestrator.embedding.injection.active_faults import READ_VERBS, ClientCall
from orchestrator.embedding.injection.delayed_watcher import DelayedWatcher
from orchestrator.embedding.injection.link_transport import LinkTransport
from orchestrator.embedding.runtime import EmbeddedRuntime
from orchestrator.store.protocol import Changes, WatchEnded, WatchFrame


class ControllerTransport(LinkTransport):
    """Sends requests as ``identity``. The controller's ``name`` takes the place of a User-Agent."""

    def __init__(self, runtime: EmbeddedRuntime, identity: Identity, name: str) -> None:
        super().__init__(runtime.mailboxes.create_transport(identity), runtime.links, identity.user)
        self.links = runtime.links
        self._runtime = runtime
        self._identity = identity
        self._name = name
        self._last_writes: WeakKeyDictionary[asyncio.Task[Any], Request] = WeakKeyDictionary()

    def describe_call(self, requests: Sequence[Request]) -> ClientCall:
        return ClientCall(self._user, requests, self._name, is_https=True)

    def take_last_write(self) -> Request | None:
        """The latest write of the calling task since its last call."""
        task = asyncio.current_task()
        return None if task is None else self._last_writes.pop(task, None)

    async def request(self, request: Request) -> Response:
        if request.verb not in READ_VERBS and not request.options.dry_run and (task := asyncio.current_task()):
            self._last_writes[task] = request
        links, call, code, at = self.links, self.describe_call((request,)), 0, self._runtime.age()
        links.remember_client(call)
        try:
            await links.apply_request_faults(call)
            message = ApiRequest(self._identity, request)
            response = await links.call_with_faults(call, lambda: links.clients.perform(call, message, self._deliver))
            code = response.code
        except StatusError as error:
            code, response = error.code, Response(error.code, body=encode_part(error.status))
        finally:
            self._runtime.request_log.add(at, call, code, request)
        self._runtime.response_notices.record_response(self._user, request, response)
        return response

    async def batch(self, requests: list[Request]) -> list[Response]:
        """As over HTTPS, each request meets its own faults."""
        return [await self.request(request) for request in requests]

    async def _deliver(self, message: ApiRequest) -> Response:
        """A fault reads the object as the administrator."""
        is_own = message.identity is self._identity
        transport = self._inner if is_own else self._runtime.mailboxes.create_transport(message.identity)
        return await transport.request(message.request)

    async def watch(self, request: Request, subscriber: Ref[WatchFrame], tag: str) -> Subscription:
        call, code, at = self.describe_call((request,)), 0, self._runtime.age()
        try:
            await self.links.apply_stream_faults(call)
            subscription = await self._open_watch(call, request, subscriber, tag)
            code = 200
            return subscription
        except StatusError as error:
            code = error.code
            self._runtime.response_notices.record_refusal(self._user, error.message)
            raise
        finally:
            self._runtime.request_log.add(at, call, code, None)


class HoldingWatcher(DelayedWatcher):
    """Keeps the frames of a watch from ``informer`` while a ``HoldWatch`` is in force. Flow control bounds them."""

    def __init__(self, informer: Informer, transport: ControllerTransport) -> None:
        query = informer._build_watch_query()
        super().__init__(informer, lambda: transport.links.draw_watch_lag(query.kind.label), lambda: False)
        self._call = transport.describe_call((Request(Verb.WATCH, query.kind.target(query.namespace)),))
        self._faults = transport.links.clients
        self._held: list[WatchFrame] = []

    async def receive(self, message: object) -> Any:
        if isinstance(message, Changes | WatchEnded) and (self._held or self._is_first_held(message)):
            self._held.append(message)
            return None
        return await super().receive(message)

    def _is_first_held(self, frame: WatchFrame) -> bool:
        return isinstance(frame, Changes) and frame.has_events and self._faults.hold_events(self._call, self._release)

    def _release(self) -> None:
        held, self._held = self._held, []
        for frame in () if self.context.is_ending else held:
            self._delay_frame(frame, 0.0)
