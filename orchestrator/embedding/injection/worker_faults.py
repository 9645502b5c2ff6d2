"""The faults of a worker process: its requests pass the daemon's relay, and its watchers and nodes can fail."""

from collections import Counter
from collections.abc import Awaitable

from actors import Actor, ActorError, Ask, Ref, System
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import decode_part
from orchestrator.client.errors import TransportError
from orchestrator.client.mailbox import MailboxSubscription, MailboxTransport
from orchestrator.client.protocol import ClientRequest, Identity, Request, Response
from orchestrator.cluster.nodes.runtimes.simulated import SimulatedNodeFactory
from orchestrator.embedding.faults import FailStarts, Heal, Kill
from orchestrator.embedding.injection.delayed_watcher import DelayedWatcher, find_longest_lag
from orchestrator.embedding.injection.relay import (
    RELAY_PATH,
    CloseRelayedWatch,
    FaultState,
    ReadFaultState,
    RelayBatch,
    RelayMessage,
    RelayRequest,
    RelayWatch,
)
from orchestrator.store.protocol import WatchFrame

WORKER_FAULTS_PATH = "faults"
RELAY_SECONDS = 600.0
"""The timeout of a relayed request, which includes the delays of faults."""


class SetFaultState(Ask[bool], wire_name="orchestrator.embedding.SetFaultState"):
    state: FaultState


class WorkerFaults:
    """The faults in force in this process. ``home`` names the daemon's actor system."""

    def __init__(self, system: System, home: str) -> None:
        self.relay: Ref[RelayMessage] = system.ref(RELAY_PATH, home)
        self.state = FaultState()
        self.failing_starts: Counter[str] = Counter()
        """How many of the next starts of each actor fail."""
        self._random = system.random_for("links")

    def wrap_transport(self, direct: MailboxTransport, identity: Identity) -> RelayedTransport:
        return RelayedTransport(direct, identity, self)

    def wrap_watcher(self, watcher: Actor, kind: str, path: str) -> Actor:
        """Let lags of ``kind`` delay the events of an informer or kubelet, and let its starts fail."""
        return DelayedWatcher(watcher, lambda: self._draw_lag(kind), lambda: self._should_start_fail(path))

    def _draw_lag(self, kind: str) -> float:
        return find_longest_lag(self.state.lags, kind) * self._random.random() if self.state.lags else 0.0

    def _should_start_fail(self, path: str) -> bool:
        if self.failing_starts[path] <= 0:
            return False
        self.failing_starts[path] -= 1
        return True


class WorkerFaultActor(Actor):
    """Puts the daemon's faults into effect in this process."""

    def __init__(self, faults: WorkerFaults, nodes: SimulatedNodeFactory) -> None:
        self._faults = faults
        self._nodes = nodes

    async def start(self) -> None:
        self._set_state(await self._faults.relay.ask(ReadFaultState()))

    async def receive(self, message: SetFaultState | Kill | FailStarts | Heal) -> bool:
        if isinstance(message, SetFaultState):
            self._set_state(message.state)
            return True
        if isinstance(message, Heal):
            self._faults.failing_starts.clear()
            return True
        if isinstance(message, FailStarts):
            self._faults.failing_starts[message.path] = message.times
        return self.context.system.kill(message.path)

    def _set_state(self, state: FaultState) -> None:
        self._faults.state = state
        self._nodes.set_behaviours(pull_errors=state.pull_errors)
        for name, runtime in self._nodes.runtimes.items():
            self._nodes.set_clock_skew(name, state.clock_skews.get(name, 0.0))
            if name in state.nodes_without_power:
                runtime.power_off()


class RelayedTransport:
    """Sends requests through ``direct`` while no fault affects requests, and else through the relay."""

    may_fall_silent = True

    def __init__(self, direct: MailboxTransport, identity: Identity, faults: WorkerFaults) -> None:
        self._direct = direct
        self._identity = identity
        self._faults = faults

    @property
    def server(self) -> Ref[ClientRequest]:
        return self._direct.server

    async def request(self, request: Request) -> Response:
        if not self._faults.state.relays_requests:
            return await self._direct.request(request)
        return await _await_relay(self._faults.relay.ask(RelayRequest(self._identity, request), RELAY_SECONDS))

    async def batch(self, requests: list[Request]) -> list[Response]:
        if not self._faults.state.relays_requests:
            return await self._direct.batch(requests)
        return await _await_relay(self._faults.relay.ask(RelayBatch(self._identity, requests), RELAY_SECONDS))

    async def watch(self, request: Request, subscriber: Ref[WatchFrame], tag: str) -> RelayedSubscription:
        relay = self._faults.relay
        response = await _await_relay(relay.ask(RelayWatch(self._identity, request, subscriber, tag), RELAY_SECONDS))
        if response.code >= 400:
            raise errors.from_status(decode_part(response.body))
        return RelayedSubscription(self.server, response.watch, relay)

    async def close(self) -> None:
        await self._direct.close()


class RelayedSubscription(MailboxSubscription):
    __slots__ = ("_relay",)

    def __init__(self, api: Ref[ClientRequest], watch: int, relay: Ref[RelayMessage]) -> None:
        super().__init__(api, watch)
        self._relay = relay

    def close_nowait(self) -> None:
        self._relay.tell_nowait(CloseRelayedWatch(self.watch))


async def _await_relay[T](reply: Awaitable[T]) -> T:
    try:
        return await reply
    except ActorError as error:
        raise TransportError("relayed request", str(error)) from error
