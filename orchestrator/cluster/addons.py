"""Starts the components that need custom kinds, as soon as those kinds are defined."""

from collections.abc import Awaitable, Callable, Iterable, Sequence

from actors import Actor, ChildSpec
from orchestrator.client.definitions import get_definition_summary
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS, Kind
from orchestrator.client.messages import Enqueue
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
        self._kinds: dict[str, Kind] = {}
        """The kind of each established CustomResourceDefinition, by the definition's name."""

    async def start(self) -> None:
        self._definitions = await self._informers.subscribe(
            CUSTOMRESOURCEDEFINITIONS, self.context.ref, _keys_if_kind_changed
        )

    async def receive(self, message: Enqueue) -> None:
        if not message.keys or not self._pending_factories:
            return
        for key in message.keys:
            if (kind := _get_established_kind(self._definitions.get_key(key))) is None:
                self._kinds.pop(key, None)
            else:
                self._kinds[key] = kind
        kinds = list(self._kinds.values())
        for factory in tuple(self._pending_factories):
            specs = list(factory(kinds))
            if specs:
                self._pending_factories.remove(factory)
            for spec in specs:
                await (self._spawn or self.context.spawn)(spec)


def _get_established_kind(definition: View | None) -> Kind | None:
    summary = None if definition is None else get_definition_summary(definition)
    return summary.kind if summary is not None and "Established" in summary.holds else None


def _keys_if_kind_changed(old: View | None, new: View | None) -> Iterable[str]:
    view = new or old
    return () if view is None or _get_established_kind(old) == _get_established_kind(new) else (view.key,)
