"""The states that a method ``migrate`` of the last release has converted open after the steps of the changelog."""

import shutil

import msgspec
import pytest

from actors import StartFailed, migration
from tests.actors.durable.purses import Cents, CoinEvents, Coins, add_cents, convert_to_cents, define_class, show
from tests.e2e.releases import CURRENT_TREE, extract_release, run_python

pytestmark = pytest.mark.slow

PROGRAM = f"""
import asyncio, logging, sys
sys.path.append({str(CURRENT_TREE)!r})
logging.disable()
import actors, msgspec
from tests.actors.durable.purses import *

class AddedCents(msgspec.Struct):
    cents: int

def add(self, event: AddedCents):
    self.cents += event.cents

def convert_event(self, name, data):
    return [("AddedCents", dict(cents=100 * data["coins"])) if name == "Added" else (name, data)]

Inheriting = define_class(dict(), Unnumbered, Coins)
Both = define_class(dict(), Unnumbered, fee=actors.migration(1)(lambda _, saved: dict(cents=saved["cents"] - 1)))
Events = define_class(dict(), Unnumbered, apply=add, migrate_event=convert_event)
for name, visits in dict(
    unconverted=[(Coins, 10)],
    read=[(Coins, 10), (Unnumbered, 0)],
    changed=[(Coins, 9), (Unnumbered, 100)],
    inherited=[(Coins, 10), (Inheriting, 0)],
    both=[(Coins, 10), (Both, 0)],
    events=[(Coins, 4), (CoinEvents, 6), (Events, 0)],
    replayed=[(Coins, 4), (CoinEvents, 6), (define_class(dict(), Unnumbered, apply=add_cents), 0)],
).items():
    for cls, amount in visits:
        asyncio.run(show(f"{{sys.argv[1]}}/{{name}}.db", cls, amount))
"""


@pytest.fixture(scope="module")
def written(tmp_path_factory):
    release, folder = extract_release("1f2faf91", tmp_path_factory.mktemp("release")), tmp_path_factory.mktemp("stores")
    run_python(release, "-c", PROGRAM, folder)
    return folder


@pytest.fixture
def stores(written, tmp_path):
    return shutil.copytree(written, tmp_path / "stores")


@pytest.mark.parametrize("name", ["unconverted", "read", "changed", "inherited"])
@pytest.mark.parametrize("defaults", [True, False])
async def test_a_number_above_the_method_converts_every_state_once(stores, name, defaults):
    """SEMANTICS 22.21"""
    calls = []
    step = migration(1, defaults=defaults)(lambda self, saved: calls.append(1) or convert_to_cents(self, saved))
    for _ in range(2):
        assert await show(stores / f"{name}.db", define_class({}, Cents, migrate=step)) == {"cents": 1000}
    assert calls == [1]


async def test_converted_events_are_not_converted_again(stores):
    class AddedCents(msgspec.Struct):
        cents: int

    def apply(self, event: AddedCents):
        self.cents += event.cents

    @migration(1, events=True, defaults=True)
    def convert(self, name, data):
        return [("AddedCents", {"cents": 100 * data["coins"]}) if name == "Added" else (name, data)]

    step = migration(1, defaults=True)(lambda self, saved: convert_to_cents(self, saved))
    upgraded = define_class({}, Cents, apply=apply, migrate=step, migrate_event=convert)
    assert await show(stores / "events.db", upgraded) == {"cents": 1000}


async def test_a_class_with_both_kinds_loses_its_unnumbered_method_after_a_visit(stores):
    fee = migration(1, defaults=True)(lambda _, saved: {"cents": saved["cents"] - 1})
    assert await show(stores / "both.db", define_class({}, Cents, fee=fee)) == {"cents": 999}
    with pytest.raises(StartFailed, match="KeyError"):  # This key was not visited.
        await show(stores / "unconverted.db", define_class({}, Cents, fee=fee))


@pytest.mark.parametrize(
    ("name", "cls", "shown"),
    [
        ("read", Cents, {"cents": 1000}),
        ("read", Coins, {"coins": 10}),
        ("events", CoinEvents, {"coins": 10}),
        ("replayed", define_class({}, Cents, apply=add_cents), {"cents": 1000}),
    ],
)
async def test_a_class_without_migrations_gets_the_form_that_has_its_fields(stores, name, cls, shown):
    """SEMANTICS 22.21"""
    for _ in range(2):
        assert await show(stores / f"{name}.db", cls) == shown
    ((field, amount),) = shown.items()
    changed = await show(stores / f"{name}.db", cls, 1)
    assert changed[field] > amount
    assert await show(stores / f"{name}.db", cls) == changed


async def test_a_class_that_misreads_the_converted_field_does_not_get_the_original(stores):
    with pytest.raises(StartFailed, match="cents: Expected `str`"):
        await show(stores / "read.db", define_class({"cents": str}))
