"""A declaration that looks durable is stored as it is, or is refused."""

import dataclasses
from collections import Counter, OrderedDict, defaultdict
from typing import ClassVar

import pytest

from actors import Actor, ActorError, Ask, Durable, StartFailed, System
from actors import Durable as Kept
from actors.testing import MemoryStore

pytestmark = pytest.mark.usefixtures("unconfigured")


class Step(Ask[None]):
    pass


class Mixin:
    mixed: Durable[int] = 0


class InUnion(Actor):
    field: Durable[int] | None = None


class InList(Actor):
    field: "list[Durable[int]]"  # noqa: UP037


class InClassVariable(Actor):
    field: ClassVar[Durable[int]] = 0


class Assigned(Actor):
    field = Durable[int]


class InConstructor(Actor):
    def __init__(self):
        self.transient: int = 0
        self.field: Durable[int] = 0


class InMethod(Actor):
    async def start(self):
        self.field: Kept[int] = 0


class BehindActor(Actor, Mixin):
    pass


class Correct(Mixin, Actor):
    price: Durable[float] = 0
    optional: Durable[int | None]

    def __init__(self):
        self.optional: Durable[int | None] = 1


def list_warned_fields(caplog):
    return sorted(record.fields["field"].partition(".")[2] for record in caplog.records)


@pytest.mark.parametrize("cls", [InUnion, InList, InClassVariable, Assigned, InConstructor, InMethod, BehindActor])
async def test_a_class_with_a_lookalike_never_starts(cls):
    """SEMANTICS 22.1"""
    async with System(store=MemoryStore()) as system:
        for _ in range(2):
            with pytest.raises(StartFailed, match=rf"{cls.__name__}\.(field|mixed) looks durable but would not be"):
                await system.spawn(cls, name="mistaken")


async def test_stored_fields_cause_no_warning(caplog):
    async with System(store=MemoryStore()) as system:
        await system.spawn(Correct, name="correct")
    assert not caplog.records


async def store_values(store, annotation, default, values=()):
    async def receive(self, message):
        self.value = next(remaining)

    remaining = iter(values)
    members = {"__annotations__": {"value": Durable[annotation]}, "value": default, "receive": receive}
    async with System(store=store) as system:
        holder = await system.spawn(type("Holder", (Actor,), members), name="holder")
        for _ in values:
            await holder.ask(Step())


@dataclasses.dataclass
class Stock:
    units: dict[str, int] = dataclasses.field(default_factory=Counter)


@pytest.mark.parametrize(
    ("annotation", "default", "values", "text"),
    [
        (dict[str, int], OrderedDict(), [], "OrderedDict would be read back as dict: use a plain dict"),
        (Stock, Stock(), [], r"Counter would be read back as dict.*\(at \.units\)"),
        (bytes, b"", [bytearray(b"a")], "bytearray would be read back as bytes"),
        (set[int], set(), [frozenset([1])], "frozenset would be read back as set"),
        (list[dict[str, int]], [], [[*[{}] * 2000, Counter("a")]], "Counter would be read back as dict"),
        (dict[str, int], {}, [*({"a": number} for number in range(130)), Counter("b")], "Counter would be read"),
    ],
)
async def test_an_equal_value_of_another_type_is_refused(annotation, default, values, text):
    """SEMANTICS 22.11"""
    with pytest.raises(ActorError, match=f"Holder.value cannot be packed: a value of type {text}"):
        await store_values(MemoryStore(), annotation, default, values)


@pytest.mark.parametrize(
    ("annotation", "stored", "default"), [(dict[str, int], {"a": 1}, OrderedDict()), (Stock, Stock({"a": 1}), Stock())]
)
async def test_a_stored_state_opens_although_its_initial_value_would_be_refused(annotation, stored, default):
    store = MemoryStore()
    await store_values(store, annotation, Stock({}) if annotation is Stock else {}, [stored])
    await store_values(store, annotation, default)


@pytest.mark.parametrize("initial", [defaultdict(int), Counter()])
@pytest.mark.parametrize("has_state", [False, True])
async def test_an_initial_value_whose_default_entries_a_restart_would_lose_is_refused(initial, has_state):
    """SEMANTICS 22.11"""
    store = MemoryStore()
    if has_state:
        await store_values(store, dict[str, int], {}, [{"a": 1}])
    with pytest.raises(StartFailed, match=r"Holder.value .* would be read back as a dict: begin with"):
        await store_values(store, dict[str, int], initial)


async def test_a_default_in_the_style_of_dataclasses_is_named():
    with pytest.raises(StartFailed, match="value: write a default"):
        await store_values(MemoryStore(), list[str], dataclasses.field(default_factory=list))
