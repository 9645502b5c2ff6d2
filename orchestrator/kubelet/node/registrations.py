"""Limits how many kubelets of a process register at the same time.

If all registered at once, the requests and partial objects of a large fleet would enlarge the heap for good, by 8 KB
per node.
"""

import contextvars

from actors import Ref
from orchestrator.kubelet.messages import Register

MAX_REGISTRATIONS = 128
"""The most kubelets that register at once; their writes share a commit. With 5,000 nodes, twice as many cost 0.5 KB
of heap per node through fragmentation, and half as many make the start 20 % slower."""


class RegistrationLimiter:
    """Sends ``Register`` to the waiting kubelets in turn. All kubelets of a process share it."""

    __slots__ = ("_context", "_in_progress", "_waiting")

    def __init__(self) -> None:
        self._context = contextvars.copy_context()
        # Messages are sent in the creator's context, so that they do not carry the trace of the previous kubelet.
        self._in_progress: dict[Ref[Register], None] = {}
        self._waiting: dict[Ref[Register], None] = {}

    def request_slot(self, kubelet: Ref[Register]) -> None:
        """Send ``kubelet`` ``Register`` when its turn comes."""
        self._waiting[kubelet] = None
        self._admit_waiting()

    def release_slot(self, kubelet: Ref[Register]) -> None:
        """Let the next kubelet register: this one has finished, retries by its own timer, or ends. May be repeated."""
        self._waiting.pop(kubelet, None)
        self._in_progress.pop(kubelet, None)
        self._admit_waiting()

    def _admit_waiting(self) -> None:
        while self._waiting and len(self._in_progress) < MAX_REGISTRATIONS:
            kubelet = next(iter(self._waiting))
            del self._waiting[kubelet]
            self._in_progress[kubelet] = None
            self._context.run(kubelet.tell_nowait, Register())
