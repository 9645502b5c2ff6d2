"""Which of the defaults that starts have added a migration gets."""

import copy
import json
from collections import Counter

import msgspec
import pytest
import yaml
from structlog.testing import capture_logs

from actors import StartFailed, migration
from actors.durable.store import Change
from actors.testing import MemoryStore
from tests.actors.durable import chains
from tests.actors.durable.purses import Cents, CoinEvents, Coins, Migrating, define_class, show
from tests.actors.durable.releases_model import create_id
from tests.e2e.releases import CURRENT_TREE, extract_release, run_python

WithToken = define_class(
    {"limit": int, "token": str}, Coins, limit=50, __init__=lambda self: setattr(self, "token", create_id())
)
WithKey = define_class(
    {"limit": int, "key": str}, Coins, limit=9000, __init__=lambda self: setattr(self, "key", create_id())
)
HOOKS = pytest.mark.parametrize(
    "hook", [lambda convert: {"migrate": convert}, lambda convert: {"step": migration(1)(convert)}], ids=["plain", "1"]
)


async def read_with(*classes):
    """A store with ten coins, and what the last of ``classes`` has read there."""
    store = MemoryStore()
    shown = await show(store, Coins, 10)
    for cls in classes:
        shown = await show(store, cls)
    return store, shown


def rename(saved):
    if "token" in saved:
        saved["key"] = saved.pop("token")
        saved["limit"] *= 100
    return saved


def list_warned_fields(entries):
    return [entry["fields"] for entry in entries if "defaults=True" in entry.get("remedy", "")]


@HOOKS
@pytest.mark.parametrize(
    "convert",
    [
        lambda _, saved: rename(saved),
        lambda _, saved: rename(saved) if saved.get("token") else saved,
        lambda _, saved: rename(saved | {"token": token}) if (token := saved.pop("token", None)) else saved,
        lambda _, saved: rename(dict(saved)),
        lambda _, saved: rename({**saved}),
        lambda _, saved: rename(saved.copy()),
        lambda _, saved: rename(copy.deepcopy(saved)),
        lambda _, saved: rename(json.loads(json.dumps(saved))),
        lambda _, saved: rename(saved) if "token" in saved and "limit" in saved else saved,
        lambda _, saved: saved if "key" in saved or saved.get("token").isspace() else rename(saved),
    ],
    ids=["in", "get", "pop", "dict", "unpacking", "copy", "deepcopy", "json", "second look", "first call raises"],
)
async def test_a_migration_converts_the_defaults_that_it_looks_for(hook, convert):
    """SEMANTICS 22.20"""
    store, before = await read_with(WithToken)
    cls = define_class({}, WithKey, **hook(convert))
    with capture_logs() as entries:
        for _ in range(3):
            assert await show(store, cls) == {"coins": 10, "limit": 5000, "key": before["token"]}
    assert entries == []


async def test_a_converted_default_stays_hidden_and_the_old_class_gets_the_original():
    """SEMANTICS 22.20, 22.21"""
    store, before = await read_with(WithToken)
    received = []
    renaming = define_class({}, WithKey, migrate=lambda _, saved: rename(saved))
    for _ in range(2):
        assert await show(store, renaming) == {"coins": 10, "limit": 5000, "key": before["token"]}
        assert await show(store, WithToken) == before
    await show(store, define_class({}, WithKey, migrate=lambda _, saved: received.append(saved) or saved))
    assert received[0] == {"coins": 10}


@HOOKS
@pytest.mark.parametrize("prepare", [lambda saved: saved, dict])
@pytest.mark.parametrize("is_written", [True, False])
async def test_an_old_default_overwrites_neither_data_nor_another_default(hook, prepare, is_written):
    """SEMANTICS 22.20"""

    def add_coins(self, saved):
        saved = prepare(saved)
        if "coins" in saved:
            saved["cents"] = saved.get("cents", 0) + 100 * saved.pop("coins")
        return saved

    store = MemoryStore()
    store.apply([Change("ann", msgspec.msgpack.encode({"cents": 600} if is_written else {"other": 1}))])
    await show(store, define_class({}, Cents, Coins, coins=6, cents=600))
    cls = define_class({}, Cents, **hook(add_coins))
    with capture_logs() as entries:
        assert [await show(store, cls) for _ in range(2)] == [{"cents": 600}] * 2
    assert ["coins" in fields for fields in list_warned_fields(entries)] == [True]


@pytest.mark.parametrize(
    ("earlier", "defaults", "cents", "warnings"),
    [(0, None, 1000, [["cents"]]), (0, False, 1000, []), (0, True, 0, []), (1, None, 0, []), (1, False, 1000, [])],
)
async def test_a_field_that_was_deployed_empty_is_filled_while_it_is_hidden(earlier, defaults, cents, warnings):
    """SEMANTICS 22.20, 22.22"""
    base = define_class({}, Coins, **({"first": migration(1)(lambda _, saved: saved)} if earlier else {}))
    store, _ = await read_with(base, define_class({}, base, Cents))
    fill = migration(earlier + 1, defaults=defaults)(lambda _, saved: {"cents": 100 * saved["coins"], **saved})
    with capture_logs() as entries:
        assert (await show(store, define_class({}, base, Cents, fill=fill)))["cents"] == cents
    assert list_warned_fields(entries) == warnings


@pytest.mark.parametrize("defaults", [True, False])
async def test_a_migration_with_the_argument_is_called_once(defaults):
    """SEMANTICS 22.20"""
    store, before = await read_with(WithToken)
    received = []
    step = migration(1, defaults=defaults)(lambda _, saved: received.append(dict(saved)) or saved)
    assert await show(store, define_class({}, WithToken, step=step)) == before
    assert received == [before if defaults else {"coins": 10}]


async def test_a_default_that_one_migration_has_only_seen_is_hidden_from_the_next():
    store, _ = await read_with(define_class({}, Coins, Cents))
    first = migration(1, defaults=True)(lambda _, saved: saved | {"coins": 11})
    fill = migration(2, defaults=False)(lambda _, saved: {"cents": 100 * saved["coins"], **saved})
    assert await show(store, define_class({}, Coins, Cents, first=first, fill=fill)) == {"coins": 11, "cents": 1100}


@HOOKS
@pytest.mark.parametrize("describe", [yaml.safe_dump, yaml.dump, lambda saved: type(saved).__name__])
async def test_a_migration_that_needs_plain_dicts_gets_them(hook, describe):
    store, _ = await read_with(WithToken)
    convert = hook(lambda _, saved: saved if "text" in saved else {"text": describe(saved)})
    assert (await show(store, define_class({"text": str}, **convert)))["text"] == describe({"coins": 10})


async def test_a_migrate_that_would_convert_a_default_again_is_logged_and_not_stored():
    """SEMANTICS 22.18"""
    store, before = await read_with(WithToken)
    scaling = define_class(
        {}, WithToken, migrate=lambda _, old: old | {"limit": 2 * old["limit"]} if "limit" in old else old
    )
    with capture_logs() as entries:
        assert [(await show(store, scaling))["limit"] for _ in range(2)] == [100, 100]
    assert "already migrated" in entries[0]["event"]
    assert await show(store, WithToken) == before


async def test_a_class_that_inherits_the_field_that_it_migrates_stores_nothing_at_a_second_read():
    def add_coins(self, saved):
        return saved | {"cents": saved.get("cents", 0) + 100 * saved.pop("coins", 0)} if "coins" in saved else saved

    store, _ = await read_with(Migrating, cls := define_class({}, Cents, Coins, migrate=add_coins))
    store.commit = None
    assert (await show(store, cls))["cents"] == 1000


@pytest.mark.parametrize("hook", [None, migration(1, events=True), migration(1, events=True, defaults=True)])
async def test_a_migration_of_events_converts_the_default_that_a_start_has_added(hook):
    """SEMANTICS 22.20"""

    def define_version(field, default, **members):
        added = msgspec.defstruct("Added", [("coins", int), (field, int, default)])

        def apply(self, event: added):
            self.coins += event.coins + getattr(event, field)

        return define_class({}, Coins, apply=apply, **members)

    def convert(self, name, data):
        if "tip" in data:
            data["bonus"] = data.pop("tip")
        return [(name, data)]

    store = MemoryStore()
    await show(store, CoinEvents, 3)
    assert await show(store, define_version("tip", 20)) == {"coins": 23}
    cls = define_version("bonus", 500, **({"step": hook(convert)} if hook else {"migrate_event": convert}))
    assert [await show(store, cls) for _ in range(2)] == [{"coins": 23}] * 2


async def test_the_error_of_a_migration_that_fails_with_the_defaults_too_is_reported():
    store, _ = await read_with(WithToken)
    with pytest.raises(StartFailed, match="ZeroDivisionError"):
        await show(store, define_class({}, WithKey, migrate=lambda _, saved: saved.get("limit", 1) / 0))


def test_the_decorator_refuses_defaults_that_are_no_boolean():
    with pytest.raises(TypeError, match="defaults=True or defaults=False"):
        migration(1, defaults="all")


@pytest.mark.slow
async def test_a_migration_with_defaults_converts_every_value_that_the_actor_has_reported():
    """SEMANTICS 22.20"""
    for seed in range(150):
        assert await chains.find_mismatch(seed, is_explicit=True) is None


@pytest.mark.slow
def test_no_chain_that_release_0_6_gets_right_is_silently_wrong(tmp_path):
    trees = extract_release("0a04c6a9", tmp_path), CURRENT_TREE
    program = f"import runpy; runpy.run_path({chains.__file__!r}, run_name='__main__')"
    before, after = (json.loads(run_python(tree, "-c", program, 150)) for tree in trees)
    assert (chains.RIGHT, chains.SILENT) not in zip(before, after, strict=True)
    assert Counter(after)[chains.RIGHT] > Counter(before)[chains.RIGHT]


RELEASED_PROGRAM = f"""
import asyncio, json, sys
sys.path.append({str(CURRENT_TREE)!r})
from tests.actors.durable.purses import Coins, define_class, show
asyncio.run(show(sys.argv[1], Coins, 10))
print(json.dumps(asyncio.run(show(sys.argv[1], define_class(dict(limit=int, token=str), Coins, limit=50, token="a1")))))
"""


@pytest.mark.slow
@pytest.mark.parametrize("commit", ["f8f20230", "0a04c6a9"])
@HOOKS
async def test_the_defaults_that_an_earlier_release_has_stored_are_converted(commit, hook, tmp_path):
    """SEMANTICS 22.9"""
    release, path = extract_release(commit, tmp_path), tmp_path / "state.db"
    assert json.loads(run_python(release, "-c", RELEASED_PROGRAM, path)) == {"coins": 10, "limit": 50, "token": "a1"}
    cls = define_class({}, WithKey, **hook(lambda _, saved: rename(saved)))
    assert await show(path, cls) == {"coins": 10, "limit": 5000, "key": "a1"}


async def test_a_migrate_that_converts_only_defaults_keeps_the_data_of_other_classes():
    """SEMANTICS 22.14"""
    store, before = await read_with(WithToken)
    await show(store, define_class({"limit": int, "key": str}, migrate=lambda _, saved: rename(saved)), 0)
    await show(store, define_class({"key": str, "limit": int}, migrate=lambda _, saved: rename(saved)), 1)
    assert await show(store, WithKey) == {"coins": 10, "limit": 5001, "key": before["token"]}


async def test_a_migrate_that_gives_a_default_an_undeclared_name_is_logged_and_not_stored():
    """SEMANTICS 22.18"""
    store, _ = await read_with(WithToken)
    before = await store.scan("")
    with capture_logs() as entries:
        await show(store, define_class({"limit": int}, Coins, migrate=lambda _, saved: rename(saved)))
    assert [entry["dropped"] for entry in entries] == [["key"]]
    assert await store.scan("") == before
