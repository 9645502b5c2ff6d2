"""Starts the components that need custom kinds, as soon as those kinds are defined."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Sequence

from actors import Actor, ChildSpec
from orchestrator.client.definitions import get_definition_summary
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS, Kind
from orchestrator.client.messages import Enqueue
from orchestrator.client.served_kinds import list_custom_kinds
from orchestrator.client.view import View

AddonFactory = Callable[[Sequence[Kind]], Iterable[ChildSpec]]
"""Returns the child specifications of an optional component, given the defined kinds.

The list is empty while a kind that the component needs is missing.
"""


class AddonStarter(Actor):
    """Calls each factory in ``waiting`` when a custom kind is defined, and starts the actors that it returns.

    A factory that has returned actors is removed from ``waiting``. The list survives a restart of this actor, because
    the started actors keep running. Without ``spawn``, the actors are children of this actor and stop with it.
    """

    def __init__(
        self, informers: Informers, spawn: Callable[[ChildSpec], Awaitable[object]] | None, waiting: list[AddonFactory]
    ) -> None:
        self._informers = informers
        self._spawn = spawn
        self._pending_factories = waiting

    async def start(self) -> None:
        self._definitions = await self._informers.subscribe(
            CUSTOMRESOURCEDEFINITIONS, self.context.ref, _keys_if_newly_established
        )

    async def receive(self, message: Enqueue) -> None:
        if not message.keys or not self._pending_factories:
            return
        kinds = list_custom_kinds(self._definitions.list())
        for factory in tuple(self._pending_factories):
            specs = list(factory(kinds))
            if specs:
                self._pending_factories.remove(factory)
            for spec in specs:
                await (self._spawn or self.context.spawn)(spec)


def _keys_if_newly_established(old: View | None, new: View | None) -> Iterable[str]:
    if new is None or "Established" not in get_definition_summary(new).holds:
        return ()
    return () if old is not None and "Established" in get_definition_summary(old).holds else (new.key,)
