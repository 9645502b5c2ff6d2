"""A ``LargeDict`` keeps every guarantee of a durable ``dict``, and a message pays only for the entries that it uses."""

import copy
import operator
import random
import weakref
from collections import Counter, defaultdict
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from decimal import Decimal
from unittest import mock

import msgspec
import pydantic
import pytest

from actors import (
    Backoff,
    Down,
    Durable,
    LargeDict,
    StartFailed,
    System,
    Unpackable,
    migration,
    register_type,
    unlimited,
)
from actors.durable.large.field import EntryCodec
from actors.testing import MemoryStore
from tests.actors.durable.ledgers import PARIS, CountingStore, Entry, Ring, act, define_class, fill, run
from tests.e2e.releases import CURRENT_TREE, extract_release, run_python


def peek(entries):
    """The contents, without a lookup, which would help the mapping."""
    if not isinstance(entries, LargeDict):
        return entries
    return {key: item if type(item) is Entry else entries._decode(key, item) for key, item in entries._data.items()}


async def compare_with_dict(store, seed, steps):
    """Random changes, repeats, crashes and restarts, as a ``LargeDict`` or a ``dict``."""
    chance, model, count = random.Random(seed), {}, 0

    def change(entries, kind, key):
        if kind == "set":
            entries[key] = Entry(key, list(range(key * 9)))
        elif kind == "append" and key in entries:
            entries[key].notes.append(key)
        elif kind == "remove":
            entries.pop(key, None)
        elif kind == "pop" and entries:
            entries.popitem()
        elif kind == "all":
            for entry in entries.values():
                entry.amount += 1

    for _ in range(4):
        cls = define_class(chance.choice([LargeDict[int, Entry]] * 3 + [dict[int, Entry]]))
        async with System(store=store, intensity=unlimited) as system:
            ledger = await system.spawn(cls, name=f"ledger{seed}", backoff=Backoff(0.001, 0.001))
            for _ in range(steps):
                kinds = chance.choices(
                    ["set", "append", "remove", "pop", "all"], [6, 4, 3, 1, 1], k=chance.randrange(4)
                )
                changes, crashes = [(kind, chance.randrange(90)) for kind in kinds], chance.random() < 0.1
                counts, reminds, shown = chance.random() < 0.3, chance.random() < 0.1, []

                def action(actor, options=(changes, crashes, counts, reminds, shown)):
                    changes, crashes, counts, reminds, shown = options
                    entries = peek(actor.entries)
                    shown.append((copy.deepcopy(list(entries.items())), actor.count))
                    for kind, key in changes:
                        change(actor.entries, kind, key)
                    actor.count += counts
                    if reminds:
                        actor.context.remind("ring", 1e6, Ring())
                    if crashes:
                        raise RuntimeError("told to crash")

                with suppress(Down):
                    await act(ledger, cls, action, id=chance.choice([None, f"{chance.random()}"]))
                assert shown == [(list(model.items()), count)], f"seed {seed}"
                for kind, key in () if crashes else changes:
                    change(model, kind, key)
                count += counts and not crashes


@pytest.mark.parametrize("seed", range(3))
async def test_random_changes_and_crashes_match_a_dict(seed):
    """SEMANTICS 22.28"""
    await compare_with_dict(MemoryStore(), seed, 40)


@pytest.mark.slow
@pytest.mark.real_loop
async def test_random_changes_and_crashes_match_a_dict_on_the_real_stores(real_store):
    await compare_with_dict(real_store, 0, 25)


async def test_a_message_encodes_and_writes_only_what_it_uses(monkeypatch):
    """SEMANTICS 22.28"""
    store, cls, sizes = CountingStore(), define_class(), []
    await run(store, fill(1000))
    async with System(store=store) as system:
        ledger = await system.spawn(cls, name="ledger")
        encode, store.written = system.codec.encode_raw, 0
        await act(ledger, cls, lambda actor: actor.entries[3])
        assert store.written == 0
        monkeypatch.setattr(system.codec, "encode_raw", lambda value: sizes.append(len(encode(value))) or encode(value))
        await act(ledger, cls, lambda actor: actor.entries[4].notes.append(1))
        await act(ledger, cls, lambda actor: setattr(actor, "count", 1))
        await act(ledger, cls, lambda actor: actor.entries.pop(5))
    assert store.written < 200
    assert max(sizes) < 100
    assert (await run(store))[4] == Entry(4, [1])


@dataclass(frozen=True)
class Frozen:
    notes: list[int] = field(default_factory=list)


class Model(pydantic.BaseModel):
    notes: list[int] = []
    secret: str = pydantic.Field("", exclude=True)
    at: datetime | None = None


@pytest.mark.parametrize("cls", [Entry, Frozen, Model])
@pytest.mark.parametrize("keeps_list", [False, True])
@pytest.mark.parametrize("is_loaded", [False, True])
async def test_a_value_that_the_actor_has_kept_is_saved_when_it_changes(cls, keeps_list, is_loaded):
    """SEMANTICS 22.28"""

    def keep(actor):
        entry = actor.entries.setdefault(1, cls())
        actor.kept = entry.notes if keeps_list else entry

    def append(actor):
        (actor.kept if keeps_list else actor.kept.notes).append(7)

    store, ledger = MemoryStore(), define_class(LargeDict[int, cls])
    await run(store, lambda actor: actor.entries.update({int(is_loaded): cls()}), cls=ledger)
    async with System(store=store) as system:
        ref = await system.spawn(ledger, name="ledger")
        for action in (keep, id, append, id, append):
            await act(ref, ledger, action)
    assert (await run(store, cls=ledger))[1].notes == [7, 7]


@dataclass
class Record:
    notes: list[int] = field(default_factory=list)


@pytest.mark.parametrize("cls", [Record, Frozen, Model])
async def test_a_change_through_the_kept_attribute_dict_of_a_value_is_saved(cls):
    def keep(actor):
        actor.kept = vars(actor.entries.setdefault(1, cls()))

    store, ledger = MemoryStore(), define_class(LargeDict[int, cls])
    await run(store, keep, lambda actor: actor.kept.update(notes=[7]), cls=ledger)
    assert (await run(store, cls=ledger))[1].notes == [7]


@pytest.mark.parametrize("cls", [Entry, Record, Frozen, Model])
async def test_a_value_that_nobody_has_kept_is_no_longer_examined(cls):
    def read_all(actor):
        list(actor.entries.values())

    async with System(store=MemoryStore()) as system:
        ref = await system.spawn(ledger := define_class(LargeDict[int, cls]), name="ledger")
        for action in (lambda actor: actor.entries.update({key: cls() for key in range(5)}), read_all):
            await act(ref, ledger, action)
        with mock.patch.object(EntryCodec, "update") as update:
            await act(ref, ledger, id)
    update.assert_not_called()


class Player:
    def __init__(self, id, score=0):
        self.id, self.score = id, score

    def __eq__(self, other):
        return self.id == other.id

    def __hash__(self):
        return self.id


register_type(Player, encode=vars, decode=lambda data: Player(**data))


@pytest.mark.parametrize("hold", [lambda player: lambda: player, weakref.ref], ids=["strong", "weak"])
async def test_a_kept_object_that_hashes_its_id_is_saved_when_it_changes(hold):
    def keep(actor):
        actor.find = hold(actor.entries.setdefault(1, Player(1)))

    store, cls = MemoryStore(), define_class(LargeDict[int, Player])
    await run(store, keep, lambda actor: setattr(actor.find(), "score", 5), cls=cls)
    assert (await run(store, cls=cls))[1].score == 5


async def test_the_changes_of_a_failed_commit_are_saved_once_the_handler_has_removed_the_cause():
    async def change(actor):
        actor.entries[0].amount = actor.count = 5
        actor.entries[1] = Entry("no number")
        with pytest.raises(Unpackable):
            await actor.context.commit()
        del actor.entries[1]

    store, counts = MemoryStore(), []
    await run(store, fill(1), change)
    assert await run(store, lambda actor: counts.append(actor.count)) == {0: Entry(5)}
    assert counts == [5]


@pytest.mark.parametrize("entries", [defaultdict(int), Counter()])
async def test_a_subclass_of_dict_is_refused(entries):
    with pytest.raises(Down, match="expected a plain dict"):
        await run(MemoryStore(), lambda actor: setattr(actor, "entries", entries))


@pytest.mark.parametrize("migrates", [False, True])
async def test_a_new_class_whose_start_completes_the_state_keeps_its_entries(migrates):
    class New(define_class()):
        token: Durable[str]
        added: Durable[LargeDict[int, int]]

        def __init__(self):
            self.token = None

        async def start(self):
            self.token = self.token or "generated"

        if migrates:

            @migration(1, defaults=True)
            def negate(self, saved):
                return saved | {"entries": {-key: entry for key, entry in saved["entries"].items()}}

    store, added = MemoryStore(), {}
    await run(store, fill(3))
    entries = await run(store, lambda actor: actor.added.update({1: 1}), cls=New)
    assert await run(store, lambda actor: added.update(actor.added), cls=New) == entries
    assert added == {1: 1}


@pytest.mark.parametrize(
    "change",
    [
        lambda actor: actor.entries.copy()[1].notes.append(1),
        lambda actor: (actor.entries | {7: Entry()})[1].notes.append(1),
        lambda actor: ({7: Entry()} | actor.entries)[1].notes.append(1),
        lambda actor: setattr(actor, "entries", actor.entries | {1: Entry(), 7: Entry()}),
        lambda actor: setattr(actor, "entries", operator.ior(actor.entries, [(1, Entry()), (7, Entry())])),
        lambda actor: next(reversed(actor.entries.values())).notes.append(1),
        lambda actor: next(reversed(actor.entries.items()))[1].notes.append(1),
        lambda actor: actor.entries.pop(next(reversed(actor.entries.keys()))),
    ],
)
async def test_copies_unions_and_reversed_views_change_what_they_change_in_a_dict(change):
    store = MemoryStore()
    await run(store, fill(3))
    await run(store, change)
    expected = await run(MemoryStore(), fill(3), change, cls=define_class(dict[int, Entry]))
    assert list((await run(store)).items()) == list(expected.items())
    assert expected != {key: Entry(key) for key in range(3)}


async def test_a_change_after_a_commit_in_the_same_handler_is_saved():
    async def change_twice(actor):
        notes = actor.entries[1].notes
        notes.append(1)
        await actor.context.commit()
        notes.append(2)

    store = MemoryStore()
    async with System(store=store) as system:
        ref = await system.spawn(cls := define_class(), name="ledger")
        for action in (fill(3), change_twice):
            await act(ref, cls, action)
    assert (await run(store))[1].notes == [1, 2]


async def test_a_dict_that_is_assigned_stays_the_field_while_the_actor_has_it():
    def assign(actor):
        actor.entries = actor.kept = {1: Entry()}

    store = MemoryStore()
    async with System(store=store) as system:
        ref = await system.spawn(cls := define_class(), name="ledger")
        for action in (fill(3), assign, lambda actor: actor.kept.update({2: Entry(2)})):
            await act(ref, cls, action)
    assert await run(store) == {1: Entry(), 2: Entry(2)}


async def test_models_keep_their_exact_values():
    store, cls = MemoryStore(), define_class(LargeDict[str, Model])
    actions = [lambda actor, key=key: actor.entries.update({key: Model(secret=key, at=PARIS)}) for key in "abc"]
    await run(store, *actions, lambda actor: actor.entries.pop("a"), cls=cls)
    await run(store, lambda actor: setattr(actor.entries["c"], "secret", "new"), cls=cls)
    shown = await run(store, cls=cls)
    assert [(entry.secret, str(entry.at.tzinfo)) for entry in shown.values()] == [
        ("b", "Europe/Paris"),
        ("new", "Europe/Paris"),
    ]


async def test_equal_keys_with_different_encodings_are_one_key():
    store, cls = MemoryStore(), define_class(LargeDict[Decimal, int])
    await run(store, lambda actor: actor.entries.update({Decimal("1.5"): 1, Decimal(2): 2}), cls=cls)
    await run(
        store,
        lambda actor: actor.entries.update({Decimal("2.0"): 3}),
        lambda actor: actor.entries.pop(Decimal("1.50")),
        cls=cls,
    )
    assert repr(await run(store, cls=cls)) == "{Decimal('2'): 3}"


async def test_a_value_that_would_not_be_read_back_is_refused():
    store = MemoryStore()
    await run(store, fill(2))
    with pytest.raises(Down, match=r"Ledger\.entries cannot be packed"):
        await run(store, lambda actor: setattr(actor.entries[1], "amount", "many"))
    assert await run(store) == {0: Entry(0), 1: Entry(1)}


async def test_an_entry_keeps_the_fields_that_its_class_does_not_know():
    """SEMANTICS 22.14"""
    store, older = MemoryStore(), define_class(LargeDict[int, msgspec.defstruct("Entry", [("amount", int)])])
    await run(store, fill(2), lambda actor: actor.entries[1].notes.append(7))
    await run(store, lambda actor: setattr(actor.entries[1], "amount", 5), cls=older)
    assert (await run(store))[1] == Entry(5, [7])


async def test_a_migration_gets_a_plain_dict_with_every_change():
    store, received = MemoryStore(), []
    await run(store, fill(2), lambda actor: actor.entries.pop(0), lambda actor: actor.entries[1].notes.append(7))
    step = migration(1, defaults=True)(lambda _, saved: received.append(saved["entries"]) or saved)
    assert await run(store, cls=define_class(step=step)) == {1: Entry(1, [7])}
    assert received == [{1: {"amount": 1, "notes": [7]}}]


async def test_recorded_events_take_effect_once():
    def apply(self, event: Entry):
        self.entries.setdefault(0, Entry()).amount += event.amount

    store = MemoryStore()
    for annotation in (dict, LargeDict, LargeDict, dict, LargeDict):
        cls = define_class(annotation[int, Entry], apply=apply)
        shown = await run(store, *[lambda actor: actor.context.record(Entry(1))] * 2, cls=cls)
    assert shown == {0: Entry(10)}


async def test_reading_a_new_actor_stores_nothing():
    await run(store := MemoryStore())
    assert not await store.scan("")


async def test_the_appended_changes_never_outgrow_a_snapshot():
    store = MemoryStore()
    await run(store, *[lambda actor: actor.entries.update({0: Entry(notes=[2**60] * 999)})] * 50)
    assert sum(map(len, (await store.load(["ledger"]))[0].events)) < 80_000


async def test_a_large_dict_inside_another_type_is_refused():
    with pytest.raises(StartFailed, match="cannot be packed"):
        await run(MemoryStore(), cls=define_class(list[LargeDict[int, int]], entries=[LargeDict()]))


RELEASED_PROGRAM = f"""
import asyncio, logging, sys
sys.path.append({str(CURRENT_TREE)!r})
logging.disable()
from actors import StartFailed
from tests.actors.durable.purses import define_class, show
cls = define_class(dict(entries=dict[int, dict], count=int), entries={{1: dict(amount=1)}})
try:
    print(asyncio.run(show(sys.argv[1], cls, 1))["count"])
except StartFailed:
    print("refused")
"""


@pytest.mark.slow
async def test_a_dict_of_the_last_release_becomes_a_large_dict_whose_changes_that_release_refuses(tmp_path):
    """SEMANTICS 22.9"""
    release, path = extract_release("1f2faf91", tmp_path), tmp_path / "state.db"
    assert run_python(release, "-c", RELEASED_PROGRAM, path) == "1\n"
    cls = define_class()
    for action in (fill(3), lambda actor: actor.entries.pop(2)):
        async with System(store=path) as system:
            ledger = await system.spawn(cls, name="ann")
            await act(ledger, cls, id)
            await act(ledger, cls, action)
            assert system.cell_of(ledger).actor.entries[1] == Entry(1)
    assert run_python(release, "-c", RELEASED_PROGRAM, path) == "refused\n"
