"""A ``LargeDict`` stores what a ``dict`` stores, also with equal keys of other types and two versions of a class."""

import random
from dataclasses import dataclass, field
from decimal import Decimal

import pytest

from actors import Actor, Ask, Durable, LargeDict, System
from actors.testing import MemoryStore


@dataclass
class OldGuest:
    name: str


@dataclass
class NewGuest:
    name: str
    is_admin: bool = False


@dataclass
class OldTable:
    guests: dict[str, OldGuest] = field(default_factory=dict)
    note: str = ""


@dataclass
class NewTable:
    guests: dict[str, NewGuest] = field(default_factory=dict)
    note: str = ""
    is_reserved: bool = False


class Step(Ask[str]):
    seed: int


def change(tables, rng, *, is_new):
    number, name = rng.randrange(3), rng.choice("ab")
    key = rng.choice([int, float, Decimal])(number) if number in tables else number
    match rng.randrange(6):
        case 0:
            tables.pop(key, None)
        case 1 | 2 if key not in tables:
            tables[key] = NewTable(is_reserved=True) if is_new else OldTable()
        case 1:
            tables[key] = tables[key]
        case 2 if name in tables[key].guests:
            del tables[key].guests[name]
        case 2 | 3 | 4 if key in tables:
            tables[key].guests.setdefault(name, NewGuest(name, is_admin=True) if is_new else OldGuest(name))
        case 5 if key in tables:  # A long note leads to a snapshot.
            tables[key].note = name * rng.choice([1, 70_000])


async def play(mapping, seed):
    store, rng, states = MemoryStore(), random.Random(seed), []
    for is_new in (True, False, True, False, False, True):

        class Restaurant(Actor):
            tables: Durable[mapping[int, NewTable if is_new else OldTable]]

            async def receive(self, message: Step, is_new=is_new):
                change(self.tables, random.Random(message.seed), is_new=is_new)
                return repr([(key, vars(table) | {"note": len(table.note)}) for key, table in self.tables.items()])

        async with System(store=store) as system:
            restaurant = await system.spawn(Restaurant, name="restaurant")
            states += [await restaurant.ask(Step(rng.getrandbits(32))) for _ in range(25)]
    return states


@pytest.mark.parametrize("seed", [*range(6), *(pytest.param(n, marks=pytest.mark.nightly) for n in range(6, 300))])
async def test_deleted_data_stays_deleted_across_restarts_and_deploys(seed):
    assert await play(LargeDict, seed) == await play(dict, seed)
