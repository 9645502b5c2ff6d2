"""The heartbeat timers of a process. Nodes that renew their leases in the same second (a slot) share one timer."""

import asyncio
import contextvars

from actors import Clock, Handle, Ref
from orchestrator.keepalive import KeepAlives
from orchestrator.kubelet.messages import Heartbeat
from orchestrator.kubelet.node.objects import HEARTBEAT_SECONDS, seconds_to_slot


class _HeartbeatSlot:
    __slots__ = ("due", "handle", "kubelets")

    def __init__(self) -> None:
        self.due = 0.0
        self.handle: Handle | None = None
        self.kubelets: dict[Ref[Heartbeat], None] = {}


class HeartbeatScheduler:
    """Sends ``Heartbeat`` to the kubelets of each slot every ten seconds, without drift.

    All kubelets of a process share one instance. Its timers run in the ``contextvars`` context of its creator, so that
    a message does not carry the trace of the kubelet that armed the timer.
    """

    __slots__ = ("_awaited", "_clock", "_context", "_idle_nodes", "_keep_alives", "_renewed", "_slots")

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._context = contextvars.copy_context()
        self._slots: dict[int, _HeartbeatSlot] = {}
        self._idle_nodes: dict[Ref[Heartbeat], str] = {}
        """The kubelets whose last heartbeat succeeded and had nothing else to do, with the names of their nodes."""
        self._keep_alives: KeepAlives | None = None
        """Set while the heartbeats are paused."""
        self._awaited: set[Ref[Heartbeat]] = set()
        """The kubelets that have not finished a heartbeat since the last pause."""
        self._renewed = asyncio.Event()

    def join(self, kubelet: Ref[Heartbeat], slot: int) -> None:
        """Send ``kubelet`` heartbeats, beginning with the next one of ``slot``."""
        self.resume()
        slot_state = self._slots.get(slot)
        if slot_state is None:
            slot_state = self._slots[slot] = _HeartbeatSlot()
            self._start_timer(slot, slot_state)
        slot_state.kubelets[kubelet] = None

    def leave(self, kubelet: Ref[Heartbeat]) -> None:
        """Stop sending heartbeats to ``kubelet``. Does nothing for a kubelet that has none."""
        for number, slot in list(self._slots.items()):
            slot.kubelets.pop(kubelet, None)
            if not slot.kubelets:
                del self._slots[number]
                assert slot.handle is not None, "a slot with kubelets has its timer"
                slot.handle.cancel()
        self.resume()
        self.record_heartbeat(kubelet, "")

    def record_heartbeat(self, kubelet: Ref[Heartbeat], idle_node: str) -> None:
        """Record a finished heartbeat. ``idle_node`` is the node's name if its heartbeats may be paused, else ""."""
        if idle_node:
            self._idle_nodes[kubelet] = idle_node
        else:
            self._idle_nodes.pop(kubelet, None)
        if self._awaited:
            self._awaited.discard(kubelet)
            if not self._awaited:
                self._renewed.set()

    def pause(self, keep_alives: KeepAlives) -> bool:
        """Pause the heartbeats and ``keep_alives``. Returns False, and does nothing, unless all kubelets are idle."""
        kubelets = (kubelet for slot in self._slots.values() for kubelet in slot.kubelets)
        if self._awaited or not all(kubelet in self._idle_nodes for kubelet in kubelets):
            return False
        for slot in self._slots.values():
            assert slot.handle is not None
            slot.handle.cancel()
        self._keep_alives = keep_alives
        keep_alives.pause(frozenset(self._idle_nodes.values()))
        return True

    def resume(self) -> None:
        """End a pause, with an immediate heartbeat of every kubelet."""
        if self._keep_alives is not None:
            keep_alives, self._keep_alives = self._keep_alives, None
            self._context.copy().run(self._resume_timers, keep_alives)

    async def wait_until_renewed(self) -> None:
        """Wait until every kubelet has finished its first heartbeat after a pause."""
        if self._awaited:
            await self._renewed.wait()

    def _resume_timers(self, keep_alives: KeepAlives) -> None:
        keep_alives.resume(self._clock.monotonic())
        self._renewed.clear()
        for number, slot in self._slots.items():
            self._awaited.update(kubelet for kubelet in slot.kubelets if kubelet.tell_nowait(Heartbeat()))
            self._start_timer(number, slot)

    def _start_timer(self, number: int, slot: _HeartbeatSlot) -> None:
        first_delay = seconds_to_slot(self._clock.time(), number)
        slot.due = self._clock.monotonic() + first_delay
        self._schedule_timer(slot, first_delay)

    def _schedule_timer(self, slot: _HeartbeatSlot, seconds: float) -> None:
        slot.handle = self._context.run(self._clock.call_later, seconds, lambda: self._send_heartbeats(slot))

    def _send_heartbeats(self, slot: _HeartbeatSlot) -> None:
        slot.due += HEARTBEAT_SECONDS
        self._schedule_timer(slot, max(0.0, slot.due - self._clock.monotonic()))
        for kubelet in slot.kubelets:
            kubelet.tell_nowait(Heartbeat())
