"""An actor with one durable field of any type."""

import copy
from collections.abc import Callable
from typing import Any

from actors import Actor, Ask, Durable, System
from actors.testing import MemoryStore


class Act(Ask[None]):
    pass


def define_actor(annotation: Any, initial: Any, action: Callable[[Any], Any], **members: Any) -> type[Actor]:
    """An actor class with the durable field ``value``, whose handler calls ``action`` with the actor."""

    async def receive(self: Any, message: Act) -> Any:
        return action(self)

    def initialize(self: Any, key: str = "") -> None:
        self.value = copy.deepcopy(initial)

    namespace = {"__annotations__": {"value": Durable[annotation]}, "__init__": initialize, "receive": receive}
    return type("Holder", (Actor,), namespace | members)


async def act(store: MemoryStore, cls: type[Actor]) -> None:
    async with System(store=store) as system:
        await (await system.spawn(cls, name="holder")).ask(Act())


async def write_value(store: MemoryStore, annotation: Any, value: Any, initial: Any = None) -> None:
    await act(store, define_actor(annotation, initial, lambda actor: setattr(actor, "value", value)))


async def read_value(store: MemoryStore, annotation: Any, initial: Any = None, **members: Any) -> Any:
    values: list[Any] = []
    await act(store, define_actor(annotation, initial, lambda actor: values.append(actor.value), **members))
    return values[0]
