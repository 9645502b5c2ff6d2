"""A start that only reads takes nothing away from the classes that start later."""

import copy
import random
from datetime import datetime
from zoneinfo import ZoneInfo

import msgspec
import pytest

from actors import StartFailed, migration
from actors.durable.store import Change
from actors.testing import MemoryStore
from tests.actors.durable.purses import (
    Cents,
    CoinEvents,
    Coins,
    add_cents,
    convert_to_cents,
    define_class,
    define_first,
    show,
)
from tests.actors.durable.releases_model import create_id


def create_store(**fields):
    store = MemoryStore()
    store.apply([Change("ann", msgspec.msgpack.encode(fields))])
    return store


Migrating = define_class({}, Cents, **define_first(convert_to_cents))


async def read_input_of_migrate(store, base=Coins):
    """What a migration without the hidden defaults would get. The state stays as it is."""
    received = []
    with pytest.raises(StartFailed, match="found NoneType"):
        await show(store, define_class({}, base, **define_first(lambda _, saved: received.append(saved))))
    return received[0]


class Line(msgspec.Struct):
    price: int = 0


class NumberedLine(Line):
    id: str = msgspec.field(default_factory=create_id)


@pytest.mark.parametrize("base", [Coins, CoinEvents])
async def test_a_default_is_hidden_until_a_class_that_declares_it_stores_a_change(base):
    """SEMANTICS 22.20"""
    store = create_store(coins=10, lines=[{"price": 3}])
    older = define_class({}, base, define_class({"lines": list[Line]}))
    newer = define_class({}, base, define_class({"lines": list[NumberedLine], "limit": int}, limit=50))
    shown = await show(store, newer)
    await show(store, older, 1)
    received = await read_input_of_migrate(store, base)
    assert "limit" not in received
    assert received["lines"] == [{"price": 3}]
    assert await show(store, define_class({}, newer, limit=60), 1) == shown | {"coins": 12}
    received = await read_input_of_migrate(store, base)
    assert (received["limit"], received["lines"]) == (50, shown["lines"])


async def test_a_stored_value_that_equals_the_default_is_data():
    store = create_store(coins=0)
    await show(store, Coins)
    assert await read_input_of_migrate(store) == {"coins": 0}


def double_in_place(lines):
    for line in lines:
        line["price"] *= 2
    return lines[:0:-1]


@pytest.mark.parametrize(
    ("name", "convert", "order"),
    [
        ("items", lambda lines: lines, [0, 1, 2]),
        ("items", double_in_place, [2, 1]),
        ("lines", lambda lines: copy.deepcopy(lines[1:]), [1, 2]),
        ("lines", lambda lines: [{"price": 100 * line["price"]} for line in lines], [0, 1, 2]),
    ],
    ids=["renamed", "changed and moved", "copied and filtered", "rebuilt"],
)
async def test_the_generated_ids_of_items_survive_a_migration(name, convert, order):
    def migrate(self, saved):
        return {name: convert(saved["lines"])}

    store = create_store(lines=[{"price": price} for price in (1, 2, 3)])
    before = (await show(store, define_class({"lines": list[NumberedLine]})))["lines"]
    for _ in range(2):
        after = await show(store, define_class({name: list[NumberedLine]}, **define_first(migrate)))
        assert [line["id"] for line in after[name]] == [before[position]["id"] for position in order]


async def test_a_renamed_field_of_an_event_can_be_migrated_after_a_read():
    class Added(msgspec.Struct):
        amount: int = 0

    def apply(self, event: Added):
        self.coins += event.amount

    @migration(1, events=True, defaults=False)
    def rename(self, name, data):
        return [(name, {"amount": data["coins"]})]

    store = MemoryStore()
    await show(store, CoinEvents, 3)
    assert await show(store, define_class({}, Coins, apply=apply)) == {"coins": 0}
    assert await show(store, define_class({}, Coins, apply=apply, rename=rename)) == {"coins": 3}


async def test_events_do_not_bring_back_an_inherited_field_that_was_migrated():
    store = create_store(coins=10)
    inheriting = define_class({}, Migrating, Coins, apply=add_cents)
    assert [(await show(store, inheriting, 1))["cents"] for _ in range(3)] == [1100, 1200, 1300]


@pytest.mark.parametrize("cls", [Coins, CoinEvents, Migrating])
async def test_a_second_read_stores_nothing(cls):
    store = create_store(coins=10, lines=[{}])
    await show(store, cls, int(cls is CoinEvents))
    newer = define_class({"lines": list[NumberedLine], "limit": int}, cls)
    await show(store, newer)
    store.commit = None
    await show(store, newer)


async def test_defaults_stay_hidden_if_the_store_has_no_room_for_two_copies_of_the_state():
    """SEMANTICS 22.20"""
    source = random.Random(0)
    lines = [{"price": 3, "text": source.randbytes(500).hex()} for _ in range(900)]
    store = create_store(lines=lines)
    store.max_change_bytes = 1_000_000
    line = msgspec.defstruct("Line", [("price", int), ("text", str), ("size", int, 0)])
    shown = await show(store, define_class({"lines": list[line]}))
    ((_, snapshot),) = await store.scan("")
    assert len(snapshot) < store.max_change_bytes
    assert msgspec.msgpack.decode(snapshot)["lines"] == shown["lines"], "earlier releases read the same fields"

    def fill_sizes(self, saved):
        return {"lines": [{"size": 7, **line} for line in saved["lines"]]}

    filled = await show(store, define_class({"lines": list[line]}, **define_first(fill_sizes)))
    assert filled["lines"] == [line | {"size": 7} for line in lines]


async def test_notes_that_outlived_a_change_by_an_early_release_are_ignored():
    store = create_store(coins=10)
    await show(store, Cents)
    ((_, snapshot),) = await store.scan("")
    changed = create_store(**msgspec.msgpack.decode(snapshot) | {"cents": 7})
    assert await read_input_of_migrate(changed) == {"coins": 10, "cents": 7}


def create_store_of_events(*amounts):
    """As versions up to 0.4.0 wrote it."""
    store = MemoryStore()
    store.apply([Change("ann", None, [msgspec.msgpack.encode(("Added", {"coins": coins})) for coins in amounts])])
    return store


async def test_the_initial_state_below_old_events_is_data():
    store = create_store_of_events(3)
    await show(store, define_class({}, CoinEvents, coins=100))
    assert await show(store, define_class({}, Migrating, apply=add_cents, cents=500)) == {"cents": 10300}


async def test_old_events_have_no_snapshot_to_migrate():
    failing = define_class({}, CoinEvents, **define_first(lambda _, saved: {"coins": saved["coins"]}))
    assert await show(create_store_of_events(3), failing) == {"coins": 3}


async def test_a_hidden_default_that_the_migrated_class_rejects_needs_a_migration_that_gets_it():
    class Strict(msgspec.Struct, forbid_unknown_fields=True, tag="Added"):
        coins: int

    class Numbered(msgspec.Struct, tag="Added"):
        coins: int
        id: str = ""

    def define_version(name, type_, **members):
        def apply(self, event: type_):
            self.coins += event.coins

        return define_class({name: type_ | None}, Coins, apply=apply, **members)

    store = create_store(last={"coins": 1})
    await show(store, CoinEvents, 3)
    await show(store, define_version("last", Numbered))
    strict = define_version("first", Strict, **define_first(lambda _, old: {"first": old["last"]}))
    with pytest.raises(StartFailed, match="unknown field `id`"):
        await show(store, strict)
    first = define_first(lambda _, old: {"first": {"coins": old["last"]["coins"]}}, defaults=True)
    assert await show(store, define_version("first", Strict, **first)) == {
        "coins": 3,
        "first": {"type": "Added", "coins": 1},
    }


async def test_a_migration_keeps_the_time_zone_of_a_renamed_field():
    store, berlin = MemoryStore(), datetime(2030, 1, 1, tzinfo=ZoneInfo("Europe/Berlin"))
    await show(store, define_class({"at": datetime, "coins": int}, at=berlin), 1)

    async def receive(self, message):
        return {"zone": str(self.due.tzinfo)}

    rename = migration(1, defaults=True)(lambda _, saved: {"due": saved["at"]})
    for _ in range(2):
        shown = await show(store, define_class({"due": datetime | None}, rename=rename, receive=receive))
        assert shown == {"zone": "Europe/Berlin"}


@pytest.mark.parametrize("convert", [lambda text: {"card": {"pin": "hash"}}, lambda text: {"card": {}}])
async def test_a_migration_that_renames_nothing_leaves_no_copy_of_the_old_value(convert):
    store = create_store(card={"pin": "secret"})
    await show(store, define_class({"card": dict}, **define_first(lambda _, saved: convert(saved))))
    assert "secret" not in str(await store.scan(""))
