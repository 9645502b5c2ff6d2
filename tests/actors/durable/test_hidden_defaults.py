"""Which of the defaults that starts have added a migration gets."""

import json

import msgspec
import pytest

from actors import migration
from actors.testing import MemoryStore
from tests.actors.durable import chains
from tests.actors.durable.purses import Cents, CoinEvents, Coins, define_class, show
from tests.actors.durable.releases_model import create_id
from tests.e2e.releases import CURRENT_TREE, extract_release, run_python

WithToken = define_class(
    {"limit": int, "token": str}, Coins, limit=50, __init__=lambda self: setattr(self, "token", create_id())
)
WithKey = define_class(
    {"limit": int, "key": str}, Coins, limit=9000, __init__=lambda self: setattr(self, "key", create_id())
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


async def test_a_migration_converts_the_defaults_that_a_start_has_added():
    """SEMANTICS 22.20"""
    store, before = await read_with(WithToken)
    cls = define_class({}, WithKey, step=migration(1, defaults=True)(lambda _, saved: rename(saved)))
    for _ in range(2):
        assert await show(store, cls) == {"coins": 10, "limit": 5000, "key": before["token"]}


@pytest.mark.parametrize("earlier", [0, 1])
@pytest.mark.parametrize(("defaults", "cents"), [(False, 1000), (True, 0)])
async def test_a_field_that_was_deployed_empty_is_filled_while_it_is_hidden(earlier, defaults, cents):
    """SEMANTICS 22.20"""
    base = define_class({}, Coins, **({"first": migration(1, defaults=True)(lambda _, old: old)} if earlier else {}))
    store, _ = await read_with(base, define_class({}, base, Cents))
    fill = migration(earlier + 1, defaults=defaults)(lambda _, saved: {"cents": 100 * saved["coins"], **saved})
    assert (await show(store, define_class({}, base, Cents, fill=fill)))["cents"] == cents


@pytest.mark.parametrize("defaults", [True, False])
async def test_a_migration_is_called_once(defaults):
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


async def test_a_migration_of_events_converts_the_default_that_a_start_has_added():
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
    cls = define_version("bonus", 500, step=migration(1, events=True, defaults=True)(convert))
    assert [await show(store, cls) for _ in range(2)] == [{"coins": 23}] * 2


@pytest.mark.slow
async def test_generated_chains_of_classes_keep_every_value_that_the_actor_has_reported():
    """SEMANTICS 22.20"""
    for seed in range(150):
        assert await chains.find_mismatch(seed) is None


RELEASED_PROGRAM = f"""
import asyncio, json, sys
sys.path.append({str(CURRENT_TREE)!r})
from tests.actors.durable.purses import Coins, define_class, show
asyncio.run(show(sys.argv[1], Coins, 10))
print(json.dumps(asyncio.run(show(sys.argv[1], define_class(dict(limit=int, token=str), Coins, limit=50, token="a1")))))
"""


@pytest.mark.slow
@pytest.mark.parametrize("commit", ["f8f20230", "0a04c6a9"])
async def test_the_defaults_that_an_earlier_release_has_stored_are_converted(commit, tmp_path):
    """SEMANTICS 22.9"""
    release, path = extract_release(commit, tmp_path), tmp_path / "state.db"
    assert json.loads(run_python(release, "-c", RELEASED_PROGRAM, path)) == {"coins": 10, "limit": 50, "token": "a1"}
    cls = define_class({}, WithKey, step=migration(1, defaults=True)(lambda _, saved: rename(saved)))
    assert await show(path, cls) == {"coins": 10, "limit": 5000, "key": "a1"}
