"""Pauses the heartbeats of a healthy simulated cluster, which would otherwise be all the work of an idle day.

Whoever could notice the pause ends it first: a request for Nodes or their Leases waits until every kubelet has renewed
its Lease, and so does a fault. There is no pause while a client watches the Leases or has an HTTPS connection, while a
fault is active, or while an admission webhook could refuse a heartbeat.
"""

from collections.abc import Awaitable, Callable, Iterable

from actors import Actor, Ref, Tell
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import LEASES, NODES
from orchestrator.client.protocol import ClientRequest, Request, Response, Target, Verb
from orchestrator.client.transport import Subscription, Transport
from orchestrator.keepalive import KeepAlives
from orchestrator.kubelet.node.heartbeats import HeartbeatScheduler
from orchestrator.kubelet.node.objects import LEASE_NAMESPACE
from orchestrator.store.protocol import WatchFrame

QUIET_SECONDS = 60.0
"""The heartbeats are paused once nothing has needed them for this long."""
RECOVERY_SECONDS = 300.0
"""The same time after a fault. It is longer than every timeout by which components recover from a fault."""
POLICY_GROUPS = ("admissionregistration.k8s.io", "flowcontrol.apiserver.k8s.io")
"""The API groups whose objects can make the API server refuse a heartbeat."""


class IdleHeartbeats:
    """Decides when the heartbeats are paused. ``can_pause`` checks the conditions that only the cluster knows."""

    def __init__(
        self,
        heartbeats: HeartbeatScheduler,
        keep_alives: KeepAlives,
        monotonic: Callable[[], float],
        can_pause: Callable[[], Awaitable[bool]],
    ) -> None:
        self._heartbeats = heartbeats
        self.keep_alives = keep_alives
        self._monotonic = monotonic
        self._can_pause = can_pause
        self._awake_until = monotonic() + QUIET_SECONDS
        self.lease_watches = 0
        """The number of open watches of the nodes' Leases, apart from the watch of the shared informer."""

    async def wake(self, seconds: float = QUIET_SECONDS) -> None:
        """Run the heartbeats for at least ``seconds``, and wait until the Leases are current."""
        self.stay_awake(seconds)
        await self._heartbeats.wait_until_renewed()

    def stay_awake(self, seconds: float) -> None:
        self._awake_until = max(self._awake_until, self._monotonic() + seconds)
        self._heartbeats.resume()

    async def try_to_pause(self) -> bool:
        if not self._is_quiet() or not await self._can_pause():
            return False
        # A request may have needed the heartbeats while ``can_pause`` was waiting.
        return self._is_quiet() and self._heartbeats.pause(self.keep_alives)

    def _is_quiet(self) -> bool:
        return not self.lease_watches and self._monotonic() >= self._awake_until


class CheckIdleness(Tell, wire_name="orchestrator.embedding.CheckIdleness"):
    """Pause the heartbeats if nothing needs them."""


class IdlenessMonitor(Actor):
    """Checks periodically whether the heartbeats can be paused. It has no timer during a pause."""

    def __init__(self, idle: IdleHeartbeats) -> None:
        self._idle = idle

    async def start(self) -> None:
        self._schedule_check()

    async def receive(self, message: CheckIdleness) -> None:
        try:
            is_paused = await self._idle.try_to_pause()
        except StatusError, TransportError:
            is_paused = False
        if is_paused:
            self._idle.keep_alives.call_on_resume(self._schedule_check)
        else:
            self._schedule_check()

    async def stop(self, exit: object) -> None:
        self._idle.keep_alives.forget(self._schedule_check)

    def _schedule_check(self) -> None:
        self.context.send_after(QUIET_SECONDS, CheckIdleness())


def _is_node_lease(target: Target) -> bool:
    return target.resource == LEASES.resource and target.namespace in ("", LEASE_NAMESPACE)


def _needs_heartbeats(requests: Iterable[Request]) -> bool:
    for request in requests:
        target = request.target
        if target.resource == NODES.resource or _is_node_lease(target) or target.name == LEASE_NAMESPACE:
            return True
        if target.group in POLICY_GROUPS and request.verb not in (Verb.GET, Verb.LIST, Verb.WATCH):
            return True
    return False


class WakingTransport:
    """Sends requests through ``inner``, and first ends a pause that a request could notice."""

    __slots__ = ("_idle", "_inner")

    def __init__(self, inner: Transport, idle: IdleHeartbeats) -> None:
        self._inner = inner
        self._idle = idle

    @property
    def server(self) -> Ref[ClientRequest] | None:
        return self._inner.server

    @property
    def may_fall_silent(self) -> bool:
        return self._inner.may_fall_silent

    async def request(self, request: Request) -> Response:
        if _needs_heartbeats((request,)):
            await self._idle.wake()
        return await self._inner.request(request)

    async def batch(self, requests: list[Request]) -> list[Response]:
        if _needs_heartbeats(requests):
            await self._idle.wake()
        return await self._inner.batch(requests)

    async def watch(self, request: Request, subscriber: Ref[WatchFrame], tag: str) -> Subscription:
        if _needs_heartbeats((request,)):
            await self._idle.wake()
        subscription = await self._inner.watch(request, subscriber, tag)
        if _is_node_lease(request.target) and not subscriber.path.startswith("informers/"):
            return _LeaseWatch(subscription, self._idle)
        return subscription

    async def close(self) -> None:
        await self._inner.close()


class _LeaseWatch:
    """A watch that keeps the heartbeats running until it is closed."""

    def __init__(self, inner: Subscription, idle: IdleHeartbeats) -> None:
        self._inner = inner
        self._idle = idle
        self._is_open = True
        idle.lease_watches += 1

    @property
    def watch(self) -> int:
        return self._inner.watch

    async def credit(self, frames: int) -> None:
        await self._inner.credit(frames)

    async def close(self) -> None:
        self._idle.lease_watches -= self._is_open
        self._is_open = False
        await self._inner.close()
