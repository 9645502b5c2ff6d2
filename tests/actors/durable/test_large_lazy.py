"""The entries of a ``LargeDict`` stay encoded until they are used, and much work on them leaves the event loop free."""

import asyncio
import gc
import itertools
import threading
import weakref
from collections import Counter
from dataclasses import dataclass, field
from datetime import datetime
from decimal import Decimal
from enum import Enum
from typing import Annotated, Any, Literal, TypedDict
from uuid import UUID, uuid4

import msgspec
import pydantic
import pytest

from actors import Backoff, Down, LargeDict, StartFailed, StateUnreadable, System, migration, register_type
from actors.durable.large.signature import compute_signature
from actors.durable.large.state import MIN_EVENT_COUNT
from actors.testing import MemoryStore
from tests.actors.durable.ledgers import PARIS, CountingStore, Entry, act, define_class, fill, run
from tests.e2e.releases import CURRENT_TREE, extract_release, run_python

counts = Counter()
unreadable = set()


class Text:
    def __init__(self, text):
        self.text = text

    def __eq__(self, other):
        return self.text == other.text

    __hash__ = None


def encode_text(value):
    counts["encoded"] += 1
    return value.text


def decode_text(text):
    counts["decoded"] += 1
    if text in unreadable:
        raise KeyError(text)
    return Text(text)


register_type(Text, encode_text, decode_text)


@pytest.fixture(autouse=True)
def _reset():
    counts.clear()
    unreadable.clear()


def define_chat(**members):
    return define_class(LargeDict[int, Text], **members)


def write(keys, size=1):
    return lambda actor: actor.entries.update({key: Text(str(key).ljust(size)) for key in keys})


async def perform(store, cls, *actions):
    """Like ``run``, but reads no entry."""
    async with System(store=store) as system:
        ref = await system.spawn(cls, name="ledger", backoff=Backoff(0.001, 0.001))
        for action in actions:
            await act(ref, cls, action)


async def load(store):
    return (await store.load(["ledger"]))[0]


async def test_a_start_a_crash_and_a_snapshot_decode_nothing():
    """SEMANTICS 22.29"""
    store, cls, keys = MemoryStore(), define_chat(), []
    await perform(store, cls, write(range(300)), write([300]), lambda actor: actor.entries.pop(0))
    before = await load(store)
    counts.clear()
    async with System(store=store) as system:
        ref = await system.spawn(cls, name="ledger", backoff=Backoff(0.001, 0.001))
        with pytest.raises(Down):
            await act(ref, cls, lambda actor: 1 / 0)
        await act(ref, cls, lambda actor: actor.entries.__delitem__(1))
        for number in range(2000):
            await act(ref, cls, lambda actor, number=number: setattr(actor, "count", number))
        await act(ref, cls, lambda actor: keys.extend([*actor.entries, len(actor.entries), 7 in actor.entries]))
    assert (await load(store)).state != before.state
    await perform(store, cls, lambda actor: keys.append(len(actor.entries)), lambda actor: actor.entries.clear())
    assert keys == [*range(2, 301), 299, True, 299]
    assert not counts


@pytest.mark.parametrize("view", ["values", "items"])
async def test_reading_the_newest_entries_decodes_only_these_and_only_once(view):
    """SEMANTICS 22.29"""
    store, cls = CountingStore(), define_chat()
    await perform(store, cls, write(range(300)))
    counts.clear()
    store.written = 0
    await perform(store, cls, *[lambda actor: list(itertools.islice(reversed(getattr(actor.entries, view)()), 20))] * 2)
    assert (counts["decoded"], store.written) == (20, 0)


@pytest.mark.parametrize("holder", ["variable", "attribute"])
async def test_a_dict_or_value_that_the_actor_has_dropped_is_no_longer_encoded(holder):
    def keep(actor):
        actor.entries = entries = {key: Text("a") for key in range(5)}
        actor.kept = (entries, entries[1]) if holder == "attribute" else None

    drop, clear = lambda actor: delattr(actor, "kept"), lambda actor: counts.clear()
    await perform(MemoryStore(), define_chat(), keep, drop, clear, id)
    assert not counts


@pytest.mark.parametrize("end", ["crash", "kill", "stop"])
async def test_a_long_history_is_freed_without_the_garbage_collector(end):
    store, cls, values = MemoryStore(), define_chat(), []
    await perform(store, cls, write(range(300), 1000))
    gc.disable()
    try:
        async with System(store=store) as system:
            ref = await system.spawn(cls, name="ledger", backoff=Backoff(0.001, 0.001))
            await act(ref, cls, lambda actor: values.append(weakref.ref(actor.entries[0])))
            if end == "crash":
                with pytest.raises(Down):
                    await act(ref, cls, lambda actor: 1 / 0)
            elif end == "kill":
                system.kill(ref)
        assert values[0]() is None
    finally:
        gc.enable()


@pytest.mark.parametrize(("has_start", "encodings"), [(False, 1), (True, 2)])
async def test_a_start_encodes_a_plain_field_only_to_notice_changes(has_start, encodings):
    async def start(self):
        pass

    store, cls = MemoryStore(), define_class(dict[int, Text], **({"start": start} if has_start else {}))
    await perform(store, cls, write([1]))
    counts.clear()
    async with System(store=store) as system:
        await system.spawn(cls, name="ledger")
        assert counts == {"decoded": 1, "encoded": encodings}


@dataclass(frozen=True)
class Seat:
    row: int


@pytest.mark.parametrize(
    ("cls", "keys"),
    [
        (str, ["b", "", "a" * 40]),
        (bytes, [b"b", b"a"]),
        (float, [2.5, 1.0]),
        (UUID, [UUID(int=2), UUID(int=1)]),
        (Decimal, [Decimal("1.50"), Decimal(1)]),
        (tuple[int, str], [(2, "a"), (1, "b")]),
        (Seat, [Seat(2), Seat(1)]),
        (datetime, [PARIS, PARIS.replace(year=2031), datetime(2030, 1, 1)]),
        (Any, [1, "1", None, 2.5]),
    ],
)
async def test_keys_of_any_type_keep_their_order_and_exact_values(cls, keys):
    store, ledger = MemoryStore(), define_class(LargeDict[cls, datetime])
    value = PARIS.replace(tzinfo=None) if cls is Seat else PARIS  # A zone cannot be stored below a record as key.
    await run(store, lambda actor: actor.entries.update(dict.fromkeys(keys, value)), cls=ledger)
    await run(store, lambda actor: actor.entries.update({keys[0]: actor.entries.pop(keys[0])}), cls=ledger)
    assert repr(await run(store, cls=ledger)) == repr(dict.fromkeys([*keys[1:], keys[0]], value))


async def test_a_key_that_a_new_class_encodes_differently_stays_one_key():
    store, newer = MemoryStore(), define_class(LargeDict[UUID, Entry])
    old = {str(UUID(int=number)).upper(): Entry(number) for number in (10, 11, 12)}
    await run(store, lambda actor: actor.entries.update(old), cls=define_class(LargeDict[str, Entry]))
    await run(store, lambda actor: actor.entries.pop(UUID(int=12)), cls=newer)
    await run(store, lambda actor: actor.entries[UUID(int=10)].notes.append(1), cls=newer)
    assert list((await run(store, cls=newer)).items()) == [(UUID(int=10), Entry(10, [1])), (UUID(int=11), Entry(11))]


async def test_two_keys_that_have_become_equal_without_a_change_of_the_types_stay_one_key(monkeypatch):
    class Name:
        normalize = staticmethod(str)

        def __init__(self, text):
            self.text = self.normalize(text)

        def __eq__(self, other):
            return isinstance(other, Name) and self.text == other.text

        def __hash__(self):
            return hash(self.text)

    register_type(Name, lambda name: name.text, Name)
    store, cls = MemoryStore(), define_class(LargeDict[Name, int])
    await run(store, lambda actor: actor.entries.update({Name("ann"): 1, Name("ANN"): 2, Name("bob"): 3}), cls=cls)
    monkeypatch.setattr(Name, "normalize", staticmethod(str.lower))
    assert await run(store, cls=cls) == {Name("ann"): 2, Name("bob"): 3}


async def test_unread_entries_move_to_other_fields():
    class Two(define_class()):
        __annotations__ = {"archive": define_class().__annotations__["entries"]}
        __annotations__["plain"] = define_class(dict[int, Entry]).__annotations__["entries"]

    def swap(actor):
        actor.entries, actor.archive = actor.archive, actor.entries

    store, shown = MemoryStore(), []
    await perform(store, Two, fill(2))
    await perform(store, Two, swap)
    await perform(store, Two, lambda actor: setattr(actor, "plain", dict(actor.archive)))
    await perform(store, Two, lambda actor: shown.extend([dict(actor.entries), dict(actor.archive), actor.plain]))
    assert shown == [{}, *[{0: Entry(0), 1: Entry(1)}] * 2]


# Entries that the class cannot read


@pytest.mark.parametrize(
    "read",
    [
        lambda entries: entries[1],
        lambda entries: entries.get(1),
        lambda entries: entries.pop(1, None),
        lambda entries: entries.popitem(),
        lambda entries: entries.setdefault(1, Text("new")),
        lambda entries: list(entries.values()),
    ],
)
async def test_an_entry_that_cannot_be_decoded_raises_and_stays_stored(read):
    """SEMANTICS 22.29"""

    def try_to_read(actor):
        with pytest.raises(StateUnreadable, match=r"ledger does not fit its class: entries: .*in the entry 1"):
            read(actor.entries)

    store, cls = MemoryStore(), define_chat()
    await perform(store, cls, write([0, 1]))
    unreadable.add("1")
    await perform(store, cls, try_to_read, write(range(2, 200)))
    unreadable.clear()
    assert await run(store, cls=cls) == {key: Text(str(key)) for key in range(200)}


async def test_an_entry_that_cannot_be_decoded_can_be_deleted_or_replaced():
    store, cls = MemoryStore(), define_chat()
    await perform(store, cls, write([0, 1]))
    unreadable.update("01")
    await perform(store, cls, lambda actor: actor.entries.__delitem__(0), lambda a: a.entries.update({1: Text("new")}))
    assert await run(store, cls=cls) == {1: Text("new")}


async def test_a_class_that_an_entry_does_not_fit_does_not_start():
    """SEMANTICS 22.6"""
    store = MemoryStore()
    await run(store, fill(3))
    before = await load(store)
    stricter = msgspec.defstruct("Entry", [("amount", Annotated[int, msgspec.Meta(gt=0)]), ("notes", list[int])])
    with pytest.raises(StartFailed, match="does not fit its class"):
        await perform(store, define_class(LargeDict[int, stricter]))
    assert await load(store) == before


# Changed classes


async def test_an_entry_that_was_never_read_keeps_the_default_of_the_first_class_that_had_the_field():
    """SEMANTICS 22.17"""

    def define(default):
        @dataclass
        class Newer:
            amount: int
            limit: int = default
            token: UUID = field(default_factory=uuid4)

        return define_class(LargeDict[int, Newer])

    store = MemoryStore()
    await run(store, fill(3))
    await perform(store, define(5), id)
    first, second = [[vars(entry) for entry in (await run(store, cls=define(6))).values()] for _ in range(2)]
    assert first == second
    assert [entry["limit"] for entry in first] == [5, 5, 5]


@pytest.mark.parametrize(("changes", "hidden"), [("nothing", True), ("older class", True), ("newer class", False)])
async def test_the_defaults_of_entries_are_hidden_from_a_migration_until_their_class_stores_a_change(changes, hidden):
    """SEMANTICS 22.20"""
    store, received = MemoryStore(), []
    newer = msgspec.defstruct("Entry", [("limit", int, 5)], bases=(Entry,))
    await run(store, fill(1))
    await perform(store, define_class(LargeDict[int, newer]), id)
    for _ in range(2):
        cls = define_class(LargeDict[int, Entry if changes == "older class" else newer])
        await perform(store, cls, lambda actor: setattr(actor, "count", actor.count + (changes != "nothing")))
    step = migration(1, defaults=False)(lambda _, saved: received.append(saved["entries"][0]) or saved)
    assert await run(store, cls=define_class(LargeDict[int, newer], step=step)) == {0: newer(0)}
    assert ("limit" not in received[0]) == hidden


async def test_a_long_history_is_checked_only_once_even_if_it_is_only_read():
    store, cls = MemoryStore(), define_chat()
    await perform(store, define_class(dict[int, Text]), write(range(300), 1000))
    await perform(store, cls, id)
    counts.clear()
    await perform(store, cls, id)
    assert not counts


def build_model(name="Model", **fields):
    return pydantic.create_model(name, **fields)


def test_each_type_that_may_read_an_entry_differently_has_its_own_signature():
    class Private(pydantic.BaseModel):
        a: int
        _b: int = 0

    struct = msgspec.defstruct
    types = [
        *(int, float, int | None, list[int], list[str], Literal[1], Literal[2], Annotated[int, msgspec.Meta(gt=1)]),
        *(Enum("Color", {"red": 1}), Enum("Color", {"red": 2})),
        *(struct("S", [("a", int)], **options) for options in ({}, {"tag": True}, {"rename": "upper"})),
        *(struct("S", [("a", struct("Inner", fields))]) for fields in ([], [("b", int, 0)])),
        *(TypedDict("T", {"a": int}), TypedDict("T", {"a": int}, total=False)),
        *(build_model(a=int), build_model(a=str), build_model(a=int, b=(int, 0)), build_model("Private", a=int)),
        *(build_model(a=(int, pydantic.Field(gt=0))), build_model(a=(int, pydantic.Field(alias="b"))), Private),
    ]
    assert len({compute_signature({"entries": dict[int, type_]}) for type_ in types}) == len(types)


@pytest.mark.slow
def test_a_signature_is_the_same_in_each_process():
    program = """
import pydantic, typing
from actors.durable.large.signature import compute_signature
class Model(pydantic.BaseModel):
    a: typing.Annotated[int, pydantic.AfterValidator(lambda a: a)] | typing.Literal["x", "y"] | Model | None
print(compute_signature({"entries": dict[int, Model]}))
"""
    assert run_python(CURRENT_TREE, "-c", program) == run_python(CURRENT_TREE, "-c", program)


# The event loop


async def test_other_tasks_run_while_a_save_examines_many_entries_and_may_change_them():
    store, cls, seen = MemoryStore(), define_chat(), []

    async def interfere(actor):
        while not counts["encoded"]:  # noqa: ASYNC110
            await asyncio.sleep(0)
        seen.append(counts["encoded"])
        actor.entries[0].text = "changed"
        actor.entries[500] = actor.entries.pop(500)
        del actor.entries[1], actor.entries[600]

    async with System(store=store) as system, asyncio.TaskGroup() as tasks:
        ref = await system.spawn(cls, name="ledger")
        tasks.create_task(interfere(system.cell_of(ref).actor))
        await act(ref, cls, write(range(1000)))
    assert seen[0] <= 200
    entries = await run(store, cls=cls)
    assert list(entries) == [*(key for key in range(1000) if key not in (1, 500, 600)), 500]
    assert entries[0] == Text("changed")


async def test_many_small_changes_of_a_long_history_are_replaced_by_a_snapshot():
    store, cls = MemoryStore(), define_chat()
    changes = [lambda actor: setattr(actor, "count", actor.count + 1)] * (MIN_EVENT_COUNT + 10)
    await perform(store, cls, write(range(10), 100_000), *changes)
    assert len((await load(store)).events) < 20


@pytest.mark.real_loop
async def test_the_event_loop_runs_during_the_migration_of_a_long_history():
    """SEMANTICS 22.30"""
    store, loop = MemoryStore(), asyncio.get_running_loop()

    def wait_for_loop(_, fields):
        turn = threading.Event()
        loop.call_soon_threadsafe(turn.set)
        assert turn.wait(60)
        return fields | {"count": 1}

    await perform(store, define_chat(), write(range(300), 1000))
    assert len(await run(store, cls=define_chat(step=migration(1, defaults=True)(wait_for_loop)))) == 300


@pytest.mark.slow
@pytest.mark.real_loop
async def test_a_snapshot_of_several_megabytes_is_stored_whole(real_store):
    size = 1000 if hasattr(real_store, "endpoints") else 20_000  # etcd takes 1 MB.
    cls, expected = define_chat(), {key: Text(str(key).ljust(size)) for key in range(1, 301)}
    async with System("node", store=real_store) as system:
        ref = await system.spawn(cls, name="ledger")
        for action in (write(range(300), size), write([300], size), lambda actor: actor.entries.pop(0)):
            await act(ref, cls, action, id=str(uuid4()))
    counts.clear()
    async with System("node", store=real_store) as system:
        actor = system.cell_of(await system.spawn(cls, name="ledger")).actor
        assert not counts
        assert dict(actor.entries) == expected


# The last release

PROGRAM = """
import asyncio, dataclasses, datetime, sys, zoneinfo
from actors import Actor, Ask, Durable, LargeDict, System

@dataclasses.dataclass
class Visit:
    at: datetime.datetime
    count: int = 0

class Step(Ask[str]):
    key: int

class Log(Actor):
    visits: Durable[LargeDict[int, Visit]]

    async def receive(self, message: Step):
        at = datetime.datetime(2030, 7, 1, tzinfo=zoneinfo.ZoneInfo("Europe/Paris"))
        self.visits.pop(message.key - 3, None)
        self.visits[message.key] = Visit(at)
        self.visits[next(iter(self.visits))].count += 1
        return repr([(key, visit.count, str(visit.at.tzinfo)) for key, visit in self.visits.items()])

async def main(path, first):
    async with System(store=path) as system:
        log = await system.spawn(Log, name="log")
        for key in (first, first + 1):
            print(await log.ask(Step(key), None))

asyncio.run(main(sys.argv[1], int(sys.argv[2])))
"""


@pytest.mark.slow
def test_this_release_and_0_8_0_take_turns_on_one_store(tmp_path):
    old = extract_release("629cf431", tmp_path)

    def play(name, trees):
        return [run_python(tree, "-c", PROGRAM, tmp_path / name, 2 * turn) for turn, tree in enumerate(trees)]

    expected = [(key, count, "Europe/Paris") for key, count in ((3, 1), (4, 0), (5, 0))]
    assert play("old first.db", [old, CURRENT_TREE, old])[-1].splitlines()[-1] == repr(expected)
    assert play("new first.db", [CURRENT_TREE, old, CURRENT_TREE])[-1].splitlines()[-1] == repr(expected)
