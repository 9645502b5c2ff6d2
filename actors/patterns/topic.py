"""Publish and subscribe: a topic is an actor that sends every message it is told to all its subscribers.

Each subscriber has its own stream, so a slow one does not delay the others, unless its policy is ``wait``: then the
topic, and eventually its publishers, slow down to its pace.
"""

import asyncio
import contextlib
from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import msgspec

from actors._core.cell import State
from actors._core.keyed import KeyedRestartManager
from actors._core.stream import CAPACITY, CREDIT, HANDLING_SECONDS, Stream, encode_message
from actors.actor import Actor
from actors.call import PLAIN
from actors.encoding.report import Report
from actors.errors import ActorError, Refused, StoreFailed
from actors.exit import IDLE, MISSING, MOVED, SYSTEM_STOPS
from actors.mailbox import Overflow, Policy
from actors.message import Ask, Message, Tell, Turn
from actors.ref import Down, Ref
from actors.remote_errors import DISCONNECTED
from actors.supervision import omit_key

if TYPE_CHECKING:
    from actors.patterns.topic_store import TopicStore

MAX_SUBSCRIBERS = 4096
"""Maximum number of subscribers of a topic, since every publication is sent to each of them."""


class Subscribe(Ask[None], wire_name="actors.topic.Subscribe"):
    """To a topic: send publications to ``subscriber`` until it ends for good. Repeat it to change the parameters.

    At most ``credit`` publications are sent but not handled, and ``capacity`` more wait; ``overflow`` decides about the
    rest. ``fail`` ends the subscription, and the subscriber gets ``Unsubscribed``. ``key`` names the message field by
    which ``keep_latest`` compares messages. With ``report_gaps`` the subscriber also gets ``PossibleGap``.
    """

    subscriber: Ref[Any]
    credit: int = CREDIT
    capacity: int = CAPACITY
    overflow: Policy = Policy.DROP_OLDEST
    key: str = ""
    report_gaps: bool = False


class Unsubscribe(Ask[bool], wire_name="actors.topic.Unsubscribe"):
    """To a topic: end a subscription. Replies False if there was none."""

    subscriber: Ref[Any]


class Unsubscribed(Tell, wire_name="actors.topic.Unsubscribed"):
    """Sent to a subscriber that was too slow and had chosen the policy ``fail``."""

    topic: Ref[Any]


class PossibleGap(Tell, wire_name="actors.topic.PossibleGap"):
    """Sent to a subscriber with ``report_gaps`` when its subscription continues after an interruption.

    Publications may have been lost, because the topic has moved or restarted, or because a connection was lost.
    """

    topic: Ref[Any]


class Subscription(Report, frozen=True):
    """The state of one subscription."""

    subscriber: Ref[Any]
    queued: int
    outstanding: int
    sent: int
    dropped: int


class Subscriptions(Ask[list[Subscription]], wire_name="actors.topic.Subscriptions"):
    """To a topic: list the subscriptions, in the order in which they were made."""


class Topic(Actor):
    """Sends every message to all its subscribers, in the order of publication.

    The exceptions are ``Subscribe``, ``Unsubscribe`` and ``Subscriptions``, which it handles itself. The actor of a
    key stays subscribed when it is stopped as idle, and the next publication starts it again.

    If systems share a store, a keyed topic stores its subscriptions, and continues them on the next holder of its key.
    """

    @omit_key
    def __init__(self) -> None:
        self._streams: dict[Ref[Any], Stream] = {}
        self._idle_keys: dict[Ref[Any], None] = {}  # subscribers without an instance, which cannot be watched
        # These names are mangled, because applications have subclasses with attributes of their own.
        self.__is_restored = False
        self.__store: TopicStore | None = None
        self.__had_state: dict[Ref[Any], asyncio.Task[bool | None]] = {}  # of idle keys, when they became idle
        self.__awaited_nodes: set[str] = set()
        self.__backlogs: dict[str, deque[Message]] = {}  # by the path of each shared key that no known system can run

    if TYPE_CHECKING:

        def _as_keyless(self) -> None: ...

    async def start(self) -> None:
        await self._restore_subscriptions()
        await super().start()

    async def receive(self, message: Any) -> Any:
        if not self.__is_restored:  # A subclass has replaced ``start``.
            await self._restore_subscriptions()
        match message:
            case Subscribe() | Unsubscribe() if self.__store is not None:
                return await self._change_stored_subscription(self.__store, message)
            case Subscribe(subscriber):
                self._open_subscription(subscriber, message)
            case Unsubscribe(subscriber):
                return self._remove_subscriber(subscriber)
            case Subscriptions():
                if self.__store is not None:
                    await self._drop_erased_keys(self.__store, list(self._idle_keys))
                    self._await_missing_routes(self.__store)
                return [
                    Subscription(self._find_subscribed_ref(ref), *msgspec.structs.astuple(stream.statistics()))
                    for ref, stream in self._streams.items()
                ]
            case Down():
                self._handle_subscriber_down(message)
            case _:
                await self._publish_message(message)
        return None

    def _keeps_key_active(self) -> bool:
        return bool(self._streams or self.__awaited_nodes or self.__backlogs)

    def _handle_subscriber_down(self, down: Down) -> None:
        ref, store = down.ref, self.__store
        if down.restarting:
            self.context.watch(ref)
        elif store is not None and ref in store.records and self._is_interruption(store, down):
            if store.records[ref].node:
                if (stream := self._streams.pop(ref, None)) is not None:
                    stream.close()
                self._await_node(store, ref.node)
            elif self.context.system.running and ref.path not in self.__backlogs:
                self._resume_subscription(store, ref, None, may_be_erased=True)
        elif ref in self._streams and (down.message == IDLE or down.reason == MOVED):
            self._add_idle_key(ref)
        else:
            self._close_stream(ref)
            if store is not None:
                store.delete(ref)

    def _open_subscription(self, ref: Ref[Any], request: Subscribe, *, defer_watch: bool = False) -> None:
        is_new = ref not in self._streams and (self.__store is None or ref not in self.__store.records)
        if is_new and len(self._streams) >= MAX_SUBSCRIBERS:
            raise Refused("full", f"expected at most {MAX_SUBSCRIBERS} subscribers")
        if (request.overflow is Policy.KEEP_LATEST) is not bool(request.key):
            raise Refused("invalid", "expected a key with keep_latest, and only there")
        overflow = Overflow(request.overflow, build_field_key(request.key) if request.key else None)
        stream = self._streams.get(ref)
        try:
            if stream is not None and stream.ended is None:
                stream.change(request.credit, request.capacity, overflow)
            else:
                self._streams[ref] = self.context.stream(
                    ref, credit=request.credit, capacity=request.capacity, overflow=overflow
                )
        except ValueError as error:
            raise Refused("invalid", str(error)) from error
        if defer_watch or self._is_inactive_key(ref):
            self._add_idle_key(ref)
        else:
            self._idle_keys.pop(ref, None)
            self.context.watch(ref)

    def _add_idle_key(self, ref: Ref[Any]) -> None:
        """Another message may start the key before the next publication does, and may erase the key."""
        self._idle_keys[ref] = None
        if self.__store is not None:  # An erasure deletes the ticket of a stored subscription.
            return
        if (manager := self._find_key_manager(ref)) is not None:
            manager.watch_next_instance(ref.path.rpartition("/")[2], self.context._cell)
        if self.context.system.claims is not None:  # The next instance may run on another system.
            self.__had_state[ref] = self.context.task(self._has_state(ref), "look for the state of a subscriber")

    async def _has_state(self, ref: Ref[Any]) -> bool | None:
        from actors.durable.snapshot import TOMBSTONE  # needed only with a shared store

        assert self.context.system.journal is not None
        with contextlib.suppress(StoreFailed):
            return (await self.context.system.journal.load(ref.path)).state not in (None, TOMBSTONE)
        return None

    def _find_key_manager(self, ref: Ref[Any]) -> KeyedRestartManager | None:
        """None unless ``ref`` is a key on this node."""
        system = self.context.system
        parent = system.cell_of(system.ref(ref.path.rpartition("/")[0], ref.node))
        manager = parent and parent.restart_manager
        return manager if isinstance(manager, KeyedRestartManager) else None

    def _is_inactive_key(self, ref: Ref[Any]) -> bool:
        """Whether ``ref`` is a key on this node whose actor only a message would start."""
        cell = self.context.system.cell_of(ref)
        is_active = cell is not None and cell.state in (State.STARTING, State.RUNNING)
        return not is_active and self._find_key_manager(ref) is not None

    def _wake_idle_key(self, ref: Ref[Any]) -> None:
        async def wake_unless_erased(had_state: asyncio.Task[bool | None]) -> None:
            if await had_state and await self._has_state(ref) is False:
                self._close_stream(ref)
            else:
                self.context.task(self._wake_and_watch(ref), "wake a subscriber")

        if ref in self.__had_state and ref in self._streams:
            check = self.context.task(wake_unless_erased(self.__had_state.pop(ref)), "look for an erased subscriber")
            self._streams[ref]._hold_until(check)
        else:
            self.context.task(self._wake_and_watch(ref), "wake a subscriber")

    async def _wake_and_watch(self, ref: Ref[Any]) -> None:
        with contextlib.suppress(ActorError):  # The watch reports a subscriber that did not start.
            await ref.ask(Turn(), HANDLING_SECONDS)
        if ref in self._streams:
            self.context.watch(ref)

    def _remove_subscriber(self, subscriber: Ref[Any]) -> bool:
        had_stream = self._close_stream(subscriber)
        if subscriber.path in self.__backlogs:
            self.__backlogs[subscriber.path].clear()
        was_stored = self.__store is not None and self.__store.delete(subscriber)
        return was_stored or had_stream

    def _close_stream(self, subscriber: Ref[Any]) -> bool:
        self.context.unwatch(subscriber)
        self._idle_keys.pop(subscriber, None)
        self.__had_state.pop(subscriber, None)
        if (manager := self._find_key_manager(subscriber)) is not None:
            manager.unwatch_next_instance(subscriber.path.rpartition("/")[2], self.context._cell)
        stream = self._streams.pop(subscriber, None)
        if stream is not None:
            stream.close()
        return stream is not None

    async def _publish_message(self, message: Message) -> None:
        if self.__store is not None:
            self._await_missing_routes(self.__store)
            self._wake_shared_keys(self.__store)
            for backlog in self.__backlogs.values():
                backlog.append(message)
        while self._idle_keys:
            self._wake_idle_key(self._idle_keys.popitem()[0])
        encoded = encode_message(self.context._cell, message)
        slow = [(ref, stream) for ref, stream in self._streams.items() if not stream._offer_encoded(message, encoded)]
        for ref, stream in slow:
            if stream.ended is not None:
                self._streams.pop(ref, None)
            elif stream.overflow.policy is Policy.FAIL:
                self._remove_subscriber(ref)
                ref.tell_nowait(Unsubscribed(self.context.ref))
            else:
                await self._push_to_slow_subscriber(ref, stream, message)

    async def _push_to_slow_subscriber(self, ref: Ref[Any], stream: Stream, message: Message) -> None:
        try:
            await stream.push(message)
        except Down:
            self._streams.pop(ref, None)

    # With a shared store

    async def _restore_subscriptions(self) -> None:
        self.__is_restored = True
        claims = self.context.system.claims
        if claims is None or not claims.holds(self.context._cell):
            return
        from actors.patterns.topic_store import TopicStore  # needed only here

        store = self.__store = TopicStore(self.context)
        await store.load()
        await self._drop_erased_keys(store, list(store.records))
        nodes = list(dict.fromkeys(ref.node for ref in store.records))
        incarnations = dict(zip(nodes, await asyncio.gather(*map(store.connect, nodes)), strict=True))
        for ref in list(store.records):
            if incarnations[ref.node] is None:
                self._await_node(store, ref.node)
            else:
                self._resume_subscription(store, ref, incarnations[ref.node])

    async def _change_stored_subscription(self, store: TopicStore, request: Subscribe | Unsubscribe) -> Any:
        ref, incarnation = await store.locate(request.subscriber)
        if isinstance(request, Unsubscribe):
            return self.context.later(store.confirm(self._remove_subscriber(ref)))
        self._open_subscription(ref, request)
        if ref.path in self.__backlogs:  # ``_resume_when_routed`` opens the stream.
            self._close_stream(ref)
        elif ref != request.subscriber and ref in self._idle_keys:  # The key runs elsewhere, and may end at any time.
            del self._idle_keys[ref]
            self.context.task(self._wake_and_watch(ref), "watch a subscriber")
        if incarnation is not None:
            store.add(ref, incarnation, self.context.system.codec.encode_value(request))
        return self.context.later(store.confirm(None))

    def _is_interruption(self, store: TopicStore, down: Down) -> bool:
        """Whether the subscriber may still exist. The actor of a shared key outlives its system."""
        if store.records[down.ref].node:
            return down.reason == DISCONNECTED
        is_stopping = down.message == SYSTEM_STOPS or not self.context.system.running
        return is_stopping or down.reason in (DISCONNECTED, MOVED, MISSING)

    def _await_node(self, store: TopicStore, node: str) -> None:
        if node not in self.__awaited_nodes:
            self.__awaited_nodes.add(node)
            self.context.task(self._resume_when_connected(store, node), f"wait for {node}")

    async def _resume_when_connected(self, store: TopicStore, node: str) -> None:
        incarnation = await store.wait_for_node(node)
        self.__awaited_nodes.remove(node)
        for ref in [ref for ref in store.records if ref.node == node and ref not in self._streams]:
            self._resume_subscription(store, ref, incarnation)

    def _resume_subscription(
        self, store: TopicStore, ref: Ref[Any], incarnation: int | None, *, may_be_erased: bool = False
    ) -> None:
        record, request = store.records[ref], self._decode_stored_request(store, ref)
        if record.node and record.incarnation != incarnation:
            store.delete(ref)
            return
        if not record.node and not store.is_reachable(ref):
            self._await_route(store, ref)
            return
        self._open_subscription(ref, request, defer_watch=not record.node)
        if request.report_gaps and may_be_erased:
            self._check_in_background(store, [ref], self._report_gap)
        elif request.report_gaps:
            self._report_gap(ref)

    def _report_gap(self, ref: Ref[Any]) -> None:
        # The overflow policy of a stream could drop the message. This frame instead waits for room in the mailbox.
        codec, gap = self.context.system.codec, PossibleGap(self.context.ref)
        ref._deliver_frame((codec.encode_envelope(PossibleGap, self.context.path), PLAIN, codec.encode(gap)))

    # Subscribers that are shared keys

    def _await_missing_routes(self, store: TopicStore) -> None:
        """Nobody watches an idle key, so the system that led to that key may be gone."""
        for ref in list(self._idle_keys):
            if store.find_key(ref.path) == ref and not store.is_reachable(ref):
                self._await_route(store, ref)

    def _wake_shared_keys(self, store: TopicStore) -> None:
        """Start the idle keys, except those that were erased while nobody watched them."""
        if refs := [ref for ref in self._idle_keys if store.find_key(ref.path) == ref]:
            for ref in refs:
                del self._idle_keys[ref]
            self._check_in_background(store, refs, self._wake_idle_key)

    def _check_in_background(self, store: TopicStore, refs: list[Ref[Any]], then: Callable[[Ref[Any]], None]) -> None:
        """Call ``then`` for each key that was not erased. Only the streams of ``refs`` wait for the store."""

        async def check() -> None:
            await self._drop_erased_keys(store, refs)
            for ref in filter(self._streams.__contains__, refs):
                then(ref)

        task = self.context.task(check(), "look for erased subscribers")
        for ref in filter(self._streams.__contains__, refs):
            self._streams[ref]._hold_until(task)

    async def _drop_erased_keys(self, store: TopicStore, refs: list[Ref[Any]]) -> None:
        for ref in await store.list_erased(refs):
            self._remove_subscriber(store.find_key(ref.path) or ref)

    def _await_route(self, store: TopicStore, ref: Ref[Any]) -> None:
        self._close_stream(ref)
        if ref.path not in self.__backlogs:
            self.__backlogs[ref.path] = deque(maxlen=self._decode_stored_request(store, ref).capacity)
            self.context.task(self._resume_when_routed(store, ref.path), f"wait for a system with {ref.path}")

    async def _resume_when_routed(self, store: TopicStore, path: str) -> None:
        ref = await store.wait_for_route(path)
        if ref is not None:
            await self._drop_erased_keys(store, [ref])
        backlog = self.__backlogs.pop(path)
        if ref is None or store.find_key(path) is None:
            return
        store.reroute(path, ref)
        self._resume_subscription(store, ref, None)
        if path in self.__backlogs:  # The system has gone again.
            self.__backlogs[path].extend(backlog)
        elif backlog:
            del self._idle_keys[ref]
            self.context.task(self._wake_and_watch(ref), "wake a subscriber")
            for message in backlog:
                self._streams[ref].offer(message)

    def _decode_stored_request(self, store: TopicStore, ref: Ref[Any]) -> Subscribe:
        request: Subscribe = self.context.system.codec.decode_as(Subscribe, store.records[ref].request)
        return request

    def _find_subscribed_ref(self, ref: Ref[Any]) -> Ref[Any]:
        """The ref that was passed to ``Subscribe``. A shared key is reached through this system instead."""
        store = self.__store
        return ref if store is None or ref not in store.records else self._decode_stored_request(store, ref).subscriber


def build_field_key(name: str) -> Callable[[Message], Any]:
    """The key function for ``keep_latest``: the message type and its field ``name`` (None if it has no such field)."""
    return lambda message: (type(message), getattr(message, name, None))
