"""A class that lacks stored data keeps the events, because it cannot apply them to that data. SEMANTICS 22.7"""

from dataclasses import dataclass

import msgspec
import pydantic
import pytest
from structlog.testing import capture_logs

from actors import Actor, Ask, Down, Durable, LargeDict, System, migration
from actors.durable.state import MAX_CHECKED_EVENTS, MIN_EVENT_BYTES
from actors.testing import MemoryStore

LONG_LINE = "x" * (MIN_EVENT_BYTES // 2)
NOT_REPLACED = "events are not replaced by a snapshot"


class Written(msgspec.Struct):
    line: str


class Write(Ask[None]):
    lines: list[str]


class Rename(Ask[None]):
    title: str


class Read(Ask[tuple[int, int | None]]):
    """The number of lines, and the count that only newer classes have."""


class Old(Actor):
    lines: Durable[list[str]]
    title: Durable[str] = ""

    def apply(self, event: Written) -> None:
        self.lines.append(event.line)

    def build_event(self, line):
        return Written(line)

    def read_count(self):
        return None

    async def receive(self, message: Write | Rename | Read):
        match message:
            case Write(lines):
                for line in lines:
                    self.context.record(self.build_event(line))
            case Rename(title):
                self.title = title
            case Read():
                return len(self.lines), self.read_count()
        return None


class New(Old):
    count: Durable[int] = 0

    def apply(self, event: Written) -> None:
        super().apply(event)
        self.count += 1

    def read_count(self):
        return self.count


async def send(store, cls, *messages):
    """The reply to the last message."""
    async with System(store=store) as system:
        diary = await system.spawn(cls, name="diary")
        return [await diary.ask(message) for message in messages][-1]


async def fill(store, cls):
    """Record enough for a snapshot. Returns the errors about events that stay."""
    with capture_logs() as logs:
        await send(store, cls, *[Write([LONG_LINE])] * 3)
    return [entry["error"] for entry in logs if entry["event"] == NOT_REPLACED]


@pytest.fixture
async def store():
    store = MemoryStore()
    await send(store, New, Write(["a", "b"]))
    return store


async def test_a_field_that_only_the_newer_apply_maintains_survives_many_events_of_the_older_class(store):
    (error,) = await fill(store, Old)
    assert "lacks the stored count" in error
    assert "migration" in error
    assert await send(store, New, Read()) == (5, 5)


async def test_the_older_class_keeps_the_events_of_a_message_that_records_many(store):
    count = 3 * MAX_CHECKED_EVENTS
    await send(store, Old, Write(["c"] * count))
    assert await send(store, New, Read()) == (count + 2, count + 2)


async def test_the_older_class_keeps_its_own_events_after_a_snapshot_of_the_newer_class(store):
    await send(store, New, Rename("new"))
    await fill(store, Old)
    assert await send(store, New, Read()) == (5, 5)


async def test_a_field_that_the_newer_class_has_added_to_an_existing_actor_survives():
    store = MemoryStore()
    await send(store, Old, Rename("old"))
    await send(store, New, Read())
    await send(store, New, Write(["a"]))
    await fill(store, Old)
    assert await send(store, New, Read()) == (4, 4)


async def test_stored_replies_do_not_make_the_older_class_replace_the_events(store):
    async with System(store=store) as system:
        diary = await system.spawn(Old, name="diary")
        for number in range(3):
            await diary.ask(Write([LONG_LINE]), id=str(number))
    assert await send(store, New, Read()) == (5, 5)


async def test_a_change_without_record_is_refused_while_it_would_lose_what_events_have_added(store):
    with pytest.raises(Down, match=r"lacks the stored count.*migration.*only with record"):
        await send(store, Old, Rename("old"))
    assert await send(store, New, Read()) == (2, 2)


async def test_a_change_without_record_is_stored_if_the_store_has_no_events(store):
    await send(store, New, Rename("new"))
    await send(store, Old, Rename("old"), Rename("older"))
    assert await send(store, New, Read()) == (2, 2)


async def test_a_class_with_a_large_dict_does_not_replace_the_events_either(store):
    class Indexed(Old):
        index: Durable[LargeDict[str, int]]

    with pytest.raises(Down, match="lacks the stored count"):
        await send(store, Indexed, Write(["c"]))
    assert await send(store, New, Read()) == (2, 2)


async def test_a_default_that_the_newer_class_has_only_read_keeps_no_events():
    store = MemoryStore()
    await send(store, Old, Write(["a"]))
    await send(store, New, Read())
    assert await fill(store, Old) == []
    await send(store, Old, Rename("old"))


async def test_a_migration_that_deletes_the_field_lets_snapshots_replace_the_events_again(store):
    class Migrated(Old):
        @migration(1, defaults=True)
        def delete_count(self, saved):
            del saved["count"]
            return saved

        @migration(1, events=True, defaults=True)
        def keep_event(self, name, data):
            return [(name, data)]

    await fill(store, Old)
    assert await fill(store, Migrated) == []
    assert await send(store, Migrated, Write(["c"]), Rename("migrated"), Read()) == (9, None)


@dataclass
class OldRecord:
    name: str = ""


@dataclass
class NewRecord(OldRecord):
    count: int = 0


class OldArray(msgspec.Struct, array_like=True, tag="array"):
    name: str = ""


class NewArray(OldArray, tag="array"):
    count: int = 0


class OldModel(pydantic.BaseModel):
    name: str = ""


class NewModel(pydantic.BaseModel):
    name: str = ""
    count: int = 0


class ExcludingModel(pydantic.BaseModel):
    name: str = ""
    count: int = pydantic.Field(0, exclude=True)


class PrivateModel(pydantic.BaseModel):
    name: str = ""
    _count: int = 0


class ValidatingModel(pydantic.BaseModel):
    name: str = ""

    @pydantic.model_validator(mode="before")
    @classmethod
    def accept_text(cls, data):
        return {"name": data} if isinstance(data, str) else data


NESTED = pytest.mark.parametrize(
    ("old", "new", "name"),
    [
        (OldRecord, NewRecord, "count"),
        (OldArray, NewArray, "count"),
        (OldModel, NewModel, "count"),
        (ValidatingModel, NewModel, "count"),
        (OldModel, ExcludingModel, "count"),
        (OldModel, PrivateModel, "_count"),
    ],
)


@NESTED
async def test_a_nested_field_that_only_the_newer_apply_maintains_survives(old, new, name):
    class Older(Old):
        totals: Durable[dict[str, old]]

    class Newer(Old):
        totals: Durable[dict[str, new]]

        async def start(self):
            self.totals.setdefault("all", new())

        def apply(self, event: Written) -> None:
            super().apply(event)
            setattr(self.totals["all"], name, self.read_count() + 1)

        def read_count(self):
            return getattr(self.totals["all"], name)

    store = MemoryStore()
    await send(store, Newer, Rename("new"), Write(["a", "b"]))
    assert "totals.all" in (await fill(store, Older))[0]
    assert await send(store, Newer, Read()) == (5, 5)


@NESTED
async def test_what_only_the_newer_events_have_survives(old, new, name):
    def define(detail_type, weight):
        event_type = msgspec.defstruct("Written", [("line", str), ("detail", detail_type)])

        class Weighing(Old):
            total: Durable[int] = 0

            def apply(self, event: event_type) -> None:
                super().apply(event)
                self.total += getattr(event.detail, name, 0)

            def build_event(self, line):
                event = event_type(line, detail_type())
                if weight:
                    setattr(event.detail, name, weight)
                return event

            def read_count(self):
                return self.total

        return Weighing

    store = MemoryStore()
    await send(store, define(new, 7), Write(["a", "b"]))
    assert "Written.detail" in (await fill(store, define(old, 0)))[0]
    assert await send(store, define(new, 7), Read()) == (5, 14)


class Sparse(msgspec.Struct, omit_defaults=True):
    name: str = ""


class SparseArray(Sparse, array_like=True):
    pass


class Aliased(pydantic.BaseModel):
    first_name: str = pydantic.Field("", alias="firstName")
    _secret: str = "s"

    @pydantic.computed_field
    @property
    def initial(self) -> str:
        return self.first_name[:1]


class Formatted(pydantic.BaseModel):
    name: str = ""

    @pydantic.model_serializer
    def write(self):
        return {"label": self.name}

    @pydantic.model_validator(mode="before")
    @classmethod
    def read(cls, data):
        return {"name": data["label"]} if "label" in data else data


class Priced(pydantic.BaseModel):
    item: OldModel = OldModel()

    @pydantic.field_serializer("item")
    def write_item(self, item):
        return {"name": item.name, "text": item.name.upper()}


class Person(msgspec.Struct, frozen=True, tag=True):
    email: str


class Team(msgspec.Struct, frozen=True, tag=True):
    slug: str


class Grant(msgspec.Struct, frozen=True):
    to: Person | Team


class Tag(pydantic.BaseModel, frozen=True):
    holder: Person | None = pydantic.Field(None, exclude=True)
    model_config = {"arbitrary_types_allowed": True}


GRANTS = [Grant(cls(str(number))) for number in range(9) for cls in (Person, Team)]


@pytest.mark.parametrize(
    ("before", "after", "value"),
    [
        (Sparse, Sparse, Sparse()),
        (SparseArray, SparseArray, SparseArray()),
        (Aliased, Aliased, Aliased()),
        (OldModel, NewModel, OldModel()),
        (tuple[Formatted, Sparse], tuple[Formatted, Sparse], (Formatted(), Sparse())),
        (OldArray, NewArray, OldArray()),
        (list[tuple[int, ...]], set[tuple[int, ...]], [(1, 2, 3), (), (1,), (1,)]),
        (list[tuple[Grant, ...]], set[tuple[Grant, ...]], [tuple(GRANTS[start:4]) for start in range(5)]),
        (list[list[Grant]], set[frozenset[Grant]], [GRANTS[:4], GRANTS[4:7], GRANTS[7:11], GRANTS[:2]]),
        (tuple[Priced, Sparse], tuple[Priced, Sparse], (Priced(), Sparse())),
        (list[Grant], set[Grant], GRANTS),
        (list[Tag], set[Tag], [Tag(holder=Person("a")), Tag(), Tag(holder=Person("b"))]),
        (dict[int, int], dict[int, float], {1: 2}),
    ],
)
async def test_a_class_that_has_all_stored_data_replaces_the_events(before, after, value):
    class Before(Old):
        extra: Durable[before | None] = None

        async def start(self):
            self.extra = value

    class After(Old):
        extra: Durable[after | None] = None

    store = MemoryStore()
    await send(store, Before, Rename("before"), Write(["a"]))
    assert await send(store, After, Rename("after"), Read()) == (1, None)
    assert await fill(store, After) == []
