"""A declaration that looks durable is stored as it is, or is refused."""

import dataclasses
from collections import Counter, OrderedDict, defaultdict
from typing import ClassVar

import pytest

from actors import Actor, Ask, Durable, StartFailed, System
from actors import Durable as Kept
from actors.durable.read_back import TYPE_SAMPLE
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


@pytest.mark.parametrize(
    ("annotation", "default", "values", "field"),
    [
        (dict[str, int], OrderedDict(), [], "value"),
        (bytes, b"", [bytearray(b"a"), bytearray(b"b")], "value"),
        (list[dict[str, int]], [], [[Counter("a")]], "value[]"),
        (dict[str, int], {}, [*({"a": number} for number in range(TYPE_SAMPLE)), Counter("b")], "value"),
    ],
)
async def test_a_value_that_changes_its_type_is_stored_with_one_warning(caplog, annotation, default, values, field):
    """SEMANTICS 22.11"""
    await store_values(MemoryStore(), annotation, default, values)
    assert list_warned_fields(caplog) == [field]


async def test_a_default_that_existing_state_replaces_with_a_plain_dict_is_named(caplog):
    store = MemoryStore()
    await store_values(store, dict[str, int], {}, [{"a": 1}])
    await store_values(store, dict[str, int], OrderedDict())
    assert "OrderedDict would be read back as dict" in caplog.text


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
