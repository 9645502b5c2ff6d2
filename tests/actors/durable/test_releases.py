"""What an actor has shown, it has after a restart, also when its class has changed."""

import dataclasses
import uuid
from decimal import Decimal

import msgspec
import pydantic
import pytest
from structlog.testing import capture_logs

from actors import Actor, Ask, Durable, Keyed, System
from actors.durable.store import Change
from actors.testing import MemoryStore, SharedMemoryStore
from tests.actors.durable.releases_model import compare_with_model, create_id
from tests.e2e.releases import CURRENT_TREE, extract_release, run_python


class Add(Ask[dict]):
    coins: int = 0


class Added(msgspec.Struct):
    coins: int


class Showing(Actor):
    async def receive(self, message: Add) -> dict:
        if message.coins:
            self.context.record(Added(message.coins))
        return msgspec.to_builtins({name: getattr(self, name) for name in self._durable.types}, enc_hook=vars)


class Purse(Showing):
    coins: Durable[int] = 100

    def apply(self, event: Added) -> None:
        self.coins += event.coins


class SmallerPurse(Purse):
    coins: Durable[int] = 10


async def show(store, cls, coins=0, name="ann"):
    async with System(store=store) as system:
        return await (await system.spawn(cls, name=name)).ask(Add(coins))


@pytest.mark.parametrize("kind", ["memory", "shared", "sqlite"])
async def test_actors_match_a_plain_model_across_releases(kind, tmp_path):
    """SEMANTICS 22.17"""
    store = {"memory": MemoryStore(), "shared": SharedMemoryStore(), "sqlite": tmp_path / "state.db"}[kind]
    for seed in range(25):
        await compare_with_model(store, seed)


async def test_reading_a_new_key_stores_nothing():
    """SEMANTICS 22.17"""

    class Basket(msgspec.Struct):
        items: list[str] = []

    class Visitor(Purse):
        owner: Durable[str]
        visits: Durable[int]
        basket: Durable[Basket]

        def __init__(self, owner):
            self.owner = owner
            self.visits = 1

    store = MemoryStore()
    async with System(store=store) as system:
        await (await system.spawn(Keyed(Visitor), name="visitors")).of("a/b").ask(Add())
    assert await store.scan("") == []


@pytest.mark.parametrize(("coins", "warnings"), [(0, [["Order.total"]]), (1, [])])
async def test_a_read_that_stores_a_new_actor_is_logged_once_with_the_field(coins, warnings):
    """SEMANTICS 22.17"""

    class Order(Purse):
        __qualname__ = "Order"
        total: Durable[Decimal]
        tax: Durable[Decimal] = Decimal(0)

        def __init__(self):
            self.total = Decimal(0)

    store = MemoryStore()
    await show(store, Purse, 1, "stored")
    with capture_logs() as entries:
        await show(store, Order, 0, "stored")
        for name in "ab":
            await show(store, Order, coins, name)
    assert [entry["fields"] for entry in entries if "fields" in entry] == warnings


@dataclasses.dataclass
class Card:
    id: uuid.UUID = dataclasses.field(default_factory=uuid.uuid4)


class Ticket(pydantic.BaseModel):
    id: uuid.UUID = pydantic.Field(default_factory=uuid.uuid4)


@pytest.mark.parametrize("cls", [Card, Ticket])
@pytest.mark.parametrize("stored", [None, [{}, {}]], ids=["new actor", "new field of stored items"])
async def test_the_value_of_a_default_factory_is_kept(cls, stored):
    store = MemoryStore()
    if stored:
        store.apply([Change("ann", msgspec.msgpack.encode({"value": stored}))])
    holder = type("Holder", (Showing,), {"__annotations__": {"value": Durable[list[cls] if stored else cls]}})
    assert await show(store, holder) == await show(store, holder)


async def test_the_generated_default_of_a_new_field_of_an_event_is_kept():
    class Numbered(msgspec.Struct, tag="Added"):
        id: str = msgspec.field(default_factory=create_id)

    class Ledger(Showing):
        ids: Durable[list[str]]

        def apply(self, event: Numbered) -> None:
            self.ids.append(event.id)

    store = MemoryStore()
    await show(store, Purse, 3)
    assert await show(store, Ledger) == await show(store, Ledger)


async def test_an_actor_without_events_may_have_an_async_method_called_apply():
    class Cart(Actor):
        discount: Durable[int] = 0

        async def apply(self, discount: int) -> None:
            self.discount += discount

        async def receive(self, message: Add) -> dict:
            await self.apply(message.coins)
            return {"discount": self.discount}

    store = MemoryStore()
    with capture_logs() as entries:
        assert [await show(store, Cart, 5) for _ in range(2)] == [{"discount": 5}, {"discount": 10}]
    assert entries == []


RELEASED_PROGRAM = f"""
import asyncio, sys
sys.path.append({str(CURRENT_TREE)!r})
from {__name__} import Purse, show
print(asyncio.run(show(sys.argv[1], Purse, -30)))
"""


@pytest.mark.slow
async def test_a_store_with_only_events_of_release_0_4_opens_and_then_survives_a_new_default(tmp_path):
    """SEMANTICS 22.9"""
    release, path = extract_release("5d350f43", tmp_path), tmp_path / "state.db"
    run_python(release, "-c", RELEASED_PROGRAM, path)
    async with System(store=path) as system:
        assert await system.journal.scan("") == []
    assert await show(path, Purse) == await show(path, SmallerPurse) == {"coins": 70}
    assert run_python(release, "-c", RELEASED_PROGRAM, path) == "{'coins': 40}\n"
