"""A ``LargeDict`` stores what a ``dict`` stores, also with equal keys of other types and two versions of a class.

Most messages read one entry at most, so that other entries stay encoded through changes, snapshots and crashes.
"""

import random
from dataclasses import dataclass, field
from datetime import datetime
from decimal import Decimal
from zoneinfo import ZoneInfo

import pytest

from actors import Actor, Ask, Backoff, Down, Durable, LargeDict, System, unlimited
from actors.testing import MemoryStore

ZONES = [ZoneInfo("Europe/Paris"), ZoneInfo("Asia/Tokyo"), None]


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
    since: datetime | None = None


@dataclass
class NewTable:
    guests: dict[str, NewGuest] = field(default_factory=dict)
    note: str = ""
    since: datetime | None = None
    is_reserved: bool = False


class Step(Ask[str]):
    seed: int


def change(actor, rng, *, is_new):
    tables, number, name = actor.tables, rng.randrange(5), rng.choice("ab")
    key = rng.choice([int, float, Decimal])(number) if number in tables else number
    match rng.randrange(12):
        case 0:
            tables.pop(key, None)
        case 1 | 2 | 3 | 4 if key not in tables:
            tables[key] = NewTable(is_reserved=True) if is_new else OldTable()
        case 1:
            tables[key] = tables[key]
        case 2 if name in tables[key].guests:
            del tables[key].guests[name]
        case 2 | 3 | 4:
            tables[key].guests.setdefault(name, NewGuest(name, is_admin=True) if is_new else OldGuest(name))
        case 5 if key in tables:  # A long note leads to a snapshot.
            tables[key].note = name * rng.choice([1, 70_000])
        case 6 if key in tables:
            del tables[key]
        case 7 if key in tables:
            tables[key].since = datetime(2030, 7, 1, tzinfo=rng.choice(ZONES))
        case 8 if key in tables:  # This replaces an entry that may never have been read.
            tables[key] = NewTable(note=name) if is_new else OldTable(note=name)
        case 9 if key in tables:
            actor.kept = tables[key]
        case 10 if hasattr(actor, "kept"):
            actor.kept.note = name
        case 11 if rng.random() < 0.2:
            actor.tables = dict(reversed(tables.items()))


def show(tables, keys):
    return repr(
        [*tables, *(vars(tables[key]) | {"note": (len(tables[key].note), tables[key].note[:1])} for key in keys)]
    )


async def play(mapping, seed):
    store, rng, states = MemoryStore(), random.Random(seed), []
    for is_new in (True, True, False, True, False, False, True, True):

        class Restaurant(Actor):
            tables: Durable[mapping[int, NewTable if is_new else OldTable]]

            async def receive(self, message: Step, is_new=is_new):
                if not message.seed:
                    return show(self.tables, self.tables)
                rng = random.Random(message.seed)
                change(self, rng, is_new=is_new)
                if rng.random() < 0.1:
                    await self.context.commit()
                if rng.random() < 0.1:
                    raise RuntimeError("told to crash")
                return show(self.tables, list(self.tables)[-1:] if rng.random() < 0.2 else [])

        async with System(store=store, intensity=unlimited) as system:
            restaurant = await system.spawn(Restaurant, name="restaurant", backoff=Backoff(0.001, 0.001))
            for step in [*(rng.getrandbits(32) for _ in range(20)), 0]:
                try:
                    states.append(await restaurant.ask(Step(step), id=rng.choice([None, str(len(states))])))
                except Down as down:
                    states.append("crash" if "told to crash" in str(down) else pytest.fail(str(down)))
    return states


@pytest.mark.parametrize("seed", [*range(6), *(pytest.param(n, marks=pytest.mark.nightly) for n in range(6, 300))])
async def test_a_large_dict_matches_a_dict_across_crashes_restarts_and_deploys(seed):
    """SEMANTICS 22.28"""
    assert await play(LargeDict, seed) == await play(dict, seed)
