"""Unions of models and dataclasses. Most classes here have the same fields, so only their names tell them apart."""

import sqlite3
from contextlib import closing
from dataclasses import dataclass, field
from datetime import datetime
from decimal import Decimal
from typing import Annotated, Any, Generic, Literal, NamedTuple, TypedDict, TypeVar
from zoneinfo import ZoneInfo

import msgspec
import pydantic
import pytest

from actors import Actor, Ask, Durable, Jobs, StartFailed, System, Tell, migration, submit
from actors.message import MessageMeta
from actors.testing import MemoryStore
from tests.actors.encoding.released_history import DUMP, VALUES, History, Noted, Said, assign

T = TypeVar("T")
NOON = datetime(2025, 5, 1, 12, tzinfo=ZoneInfo("Europe/Oslo"))


class Text(pydantic.BaseModel, extra="forbid"):
    text: str


class ToolCall(pydantic.BaseModel, extra="allow"):
    text: str
    kind: Literal["call"] = "call"


class TimedText(Text):
    at: datetime


class Words(pydantic.RootModel[list[str]]):
    pass


@dataclass(frozen=True)
class User:
    text: str


@dataclass(frozen=True, slots=True)
class Assistant:
    text: str


@dataclass
class Priced:
    price: Decimal
    at: datetime
    data: bytes = b"\xff"


@dataclass
class Turn:
    parts: "list[User | Assistant | Thread]"  # noqa: UP037
    count: int = field(default=0, init=False)

    def __post_init__(self):
        self.count = len(self.parts)


@dataclass
class Thread:
    turns: list[Turn]


@dataclass
class Box(Generic[T]):
    items: list[T]


class Renamed(msgspec.Struct, rename="camel", forbid_unknown_fields=True, tag=True):
    last_part: User | Assistant


class Bare(msgspec.Struct):
    text: str


class Pair(NamedTuple):
    first: User | Assistant
    number: int = 0


class Entry(TypedDict):
    part: Text | ToolCall


CASES = [
    (list[Text | ToolCall], [ToolCall(text="a", more=1), Text(text="a"), TimedText(text="a", at=NOON)]),
    (list[User | Assistant], [Assistant("a"), User("a")]),
    (list[Text | User | Bare | str | int | None], [Bare("a"), User("a"), Text(text="a"), "a", 1, None]),
    (dict[str, Words | Text], {"a": Words(["a"]), "b": Text(text="a")}),
    (tuple[User | Priced, ...], (Priced(Decimal("1.50"), NOON), User("a"))),
    (frozenset[User | Assistant], frozenset([Assistant("a")])),
    (str | list[Text | ToolCall], [ToolCall(text="a")]),
    (list[User | dict[str, str]], [{"text": "a"}, User("a")]),
    (list[Annotated[Text | ToolCall, pydantic.Field(description="a part")] | None], [ToolCall(text="a"), None]),
    (Thread | None, Thread([Turn([Assistant("a"), Thread([Turn([User("a")])])])])),
    (Box[User | Assistant], Box([Assistant("a")])),
    (list[Renamed | Bare], [Renamed(Assistant("a")), Bare("a")]),
    (list[Pair], [Pair(Assistant("a"), 1)]),
    (list[Entry], [{"part": ToolCall(text="a")}]),
]
type Part = User | Assistant
type Tree = Part | list[Tree]
type Many[X] = list[X | Text]
CASES += [(Tree, [[Assistant("a")], User("a")]), (Many[Part], [Assistant("a"), Text(text="a")])]


class Echo(Actor):
    async def receive(self, message):
        return message.value


def define_keeper(annotation, initial, **members):
    class Keeper(Actor):
        def __init__(self, seen):
            self.value, self.seen = initial, seen

        async def start(self):
            self.seen.append(self.value)

        async def receive(self, message):
            self.value = message.value

    return type("Keeper", (Keeper,), {"__annotations__": {"value": Durable[annotation]}, **members})


def define_message(annotation, reply):
    class Base(Ask[reply]):
        pass

    return MessageMeta("Carry", (Base,), {"__annotations__": {"value": annotation}, "__module__": __name__})


async def store_value(store, annotation, value):
    async with System(store=store) as system:
        keeper = await system.spawn(define_keeper(annotation | None, None), [], name="keeper")
        await keeper.ask(define_message(annotation, None)(value))


async def load_value(store, annotation, **members):
    async with System(store=store) as system:
        await system.spawn(define_keeper(annotation | None, None, **members), seen := [], name="keeper")
    return seen[0]


@pytest.mark.parametrize(("annotation", "value"), CASES, ids=range(len(CASES)))
async def test_each_value_keeps_its_class_in_messages_replies_jobs_and_state(annotation, value, warnings):
    """SEMANTICS 1.16"""
    message, store = define_message(annotation, annotation)(value), MemoryStore()
    async with System(store=store) as system:
        assert repr(await (await system.spawn(Echo)).ask(message)) == repr(value)
        job = await submit(await system.spawn(Jobs, Echo, name="jobs"), message)
        assert repr(await job.result()) == repr(value)
    await store_value(store, annotation, value)
    assert repr(await load_value(store, annotation)) == repr(value)
    assert warnings == []


class Append(Tell):
    part: Text | Assistant | User


@dataclass
class Appended:
    part: Text | Assistant | User


class Agent(Actor):
    history: Durable[list[Text | Assistant | User]]

    def apply(self, event: Appended):
        self.history.append(event.part)

    async def receive(self, message):
        if isinstance(message, Append):
            return self.context.record(Appended(message.part))
        self.context.remind("later", 60.0, Append(User("later")))
        return self.history


async def test_events_and_reminders_keep_the_classes():
    """SEMANTICS 1.16"""
    store, read = MemoryStore(), define_message(Any, list[Text | Assistant | User])(None)
    async with System(store=store) as system:
        agent = await system.spawn(Agent, name="agent")
        await agent.tell(Append(Assistant("a")))
        await agent.tell(Append(Text(text="a")))
        await agent.ask(read)
    async with System(store=store) as system:
        agent = await system.spawn(Agent, name="agent")
        await system.clock.sleep(61.0)
        assert await agent.ask(read) == [Assistant("a"), Text(text="a"), User("later")]


async def test_a_migration_keeps_the_classes_and_a_single_class_reads_the_data():
    store = MemoryStore()
    await store_value(store, list[Text | ToolCall], [Text(text="a"), Text(text="b")])
    assert await load_value(store, list[Text]) == [Text(text="a"), Text(text="b")]
    drop_first = migration(1, defaults=True)(lambda _, saved: {"value": saved["value"][1:]})
    assert await load_value(store, list[ToolCall | Text], step=drop_first) == [Text(text="b")]


async def test_a_stored_class_that_the_union_lacks_is_named():
    """SEMANTICS 1.16"""
    store = MemoryStore()
    await store_value(store, list[User | Assistant], [Assistant("a")])
    with pytest.raises(StartFailed, match=r"class User or Bare, found one of Assistant - at `\$\[0\]`"):
        await load_value(store, list[User | Bare])


@dataclass
class Remark:
    text: str
    author: str = ""


class WiderHistory(History):
    said: Durable[list[Text | Said]]
    noted: Durable[list[Remark | Noted | str]]
    last: Durable[ToolCall | Said | None]


@pytest.mark.parametrize("cls", [History, WiderHistory])
async def test_the_state_of_an_earlier_release_opens_also_with_unions(cls, tmp_path):
    """SEMANTICS 1.16, 22.9"""
    with closing(sqlite3.connect(tmp_path / "history.db")) as database:
        database.executescript(DUMP.read_text())
    added = {"noted": [*VALUES["noted"], Remark("a") if cls is WiderHistory else "a"]}
    assert repr(await assign(tmp_path / "history.db", cls, added)) == repr(VALUES)
    assert repr(await assign(tmp_path / "history.db", cls, {})) == repr(VALUES | added)
