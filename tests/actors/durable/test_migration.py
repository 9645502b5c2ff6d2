"""Numbered migrations run once, and keep older classes and releases away from a newer state."""

import msgspec
import pytest

from actors import Backoff, Down, StartFailed, System, migration
from actors.durable.store import Change
from actors.testing import MemoryStore
from tests.actors.durable.alternation_model import alternate_versions
from tests.actors.durable.purses import (
    Add,
    Cents,
    CoinEvents,
    Coins,
    Unnumbered,
    add_cents,
    convert_to_cents,
    define_class,
    define_first,
    show,
)
from tests.actors.durable.releases_model import create_id
from tests.e2e.releases import CURRENT_TREE, extract_release, run_python


class Doubling(Coins):
    @migration(1, defaults=True)
    def double(self, saved):
        return saved | {"coins": 2 * saved["coins"]}

    @migration(1, events=True, defaults=True)
    @staticmethod
    def double_event(name, data):
        return [(name, data)] * 2


class Rewarding(Doubling):
    @classmethod
    @migration(2, defaults=True)
    def reward(cls, saved):
        return saved | {"coins": saved["coins"] + 1}


class DoublingEvents(Doubling, CoinEvents):
    pass


def keep(number):
    return migration(number, defaults=True)(lambda self, saved: saved)


@pytest.mark.slow
async def test_numbered_classes_that_take_turns_match_a_plain_model():
    for seed in range(60):
        await alternate_versions(MemoryStore(), seed)


@pytest.mark.parametrize(("writer", "coins"), [(Coins, 21), (Doubling, 11), (Rewarding, 10)])
async def test_each_step_after_the_stored_number_runs_once_and_in_order(writer, coins):
    """SEMANTICS 22.22"""
    store = MemoryStore()
    await show(store, writer, 10)
    assert [await show(store, Rewarding) for _ in range(2)] == [{"coins": coins}] * 2


@pytest.mark.parametrize("first_amount", [0, 1])
async def test_only_the_events_before_a_migration_are_converted(first_amount):
    """SEMANTICS 22.22"""
    store = MemoryStore()
    await show(store, Coins, 10)
    await show(store, CoinEvents, 5)
    for amount in (first_amount, 100):
        await show(store, DoublingEvents, amount)
    assert await show(store, DoublingEvents) == {"coins": 130 + first_amount}


async def test_a_crash_before_the_first_save_leaves_the_old_number_and_the_old_state():
    class Crashing(Doubling):
        async def receive(self, message: Add) -> dict:
            raise RuntimeError("told to crash")

    store = MemoryStore()
    await show(store, Coins, 10)
    async with System(store=store) as system:
        with pytest.raises(Down):
            await (await system.spawn(Crashing, name="ann", backoff=Backoff(60.0, 60.0))).ask(Add())
    assert [await show(store, cls) for cls in (Coins, Doubling)] == [{"coins": 10}, {"coins": 20}]


async def test_reading_a_new_numbered_actor_stores_nothing():
    store = MemoryStore()
    await show(store, DoublingEvents)
    assert await store.scan("") == []


@pytest.mark.parametrize(
    ("writer", "reader", "cause"),
    [
        (Doubling, Coins, "has the number 1, and the class lacks migration 1"),
        (DoublingEvents, CoinEvents, "has the number 1"),
        (Rewarding, Doubling, "has the number 2, and the class lacks migration 2"),
        (Coins, define_class({}, Coins, second=keep(2)), "has the number 0, and the class lacks migration 1"),
        (
            Coins,
            define_class({}, Cents, typo=migration(1, defaults=True)(lambda _, saved: {"cent": 1})),
            "returns cent, which",
        ),
        (
            Coins,
            define_class({}, Coins, slip=migration(1, defaults=True)(lambda _, saved: None)),
            "expected migration 1 to return",
        ),
        (Coins, define_class({}, Coins, first=keep(1), third=keep(3)), "lacks migration 2; the numbers"),
        (Coins, define_class({}, Coins, first=keep(1), other=keep(1)), "migration 1 twice: first and other"),
        (Coins, define_class({}, CoinEvents, first=keep(1)), r"@migration\(1, events=True, defaults=True\)"),
        (Coins, Unnumbered, r"Purse.migrate has no number.*@migration\(1, defaults=True\)"),
        (Coins, Unnumbered, "defaults=False if it fills a field that was deployed empty"),
        (Coins, define_class({}, CoinEvents, migrate_event=print), r"@migration\(1, events=True, defaults=True\)"),
        (Coins, define_class({}, Unnumbered, first=keep(1)), "visit all keys of the class with version 0.7.0"),
    ],
)
async def test_a_class_that_cannot_convert_the_state_does_not_start_and_changes_nothing(writer, reader, cause):
    """SEMANTICS 22.18, 22.23"""
    store = MemoryStore()
    await show(store, writer, 10)
    before = await store.load(["ann"])
    with pytest.raises(StartFailed, match=cause):
        await show(store, reader, 1)
    assert await store.load(["ann"]) == before


def test_the_decorator_names_its_misuse():
    for number in (0, "1", keep):
        with pytest.raises(TypeError, match="expected the number"):
            migration(number, defaults=True)
    with pytest.raises(TypeError, match="without async"):
        migration(1, defaults=True)(show)
    with pytest.raises(TypeError, match="defaults"):
        migration(1)
    with pytest.raises(TypeError, match="defaults=True or defaults=False"):
        migration(1, defaults=None)


async def test_a_subclass_can_override_a_migration():
    store = MemoryStore()
    await show(store, Coins, 10)
    assert await show(store, define_class({}, Doubling, double=lambda _, saved: {"coins": 3})) == {"coins": 3}


async def test_a_later_step_receives_the_id_that_a_start_has_generated():
    store = MemoryStore()
    await show(store, Doubling, 10)
    with_id = define_class({"id": str}, Doubling, __init__=lambda self: setattr(self, "id", create_id()))
    shown = await show(store, with_id)
    renamed = define_class(
        {"uid": str}, Doubling, rename=migration(2, defaults=True)(lambda _, saved: {"uid": saved.get("id", "")})
    )
    assert (await show(store, renamed))["uid"] == shown["id"]


async def test_a_step_leaves_no_copy_of_the_old_data_and_keeps_unknown_fields():
    store = MemoryStore()
    store.apply([Change("ann", msgspec.msgpack.encode({"coins": 1, "points": 4}))])
    convert = migration(1, defaults=True)(lambda _, saved: {"cents": 100 * saved.pop("coins"), **saved})
    await show(store, define_class({}, Cents, convert=convert))
    assert await store.scan("") == [("ann", msgspec.msgpack.encode([1, {"cents": 100, "points": 4}]))]


RELEASED_PROGRAM = f"""
import asyncio, logging, sys
sys.path.append({str(CURRENT_TREE)!r})
logging.disable()
from actors import StartFailed
from tests.actors.durable import purses
try:
    print(asyncio.run(purses.show(sys.argv[1], getattr(purses, sys.argv[2]), int(sys.argv[3]))))
except StartFailed:
    print("refused")
"""


@pytest.mark.slow
@pytest.mark.parametrize("commit", ["5d350f43", "f8f20230", "0a04c6a9"])
async def test_an_earlier_release_and_this_one_read_each_others_unnumbered_states(commit, tmp_path):
    """SEMANTICS 22.9"""
    release, path = extract_release(commit, tmp_path), tmp_path / "state.db"
    run_python(release, "-c", RELEASED_PROGRAM, path, "Coins", 10)
    run_python(release, "-c", RELEASED_PROGRAM, path, "CoinEvents", 2)
    assert await show(path, define_class({"limit": int}, CoinEvents, limit=5)) == {"coins": 12, "limit": 5}
    assert run_python(release, "-c", RELEASED_PROGRAM, path, "CoinEvents", 1) == "{'coins': 13}\n"
    assert await show(path, define_class({}, Cents, apply=add_cents, **define_first(convert_to_cents))) == {
        "cents": 1300
    }
