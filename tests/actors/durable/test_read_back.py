"""State is either refused before the reply, or read back equal."""

from __future__ import annotations

import asyncio
import enum
import fractions
import operator
from collections import Counter, defaultdict, deque
from dataclasses import dataclass
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import PurePosixPath
from typing import Any
from zoneinfo import ZoneInfo

import msgspec
import pydantic
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from actors import (
    Actor,
    ActorError,
    Ask,
    Down,
    Durable,
    Keyed,
    Refused,
    StartFailed,
    System,
    migration,
    register_type,
    unlimited,
)
from actors.testing import MemoryStore, run
from tests.actors.durable.holder import Act, act, define_actor, read_value, write_value


@dataclass(frozen=True)
class Base:
    number: int


@dataclass(frozen=True)
class Derived(Base):
    note: str = ""


class Point(msgspec.Struct, frozen=True):
    x: float


class Colour(enum.Enum):
    RED = "red"


class Person(pydantic.BaseModel):
    name: str
    born: datetime | None = None


class Employee(Person):
    salary: int = 0


class Fraction(fractions.Fraction):
    """Registering the standard class would affect the other tests of this process."""


register_type(Fraction, str, Fraction)


INTEGERS = st.integers(-(2**63), 2**63)
LEAVES = [
    (int, INTEGERS),
    (int, st.integers() | st.floats(allow_nan=False) | st.booleans()),
    (float, st.floats(allow_nan=False) | INTEGERS),
    (str, st.text(max_size=5)),
    (bytes, st.binary(max_size=5)),
    (Decimal, st.decimals(allow_nan=False)),
    (datetime, st.datetimes(timezones=st.sampled_from([None, UTC]))),
    (Colour, st.sampled_from([Colour.RED, "red"])),
    (Fraction, st.fractions().map(Fraction)),
    (Point, st.builds(Point, st.floats(allow_nan=False))),
    (Base, st.builds(Base, INTEGERS) | st.builds(Derived, INTEGERS)),
    (Person, st.builds(Person, name=st.text(max_size=5)) | st.builds(Employee, name=st.just("ann"))),
    (Any, st.sampled_from([1, "a", (1, 2), {1}, Base(1), Decimal(1), [None]])),
]


def nest_types(members: st.SearchStrategy[Any]) -> st.SearchStrategy[Any]:
    """Build pairs of an annotation and a strategy for values, which need not fit the annotation."""

    def list_containers(first: Any, second: Any) -> st.SearchStrategy[Any]:
        (annotation, values), (other_annotation, other_values) = first, second
        lists, maps = st.lists(values, max_size=3), st.dictionaries(st.text(max_size=2), values, max_size=3)
        return st.sampled_from(
            [
                (list[annotation], lists),
                (list[annotation], lists.map(tuple)),
                (deque[annotation], lists.map(deque)),
                (dict[str, annotation], maps),
                (defaultdict[str, annotation], maps.map(lambda items: defaultdict(int, items))),
                (tuple[annotation, other_annotation], st.tuples(values, other_values)),
                (operator.or_(annotation, other_annotation), values | other_values),
            ]
        )

    return st.tuples(members, members).flatmap(lambda pair: list_containers(*pair))


TYPED_VALUES = st.recursive(st.sampled_from(LEAVES), nest_types, max_leaves=4).flatmap(
    lambda pair: st.tuples(st.just(pair[0]), pair[1])
)


@pytest.mark.slow
def test_any_state_is_refused_or_read_back_equal() -> None:
    """SEMANTICS 22.11"""
    outcomes: Counter[str] = Counter()

    async def check(annotation: Any, value: Any) -> None:
        store = MemoryStore()
        try:
            await write_value(store, list[annotation], [value], [])
        except ActorError:
            outcomes["refused"] += 1
            assert await store.scan("") == []
        else:
            outcomes["stored"] += 1
            assert await read_value(store, list[annotation], []) == [value]

    @settings(
        max_examples=300, deadline=None, derandomize=True, database=None, suppress_health_check=[HealthCheck.too_slow]
    )
    @given(TYPED_VALUES)
    def check_example(typed_value: tuple[Any, Any]) -> None:
        run(check(*typed_value))

    check_example()
    assert min(outcomes["refused"], outcomes["stored"]) > 50


@pytest.mark.parametrize(
    ("annotation", "initial"),
    [(Counter[str], Counter()), (defaultdict[str, int], defaultdict(int)), (list[Base | Fraction], [])],
)
async def test_a_field_that_can_never_be_read_back_is_refused_at_spawn(annotation: Any, initial: Any) -> None:
    """SEMANTICS 22.11"""
    with pytest.raises(StartFailed, match=r"Holder.value cannot be packed: it could not be read back"):
        await read_value(MemoryStore(), annotation, initial)


@pytest.mark.parametrize(
    ("annotation", "value", "cause"),
    [
        (int | None, 2.5, "Expected `int | null`, got `float`"),
        (list[Base] | None, [Derived(1)], "Derived would be read back as Base"),
        (Any, Employee(name="ann"), "Employee would be read back as dict"),
    ],
)
async def test_a_value_that_would_change_is_refused_with_its_cause(annotation: Any, value: Any, cause: str) -> None:
    """SEMANTICS 22.11"""
    store = MemoryStore()
    with pytest.raises(Down) as raised:
        await write_value(store, annotation, value)
    assert cause in str(raised.value)
    assert await read_value(store, annotation) is None


async def test_nan_is_stored() -> None:
    store = MemoryStore()
    await write_value(store, list[Point], [Point(float("nan"))], [])
    assert repr(await read_value(store, list[Point], [])) == "[Point(x=nan)]"


@pytest.mark.parametrize(("month", "day", "fold"), [(1, 10, 0), (10, 31, 0), (10, 31, 1), (3, 28, 0)])
async def test_a_local_time_keeps_its_zone_even_when_the_clocks_change(month: int, day: int, fold: int) -> None:
    """SEMANTICS 22.11"""
    store, local_time = MemoryStore(), datetime(2027, month, day, 2, 30, fold=fold, tzinfo=ZoneInfo("Europe/Berlin"))
    await write_value(store, list[datetime], [local_time], [])
    (loaded,) = await read_value(store, list[datetime], [])
    assert repr(loaded) == repr(local_time)
    store = MemoryStore()
    await write_value(store, list[Person], [Person(name="ann", born=local_time)], [])
    (person,) = await read_value(store, list[Person], [])
    assert repr(person.born) == repr(local_time)


class Login(pydantic.BaseModel, strict=True):
    user_name: str = pydantic.Field(alias="userName")
    password: pydantic.SecretStr
    home: PurePosixPath = PurePosixPath("/home")
    url: pydantic.HttpUrl | None = None
    salt: bytes = b"\xff"
    owners: list[Person] = []


class Echo(Ask[tuple[Login, Fraction]]):
    login: Login
    share: Fraction


class Mirror(Actor):
    logins: Durable[list[Login]]

    async def receive(self, message: Echo) -> tuple[Login, Fraction]:
        self.logins.append(message.login)
        return self.logins[0], Fraction(message.share * len(self.logins))


async def test_models_and_registered_types_work_in_messages_replies_and_state() -> None:
    """SEMANTICS 22.15"""
    store, owner = MemoryStore(), Person(name="ann", born=datetime(2000, 1, 1, tzinfo=UTC))
    login = Login(userName="ann", password=pydantic.SecretStr("x"), url=pydantic.HttpUrl("http://a/"), owners=[owner])
    for count in (1, 2):
        async with System(store=store) as system:
            echoed, share = await (await system.spawn(Mirror, name="mirror")).ask(Echo(login, Fraction(1, 3)))
            assert (echoed, echoed.model_fields_set, share) == (login, login.model_fields_set, Fraction(count, 3))


async def test_the_asker_of_a_key_gets_the_cause_of_unreadable_state() -> None:
    """SEMANTICS 22.12"""
    store = MemoryStore()
    async with System(store=store) as system:
        keys = await system.spawn(Keyed(define_actor(str, "", lambda actor: setattr(actor, "value", "a"))), name="keys")
        await keys.of("ann").ask(Act())
    async with System(store=store) as system:
        keys = await system.spawn(Keyed(define_actor(int, 0, id), intensity=unlimited), name="keys")
        for _ in range(2):
            with pytest.raises(Down, match="does not fit its class: value: Expected `int`, got `str`"):
                await keys.of("ann").ask(Act())


async def test_the_asker_of_a_key_gets_the_failure_of_the_store() -> None:
    """SEMANTICS 22.12"""
    store = MemoryStore()
    async with System(store=store) as system:
        keys = await system.spawn(Keyed(define_actor(int, 0, id)), name="keys")
        store.broken = "the disk is gone"
        with pytest.raises(Down, match="the disk is gone"):
            await keys.of("ann").ask(Act())


class Appended(msgspec.Struct):
    number: int


def apply_appended(self: Any, event: Appended) -> None:
    self.value.append(event.number)


@pytest.mark.parametrize("steps", ["x", "xr", "rx", "rxr", "r" * 20 + "x" + "r"])
async def test_a_change_outside_record_is_stored(steps: str) -> None:
    """SEMANTICS 22.7"""

    def change(actor: Any) -> None:
        for number, step in enumerate(steps):
            if step == "r":
                actor.context.record(Appended(number))
            else:
                actor.value.append(number)

    store = MemoryStore()
    await act(store, define_actor(list[int], [], change, apply=apply_appended))
    assert await read_value(store, list[int], [], apply=apply_appended) == list(range(len(steps)))


async def test_an_event_that_cannot_be_read_back_is_refused() -> None:
    """SEMANTICS 22.11"""
    store = MemoryStore()
    cls = define_actor(list[int], [], lambda actor: actor.context.record(Appended(0.5)), apply=apply_appended)
    with pytest.raises(Down, match="Appended cannot be packed"):
        await act(store, cls)
    assert await read_value(store, list[int], [], apply=apply_appended) == []


class Doubled(msgspec.Struct):
    amount: int


async def test_stored_events_are_migrated() -> None:
    """SEMANTICS 22.16"""

    def apply(self: Any, event: Doubled) -> None:
        self.value.append(event.amount)

    @migration(1, events=True, defaults=True)
    def convert(name: str, data: Any) -> list[tuple[str, Any]]:
        return [("Doubled", {"amount": 2 * data["number"]})] * data["number"] if name == "Appended" else [(name, data)]

    def record_events(actor: Any) -> None:
        for number in range(3):
            actor.context.record(Appended(number))

    store = MemoryStore()
    await act(store, define_actor(list[int], [], record_events, apply=apply_appended))
    assert await read_value(store, list[int], [], apply=apply, convert=staticmethod(convert)) == [2, 4, 4]


@pytest.mark.parametrize("ending", ["raises", "is cancelled by the stop"])
async def test_the_half_made_changes_of_a_later_reply_are_discarded(ending: str) -> None:
    """SEMANTICS 22.13"""

    async def change_half(actor: Any) -> None:
        actor.value.append("half")
        await asyncio.sleep(1.0 if ending == "raises" else 1000.0)
        raise RuntimeError("told to crash")

    def reply_later(actor: Any) -> Any:
        actor.value.append("handler")
        return actor.context.later(change_half(actor))

    store = MemoryStore()
    with pytest.raises(Refused if ending == "raises" else TimeoutError):
        await act(store, define_actor(list[str], [], reply_later))
    assert await read_value(store, list[str], []) == ["handler"]


@dataclass
class OldOrder:
    total: int
    lines: list[Base]


@dataclass
class NewOrder:
    total: int
    lines: list[Derived]
    coupon: str = ""


async def test_an_older_class_keeps_the_fields_of_a_newer_class() -> None:
    """SEMANTICS 22.14"""

    def change_as_newer(actor: Any) -> None:
        actor.value, actor.points = NewOrder(1, [Derived(1, "gift")], "SAVE"), 7

    def change_as_older(actor: Any) -> None:
        actor.value.total += 1
        actor.value.lines.insert(0, Base(2))

    store, states = MemoryStore(), []
    newer = {"__annotations__": {"value": Durable[NewOrder | None], "points": Durable[int]}}
    await act(store, define_actor(None, None, change_as_newer, **newer))
    for _ in range(2):
        await act(store, define_actor(OldOrder | None, None, change_as_older))
    await act(store, define_actor(None, None, lambda actor: states.append((actor.value, actor.points)), **newer))
    assert states == [(NewOrder(3, [Derived(2), Derived(2), Derived(1, "gift")], "SAVE"), 7)]


async def test_a_migration_that_leaves_the_old_field_runs_once() -> None:
    """SEMANTICS 22.14"""

    @migration(1, defaults=True)
    def migrate(saved: dict[str, Any]) -> dict[str, Any]:
        return {**saved, "value": 100 * saved["coins"]} if "coins" in saved else saved

    store, older = MemoryStore(), {"__annotations__": {"coins": Durable[int]}}
    await act(store, define_actor(int, 0, lambda actor: setattr(actor, "coins", 2), **older))
    await act(
        store,
        define_actor(int, 0, lambda actor: setattr(actor, "value", actor.value + 1), migrate=staticmethod(migrate)),
    )
    assert await read_value(store, int, 0, migrate=staticmethod(migrate)) == 201
