"""Remembers the engine's descriptions of containers, so that a container is inspected only after it has changed."""

from __future__ import annotations

import contextlib
from collections.abc import Awaitable, Callable, Iterator

from orchestrator.kubelet.runtime.docker.reading import Shown


class Inspections:
    """A description is used until an event names its container, or the list of containers says something else.

    Both are needed. An event can arrive after the reply to the request that caused it, and the engine updates its list
    only after it has sent the event of an exit.
    """

    def __init__(self) -> None:
        self._known: dict[str, tuple[object, Shown]] = {}
        self._asking: dict[str, object] = {}
        self._listening = False

    @contextlib.contextmanager
    def listening(self) -> Iterator[None]:
        """A context manager to hold while the engine's events arrive. At other times nothing is remembered."""
        self._listening = True
        try:
            yield
        finally:
            self._listening = False
            self._known.clear()
            self._asking.clear()

    def changed(self, container_id: str) -> None:
        self._known.pop(container_id, None)
        self._asking.pop(container_id, None)

    def last(self, container_id: str) -> Shown | None:
        """The remembered description, for settings that never change."""
        known = self._known.get(container_id)
        return known and known[1]

    async def of(
        self, container_id: str, summary: object, ask: Callable[[str], Awaitable[Shown | None]]
    ) -> Shown | None:
        """The description of a container whose entry in the list is ``summary``; None if it is gone."""
        known = self._known.get(container_id)
        if known is not None and known[0] == summary:
            return known[1]
        if not self._listening:
            return await ask(container_id)
        request = self._asking[container_id] = object()
        try:
            shown = await ask(container_id)
        finally:
            if is_current := self._asking.get(container_id) is request:
                del self._asking[container_id]
        if is_current and shown is not None:
            self._known[container_id] = (summary, shown)
        return shown
