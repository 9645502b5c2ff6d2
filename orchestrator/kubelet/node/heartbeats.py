"""The heartbeat timers of a process. Nodes that renew their leases in the same second (a slot) share one timer."""

from __future__ import annotations

import contextvars

from actors import Clock, Handle, Ref
from orchestrator.kubelet.messages import Heartbeat
from orchestrator.kubelet.node.objects import HEARTBEAT_SECONDS, seconds_to_slot


class _HeartbeatSlot:
    __slots__ = ("due", "handle", "kubelets")

    def __init__(self, due: float) -> None:
        self.due = due
        self.handle: Handle | None = None
        self.kubelets: dict[Ref[Heartbeat], None] = {}


class HeartbeatScheduler:
    """Sends ``Heartbeat`` to the kubelets of each slot every ten seconds, without drift.

    All kubelets of a process share one instance. Its timers run in the ``contextvars`` context of its creator, so that
    a message does not carry the trace of the kubelet that armed the timer.
    """

    __slots__ = ("_clock", "_context", "_slots")

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._context = contextvars.copy_context()
        self._slots: dict[int, _HeartbeatSlot] = {}

    def join(self, kubelet: Ref[Heartbeat], slot: int) -> None:
        """Send ``kubelet`` heartbeats, beginning with the next one of ``slot``."""
        slot_state = self._slots.get(slot)
        if slot_state is None:
            first_delay = seconds_to_slot(self._clock.time(), slot)
            slot_state = self._slots[slot] = _HeartbeatSlot(self._clock.monotonic() + first_delay)
            self._schedule_timer(slot_state, first_delay)
        slot_state.kubelets[kubelet] = None

    def leave(self, kubelet: Ref[Heartbeat]) -> None:
        """Stop sending heartbeats to ``kubelet``. Does nothing for a kubelet that has none."""
        for number, slot in list(self._slots.items()):
            slot.kubelets.pop(kubelet, None)
            if not slot.kubelets:
                del self._slots[number]
                assert slot.handle is not None, "a slot with kubelets has its timer"
                slot.handle.cancel()

    def _schedule_timer(self, slot: _HeartbeatSlot, seconds: float) -> None:
        slot.handle = self._context.run(self._clock.call_later, seconds, lambda: self._send_heartbeats(slot))

    def _send_heartbeats(self, slot: _HeartbeatSlot) -> None:
        slot.due += HEARTBEAT_SECONDS
        self._schedule_timer(slot, max(0.0, slot.due - self._clock.monotonic()))
        for kubelet in slot.kubelets:
            kubelet.tell_nowait(Heartbeat())
