"""Applies the faults of links to the requests of worker processes.

All faults of requests are kept in the daemon's process, so that a limit such as ``times`` counts the requests of all
processes. A worker process sends its requests through the relay while such a fault is in force. It always opens its
watches through the relay, because a watch can be cut at any time; the events do not pass the relay.
"""

from collections.abc import Callable, Coroutine
from typing import Any, assert_never

import msgspec

from actors import Actor, Ask, Down, Ref, Refused, Tell
from orchestrator.apimachinery.encoded import encode_part
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.errors import TransportError
from orchestrator.client.protocol import Identity, Request, Response
from orchestrator.client.transport import Subscription, Transport
from orchestrator.store.protocol import WatchFrame

RELAY_PATH = "fault-relay"

RelayedWatches = dict[int, tuple[Ref[WatchFrame], Subscription]]
"""The subscriber and the subscription of each open watch of a worker process, by the id of the watch."""


class FaultState(msgspec.Struct, frozen=True):
    """The lasting faults that a worker process has to apply itself."""

    relays_requests: bool = False
    lags: dict[str, float] = {}
    """The longest delay of watch events, by pattern of kinds."""
    nodes_without_power: list[str] = []
    clock_skews: dict[str, float] = {}
    pull_errors: dict[str, str] = {}
    """The message of the failing pulls, by pattern of images."""


class ReadFaultState(Ask[FaultState], wire_name="orchestrator.embedding.ReadFaultState"):
    """Sent by a worker process when it starts."""


class RelayRequest(Ask[Response], wire_name="orchestrator.embedding.RelayRequest"):
    identity: Identity
    request: Request


class RelayBatch(Ask[list[Response]], wire_name="orchestrator.embedding.RelayBatch"):
    identity: Identity
    requests: list[Request]


class RelayWatch(Ask[Response], wire_name="orchestrator.embedding.RelayWatch"):
    identity: Identity
    request: Request
    subscriber: Ref[WatchFrame]
    tag: str


class CloseRelayedWatch(Tell, wire_name="orchestrator.embedding.CloseRelayedWatch"):
    watch: int


RelayMessage = ReadFaultState | RelayRequest | RelayBatch | RelayWatch | CloseRelayedWatch


class FaultRelay(Actor):
    """Sends each request over the link of its user. A lost request is refused. ``watches`` outlives this actor."""

    def __init__(
        self,
        create_transport: Callable[[Identity], Transport],
        read_state: Callable[[], FaultState],
        watches: RelayedWatches,
    ) -> None:
        self._create_transport = create_transport
        self._read_state = read_state
        self._watches = watches

    async def start(self) -> None:
        for subscriber, _ in self._watches.values():
            self.context.watch(subscriber)

    async def receive(self, message: RelayMessage | Down) -> Any:
        match message:
            case ReadFaultState():
                return self._read_state()
            case RelayRequest(identity, request):
                return self.context.later(_await_response(self._create_transport(identity).request(request)))
            case RelayBatch(identity, requests):
                return self.context.later(_refuse_if_lost(self._create_transport(identity).batch(requests)))
            case RelayWatch():
                return self.context.later(_await_response(self._open_watch(message)))
            case CloseRelayedWatch(watch):
                await self._close_watch(watch)
            case Down():
                for watch in [watch for watch, (subscriber, _) in self._watches.items() if subscriber == message.ref]:
                    await self._close_watch(watch)
            case _:
                assert_never(message)
        return None

    async def _open_watch(self, message: RelayWatch) -> Response:
        transport = self._create_transport(message.identity)
        subscription = await transport.watch(message.request, message.subscriber, message.tag)
        self._watches[subscription.watch] = (message.subscriber, subscription)
        self.context.watch(message.subscriber)
        return Response(200, watch=subscription.watch)

    async def _close_watch(self, watch: int) -> None:
        if watch in self._watches:
            await self._watches.pop(watch)[1].close()


async def _await_response(sending: Coroutine[Any, Any, Response]) -> Response:
    try:
        return await _refuse_if_lost(sending)
    except StatusError as error:
        return Response(error.code, body=encode_part(error.status))


async def _refuse_if_lost[T](sending: Coroutine[Any, Any, T]) -> T:
    try:
        return await sending
    except TransportError as error:
        raise Refused("lost", str(error)) from error
