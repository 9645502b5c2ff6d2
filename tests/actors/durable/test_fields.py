"""Stored state and changed classes."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import msgspec
import pytest

import actors
from actors import Actor, Ask, Durable, Ref, StartFailed, System, migration
from actors.actor import Actor as Root
from actors.durable.fields import find_durable_fields
from actors.testing import MemoryStore

if TYPE_CHECKING:
    from decimal import Decimal


class Address(msgspec.Struct):
    street: str
    number: int = 1


class Get(Ask[Any]):
    pass


class Customer(Actor):
    """Replies with its first fields and changes one."""

    visits: Durable[int] = 0

    async def receive(self, message: Get) -> Any:
        self.visits += 1
        return msgspec.to_builtins({name: getattr(self, name) for name in type(self).__annotations__})


class First(Customer):
    name: Durable[str] = "ann"
    street: Durable[str] = "Elm Street"
    age: Durable[int] = 30


class Second(Customer):
    """A field was added, one removed, and one has become a part of another."""

    name: Durable[str] = ""
    address: Durable[Address | None]
    tags: Durable[list[str]]

    @staticmethod
    @migration(1, defaults=True)
    def convert(saved: dict[str, Any]) -> dict[str, Any]:
        if "street" in saved:
            saved["address"] = {"street": saved.pop("street")}
        return saved


class Third(Customer):
    """Does not fit what ``First`` has stored."""

    name: Durable[int] = 0


async def load_fields(store: MemoryStore, factory: Callable[[], Actor]) -> Any:
    async with System(store=store) as system:
        return await (await system.spawn(factory, name="customer")).ask(Get())


async def test_a_changed_class_reads_the_state_of_the_old_one() -> None:
    """SEMANTICS 22.6"""
    store = MemoryStore()
    assert await load_fields(store, First) == {"name": "ann", "street": "Elm Street", "age": 30}
    for _ in range(2):
        migrated = {"name": "ann", "address": {"street": "Elm Street", "number": 1}, "tags": []}
        assert await load_fields(store, Second) == migrated


async def test_a_state_that_does_not_fit_stays_as_it_is() -> None:
    """SEMANTICS 22.6"""
    store = MemoryStore()
    await load_fields(store, First)
    before = await store.scan("")
    with pytest.raises(StartFailed, match="customer does not fit its class: name: Expected `int`, got `str`"):
        await load_fields(store, Third)
    assert await store.scan("") == before


class Moved(msgspec.Struct, frozen=True, tag="Went"):
    to: str
    by: str = "foot"


class Walker(Actor):
    at: Durable[str] = "home"

    def apply(self, event: Moved) -> None:
        self.at = f"{event.to} by {event.by}"

    async def receive(self, message: Get) -> str:
        return self.at


class Still(Actor):
    at: Durable[str] = ""

    async def receive(self, message: Get) -> str:
        return self.at


async def test_an_event_is_found_by_its_tag() -> None:
    """SEMANTICS 22.7"""
    store = MemoryStore()
    event = msgspec.msgpack.encode(("Went", {"to": "town"}))
    store.apply([actors.durable.store.Change("customer", None, [event])])
    with pytest.raises(StartFailed, match=r"does not fit its class: .*expected an event among none, found Went"):
        await load_fields(store, Still)
    assert await load_fields(store, Walker) == "town by foot"


class Typed(Actor):
    plain: int = 0
    price: Decimal
    own: actors.Durable[dict[str, Ref[Any]]]


class Unknown(Actor):
    price: Durable[Decimal]


class Silent(Actor):
    total: Durable[int]

    def apply(self, event) -> None:  # type: ignore[no-untyped-def]
        pass


def test_fields_are_found_by_their_types() -> None:
    fields = find_durable_fields(Typed, Root)
    assert fields is not None
    assert fields.types == {"own": dict[str, Ref[Any]]}
    assert find_durable_fields(Root, Root) is None


def test_types_that_are_not_known_are_named() -> None:
    with pytest.raises(TypeError, match=r"the type of Unknown.price must be known at run time: name 'Decimal'"):
        find_durable_fields(Unknown, Root)
    with pytest.raises(TypeError, match=r"expected Silent.apply to be annotated with the types of its events"):
        find_durable_fields(Silent, Root)


class Needy(Actor):
    since: Durable[Callable[[int], int]]


async def test_a_field_that_has_no_empty_value_needs_a_default() -> None:
    with pytest.raises(StartFailed, match=r"Needy.since needs a default"):
        await load_fields(MemoryStore(), Needy)
