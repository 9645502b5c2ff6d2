"""Remembers the engine's descriptions of containers, so that a container is inspected only after it has changed."""

import contextlib
from collections.abc import Awaitable, Callable, Iterator

from orchestrator.kubelet.runtime.docker.parsing import InspectResult


class InspectCache:
    """A cache of inspect results. A result is used until an event names its container, or the list of containers says
    something else.

    Both are needed. An event can arrive after the reply to the request that caused it, and the engine updates its list
    only after it has sent the event of an exit.
    """

    def __init__(self) -> None:
        self._cached: dict[str, tuple[object, InspectResult]] = {}
        self._in_flight: dict[str, object] = {}
        self._listening = False

    @contextlib.contextmanager
    def while_receiving_events(self) -> Iterator[None]:
        """A context manager to hold while the engine's events arrive. At other times nothing is remembered."""
        self._listening = True
        try:
            yield
        finally:
            self._listening = False
            self._cached.clear()
            self._in_flight.clear()

    def invalidate(self, container_id: str) -> None:
        self._cached.pop(container_id, None)
        self._in_flight.pop(container_id, None)

    def get_cached(self, container_id: str) -> InspectResult | None:
        """The remembered description, for settings that never change."""
        cached = self._cached.get(container_id)
        return cached and cached[1]

    async def get_or_inspect(
        self, container_id: str, summary: object, inspect: Callable[[str], Awaitable[InspectResult | None]]
    ) -> InspectResult | None:
        """The description of a container whose entry in the list is ``summary``; None if it is gone."""
        cached = self._cached.get(container_id)
        if cached is not None and cached[0] == summary:
            return cached[1]
        if not self._listening:
            return await inspect(container_id)
        request = self._in_flight[container_id] = object()
        try:
            result = await inspect(container_id)
        finally:
            if is_current := self._in_flight.get(container_id) is request:
                del self._in_flight[container_id]
        if is_current and result is not None:
            self._cached[container_id] = (summary, result)
        return result
