"""A start that only reads takes nothing away from the classes that start later."""

import copy
from datetime import datetime
from zoneinfo import ZoneInfo

import msgspec
import pytest
from structlog.testing import capture_logs

from actors import StartFailed, migration
from actors.durable.store import Change
from actors.testing import MemoryStore
from tests.actors.durable.alternation_model import alternate_versions
from tests.actors.durable.purses import (
    Cents,
    CoinEvents,
    Coins,
    Migrating,
    add_cents,
    convert_to_cents,
    define_class,
    show,
)
from tests.actors.durable.releases_model import create_id


def create_store(**fields):
    store = MemoryStore()
    store.apply([Change("ann", msgspec.msgpack.encode(fields))])
    return store


async def read_input_of_migrate(store):
    received = []
    await show(store, define_class({"spy": int}, migrate=lambda _, saved: received.append(saved) or saved))
    return received[0]


class Line(msgspec.Struct):
    price: int = 0


class NumberedLine(Line):
    id: str = msgspec.field(default_factory=create_id)


@pytest.mark.slow
async def test_older_and_newer_classes_that_take_turns_match_a_plain_model():
    """SEMANTICS 22.20, 22.21"""
    for seed in range(150):
        await alternate_versions(MemoryStore(), seed)


@pytest.mark.parametrize("reader", [Coins, Cents, Migrating, define_class({}, Migrating, Coins)])
@pytest.mark.parametrize("first", [Coins, Migrating])
async def test_reads_keep_the_balance_for_the_old_and_the_new_class(first, reader):
    """SEMANTICS 22.20, 22.21"""
    store = create_store(coins=10)
    for cls in (first, reader, reader):
        await show(store, cls)
    assert await show(store, Migrating) == {"cents": 1000}
    assert await show(store, Coins, 5) == {"coins": 15}
    assert await show(store, Migrating) == {"cents": 1500}


async def test_a_read_of_the_old_class_keeps_the_change_of_the_new_class():
    store = create_store(coins=10)
    await show(store, Migrating, 1)
    assert await store.scan("") == [("ann", msgspec.msgpack.encode({"cents": 1001}))]
    await show(store, Coins)
    assert await show(store, Migrating) == {"cents": 1001}


@pytest.mark.parametrize(("cents", "coins_afterwards"), [(7, 10), (1000, 0)], ids=["overwritten", "only deleted"])
async def test_a_removed_field_is_kept_only_if_the_migration_has_used_it(cents, coins_afterwards):
    store = create_store(coins=10, cents=cents)
    await show(store, Migrating)
    assert await show(store, define_class({}, Cents, Coins)) == {"coins": coins_afterwards, "cents": cents}


async def test_migrate_can_be_removed_once_it_has_run():
    store = create_store(coins=10)
    await show(store, Migrating)
    assert await show(store, Cents) == {"cents": 1000}
    assert await show(store, define_class({}, Cents, Coins)) == {"coins": 0, "cents": 1000}


async def test_a_class_that_misreads_the_migrated_field_does_not_get_the_original():
    store = create_store(coins=10)
    await show(store, Migrating)
    with pytest.raises(StartFailed, match="cents: Expected `str`"):
        await show(store, define_class({"cents": str}))


@pytest.mark.parametrize("base", [Coins, CoinEvents])
async def test_a_default_is_hidden_until_a_class_that_declares_it_stores_a_change(base):
    """SEMANTICS 22.20"""
    store, received = create_store(coins=10, lines=[{"price": 3}]), []
    spy = define_class({}, base, migrate=lambda _, saved: received.append(saved) or saved)
    older = define_class({}, base, define_class({"lines": list[Line]}))
    newer = define_class({}, base, define_class({"lines": list[NumberedLine], "limit": int}, limit=50))
    shown = await show(store, newer)
    await show(store, older, 1)
    await show(store, spy)
    assert "limit" not in received[-1]
    assert received[-1]["lines"] == [{"price": 3}]
    assert await show(store, define_class({}, newer, limit=60), 1) == shown | {"coins": 12}
    await show(store, spy)
    assert (received[-1]["limit"], received[-1]["lines"]) == (50, shown["lines"])


async def test_a_stored_value_that_equals_the_default_is_data():
    store = create_store(coins=0)
    await show(store, Coins)
    assert await read_input_of_migrate(store) == {"coins": 0}


async def test_a_migration_that_requires_a_hidden_default_gets_that_default():
    """SEMANTICS 22.20"""

    def rename(self, saved):
        return saved if "ceiling" in saved else {"ceiling": saved.pop("limit"), **saved}

    store = create_store(coins=10)
    renamed = define_class({"ceiling": int}, Coins, migrate=rename)
    with pytest.raises(StartFailed, match="KeyError"):
        await show(store, renamed)
    await show(store, define_class({"limit": int}, Coins, limit=50))
    assert await show(store, renamed) == {"coins": 10, "ceiling": 50}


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
        return saved if "done" in saved else {name: convert(saved["lines"]), "done": True}

    store = create_store(lines=[{"price": price} for price in (1, 2, 3)])
    before = (await show(store, define_class({"lines": list[NumberedLine]})))["lines"]
    for _ in range(2):
        after = await show(store, define_class({name: list[NumberedLine], "done": bool}, migrate=migrate))
        assert [line["id"] for line in after[name]] == [before[position]["id"] for position in order]


async def test_a_field_that_a_migration_forgot_is_kept_until_the_next_change():
    store = create_store(coins=10, points=4)
    await show(store, Migrating)
    assert await read_input_of_migrate(store) == {"cents": 1000, "points": 4}
    await show(store, Migrating, 1)
    assert await read_input_of_migrate(store) == {"cents": 1001}


async def test_a_renamed_field_of_an_event_can_be_migrated_after_a_read():
    class Added(msgspec.Struct):
        amount: int = 0

    def apply(self, event: Added):
        self.coins += event.amount

    def migrate_event(self, name, data):
        return [(name, data if "amount" in data else {"amount": data["coins"]})]

    store = MemoryStore()
    await show(store, CoinEvents, 3)
    assert await show(store, define_class({}, Coins, apply=apply)) == {"coins": 0}
    assert await show(store, define_class({}, Coins, apply=apply, migrate_event=migrate_event)) == {"coins": 3}


async def test_events_do_not_bring_back_an_inherited_field_that_was_migrated():
    store = create_store(coins=10)
    inheriting = define_class({}, Migrating, Coins, apply=add_cents)
    assert [(await show(store, inheriting, 1))["cents"] for _ in range(3)] == [1100, 1200, 1300]


async def test_removing_a_declared_field_is_logged_and_the_repeated_conversion_is_not_stored():
    """SEMANTICS 22.18"""
    store = create_store(coins=10)
    inheriting = define_class({"cents": int}, Coins, migrate=convert_to_cents)
    with capture_logs() as entries:
        await show(store, inheriting, 1)
        await show(store, inheriting)
    assert [entry["fields"] for entry in entries] == [["coins"]]
    assert await show(store, Cents) == {"cents": 1001}


@pytest.mark.parametrize("cls", [Coins, CoinEvents, Migrating])
async def test_a_second_read_stores_nothing(cls):
    store = create_store(coins=10, lines=[{}])
    await show(store, cls, int(cls is CoinEvents))
    newer = define_class({"lines": list[NumberedLine], "limit": int}, cls)
    await show(store, newer)
    store.commit = None
    await show(store, newer)


async def test_notes_are_left_out_if_the_store_has_no_room_for_them():
    store = create_store(coins=10, text="x" * 600)
    store.max_change_bytes = 1000
    with capture_logs() as entries:
        await show(store, define_class({"text": str}, Migrating))
    assert "no room" in entries[0]["event"]
    assert await store.scan("") == [("ann", msgspec.msgpack.encode({"text": "x" * 600, "cents": 1000}))]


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


async def test_the_initial_state_below_old_events_is_data_unless_its_own_class_would_migrate_it():
    migrating = define_class({}, Migrating, apply=add_cents, cents=500)
    store = create_store_of_events(3)
    await show(store, define_class({}, CoinEvents, coins=100))
    assert await show(store, migrating) == {"cents": 10300}
    store, inheriting = create_store_of_events(3), define_class({}, migrating, Coins)
    assert [(await show(store, inheriting))["cents"] for _ in range(2)] == [800, 800]


@pytest.mark.parametrize("wrap", [lambda method: {"migrate": method}, lambda method: {"first": migration(1)(method)}])
async def test_old_events_have_no_snapshot_to_migrate(wrap):
    keep_event = migration(1, events=True)(lambda _, *event: [event])
    fail = wrap(lambda _, saved: {"coins": saved["coins"]})
    assert await show(create_store_of_events(3), define_class({}, CoinEvents, keep=keep_event, **fail)) == {"coins": 3}


@pytest.mark.parametrize("numbered", [{}, {"keep": migration(1, events=True)(lambda _, *event: [event])}])
async def test_a_migrate_event_that_would_convert_its_own_result_takes_effect_once(numbered):
    store, received = create_store(other=1), []
    store.apply([Change("ann", None, [msgspec.msgpack.encode(("Added", {"coins": 3}))])])
    members = {"migrate_event": lambda _, *event: [event] * 2, "migrate": lambda _, old: received.append(old) or old}
    doubling = define_class({"limit": int}, CoinEvents, **members, **numbered)
    assert [(await show(store, doubling))["coins"] for _ in range(2)] == [6, 6]
    assert received[-1] == {"other": 1, "coins": 6}


async def test_hidden_defaults_that_the_migrated_class_rejects_are_dropped():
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
    strict = define_version("first", Strict, migrate=lambda _, old: {"first": old.get("last", old.get("first"))})
    assert await show(store, strict) == {"coins": 3, "first": {"type": "Added", "coins": 1}}


async def test_a_migration_keeps_the_time_zone_of_a_renamed_field():
    store, berlin = MemoryStore(), datetime(2030, 1, 1, tzinfo=ZoneInfo("Europe/Berlin"))
    await show(store, define_class({"at": datetime, "coins": int}, at=berlin), 1)

    async def receive(self, message):
        return {"zone": str(self.due.tzinfo)}

    rename = migration(1)(lambda _, saved: {"due": saved["at"]})
    for _ in range(2):
        shown = await show(store, define_class({"due": datetime | None}, rename=rename, receive=receive))
        assert shown == {"zone": "Europe/Berlin"}


async def test_a_change_of_the_old_class_keeps_the_id_that_the_new_class_has_shown():
    store = create_store(coins=10)
    newer = define_class({"id": str}, Migrating, __init__=lambda self: setattr(self, "id", create_id()))
    shown = await show(store, newer)
    await show(store, Coins, 5)
    assert await show(store, newer) == shown | {"cents": 1500}


@pytest.mark.parametrize("convert", [lambda text: {"card": {"pin": "hash"}}, lambda text: {"card": {}}])
async def test_a_migration_that_renames_nothing_leaves_no_copy_of_the_old_value(convert):
    store = create_store(card={"pin": "secret"})
    await show(store, define_class({"card": dict}, migrate=staticmethod(convert)))
    assert "secret" not in str(await store.scan(""))


@pytest.mark.parametrize(
    ("create", "members"),
    [
        (lambda: create_store_of_events(1), {}),
        (lambda: create_store_of_events(1), {"migrate": lambda _, old: old, "migrate_event": lambda _, *old: [old]}),
        (MemoryStore, {"migrate": lambda _, old: old}),
    ],
)
async def test_events_that_need_no_migration_cause_no_warning(create, members):
    store, cls = create(), define_class({}, CoinEvents, **members)
    with capture_logs() as entries:
        for _ in range(2):
            await show(store, cls, 1)
    assert entries == []


async def test_a_nested_id_stays_when_a_class_reads_the_state_from_before_a_renaming():
    class Renamed(msgspec.Struct):
        cost: int
        id: str = msgspec.field(default_factory=create_id)

    def migrate(self, saved):
        return {"lines": [{"cost": line.pop("price"), **line} if "price" in line else line for line in saved["lines"]]}

    store, newer = create_store(lines=[{"price": 3}]), define_class({"lines": list[Renamed]}, migrate=migrate)
    shown = await show(store, newer)
    older = await show(store, define_class({"lines": list[NumberedLine]}))
    assert older == {"lines": [{"price": 3, "id": shown["lines"][0]["id"]}]}
    assert await show(store, newer) == shown
