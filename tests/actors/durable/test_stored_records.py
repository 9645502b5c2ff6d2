"""Stored models and records keep their values when they move, and when their classes change."""

import copy
import dataclasses
import enum
from datetime import UTC, datetime
from typing import Annotated, Any, NamedTuple, TypedDict
from uuid import UUID
from zoneinfo import ZoneInfo

import attrs
import msgspec
import pydantic
import pytest

from actors import StartFailed, migration
from actors.durable.store import Change
from actors.testing import MemoryStore
from tests.actors.durable.purses import CoinEvents, Coins, define_class, load, show

PARIS = datetime(2020, 1, 1, tzinfo=ZoneInfo("Europe/Paris"))
Hashed = Annotated[str, pydantic.AfterValidator(lambda word: f"digest({word})")]


def define_member(name="Member", **fields):
    note = (str, pydantic.Field("", exclude=True))
    return pydantic.create_model(name, name=(str, ...), word=(Hashed, ...), note=note, since=(datetime, ...), **fields)


def create(cls, name="ann", note="kept"):
    return cls(name=name, word="x", note=note, since=PARIS)


def describe(member):
    return member.name, member.word, member.note, str(member.since.tzinfo)


Member = define_member()
ANN = describe(create(Member))


@pytest.mark.parametrize("decorate", [migration(1, defaults=False), migration(1, defaults=True)])
@pytest.mark.parametrize(
    ("annotation", "move", "select"),
    [
        (list[Member], lambda members: members[1:], lambda value: value[0]),
        (list[Member], lambda members: copy.deepcopy(members)[::-1], lambda value: value[0]),
        (dict[str, Member], lambda members: {item["name"]: dict(item) for item in members}, lambda value: value["ann"]),
        (Member, lambda members: members[1], lambda value: value),
        (list[define_member("Renamed")], lambda members: members[1:], lambda value: value[0]),
        (pydantic.create_model("Club", owner=(Member, ...)), lambda old: {"owner": old[1]}, lambda value: value.owner),
    ],
    ids=["neighbour dropped", "copied", "indexed", "alone", "renamed", "into a model"],
)
async def test_a_model_that_a_migration_moves_keeps_its_exact_values(decorate, annotation, move, select):
    """SEMANTICS 22.15"""
    store = MemoryStore()
    await load(store, list[Member], [create(Member, "demo"), create(Member)])
    step = decorate(lambda _, saved: {"moved": move(saved["value"])})
    for _ in range(2):
        assert describe(select(await load(store, annotation, name="moved", step=step))) == ANN


async def test_models_with_equal_plain_data_keep_their_own_excluded_fields():
    store = MemoryStore()
    await load(store, list[Member], [create(Member, note=note) for note in "abc"])
    step = migration(1, defaults=True)(lambda _, saved: {"value": saved["value"][:0:-1]})
    assert [member.note for member in await load(store, list[Member], step=step)] == ["c", "b"]


async def test_no_validator_changes_what_a_migration_has_left_alone():
    """SEMANTICS 22.15"""
    club = pydantic.create_model("Club", title=(Hashed, ...), members=(list[Member], ...))

    def drop_demo(self, saved):
        saved["value"]["members"] = [item for item in saved["value"]["members"] if item["name"] != "demo"]
        return saved

    store = MemoryStore()
    await load(store, club, club(title="x", members=[create(Member, "demo"), create(Member)]))
    for _ in range(2):
        loaded = await load(store, club, step=migration(1, defaults=True)(drop_demo))
        assert (loaded.title, list(map(describe, loaded.members))) == ("digest(x)", [ANN])


async def test_a_moved_time_keeps_its_zone_and_gives_it_to_no_equal_time():
    store = MemoryStore()
    await load(store, list[datetime], [PARIS, PARIS.astimezone(UTC)])
    step = migration(1, defaults=True)(lambda _, saved: {"value": [*saved["value"][::-1], saved["value"][0]]})
    zones = [str(time.tzinfo) for time in await load(store, list[datetime], step=step)]
    assert zones == ["UTC", "Europe/Paris", "Europe/Paris"]


async def test_a_model_that_moves_in_an_event_keeps_its_exact_values():
    def define_version(field, **members):
        joined = msgspec.defstruct("Joined", [(field, list[Member])])

        def apply(self, event: joined):
            self.notes += [repr(describe(member)) for member in getattr(event, field)]

        async def receive(self, message):
            if message.amount:
                self.context.record(joined([create(Member, "demo"), create(Member)]))
            return {"notes": self.notes}

        return define_class({"notes": list[str]}, apply=apply, receive=receive, **members)

    store = MemoryStore()
    await show(store, define_version("users"), 1)
    step = migration(1, events=True, defaults=True)(lambda _, name, data: [(name, {"members": data["users"][1:]})])
    assert await show(store, define_version("members", step=step)) == {"notes": [repr(ANN)]}


def define_family(suffix):
    role = enum.Enum(f"Role{suffix}", "OWNER")
    member = define_member(f"Member{suffix}", role=(role, role.OWNER))
    seat = dataclasses.make_dataclass(f"Seat{suffix}", [("member", member), ("guest", member | None)])
    fields = {"members": (dict[str, member], ...), "seat": (seat, ...), "former": (list[member], [])}
    club = pydantic.create_model(f"Club{suffix}", title=(Hashed, ...), **fields)
    return club, club(title="x", members={"ann": create(member)}, seat=seat(create(member), None))


async def test_models_keep_their_exact_values_when_their_classes_get_new_names():
    """SEMANTICS 22.15"""
    store, (old, initial), (new, _) = MemoryStore(), define_family(""), define_family("V2")
    await load(store, list[old], [initial])
    for cls in (new, new, old):
        (club,) = await load(store, list[cls])
        assert type(club) is cls
        assert (club.title, describe(club.members["ann"]), describe(club.seat.member)) == ("digest(x)", ANN, ANN)


async def test_a_renamed_member_of_a_union_keeps_its_exact_values():
    store, other, renamed = MemoryStore(), define_member("Guest"), define_member("Person")
    await load(store, list[Member | other], [create(Member)])
    step = migration(1, defaults=True)(
        lambda _, saved: {"value": [item | {"//class": "Person"} for item in saved["value"]]}
    )
    (member,) = await load(store, list[other | renamed], step=step)
    assert (type(member), describe(member)) == (renamed, ANN)


async def test_a_model_that_a_migration_turns_into_another_member_of_its_union_gets_that_class():
    store, guest = MemoryStore(), define_member("Guest")
    await load(store, list[Member | guest], [create(Member)])
    step = migration(1, defaults=True)(
        lambda _, saved: {"value": [item | {"//class": "Guest"} for item in saved["value"]]}
    )
    assert [type(item) for item in await load(store, list[Member | guest], step=step)] == [guest]


@pytest.mark.parametrize("annotation", [dict[str, Any], dict[str, str]])
async def test_a_model_whose_field_is_now_a_dict_loads_as_its_plain_data(annotation):
    store, cls = MemoryStore(), pydantic.create_model("Label", text=(str, ...))
    await load(store, cls, cls(text="a"))
    assert await load(store, annotation) == {"text": "a"}


def define_named_tuple(fields):
    cls = NamedTuple("Plan", [(name, type_) for name, type_, _ in fields])
    defaults = tuple(default for _, _, default in fields)
    cls.__new__.__defaults__, cls._field_defaults = defaults, dict(zip(cls._fields, defaults, strict=True))
    return cls


def define_model(fields, **options):
    return pydantic.create_model(
        "Plan", **{name: (type_, pydantic.Field(default, **options)) for name, type_, default in fields}
    )


RECORDS = {
    "dataclass": lambda fields: dataclasses.make_dataclass("Plan", fields),
    "frozen": lambda fields: dataclasses.make_dataclass("Plan", fields, frozen=True),
    "slots": lambda fields: dataclasses.make_dataclass("Plan", fields, slots=True),
    "no init": lambda fields: dataclasses.make_dataclass(
        "Plan", [(name, type_, dataclasses.field(default=default, init=False)) for name, type_, default in fields]
    ),
    "attrs": lambda fields: attrs.make_class("Plan", {name: attrs.field(default=value) for name, _, value in fields}),
    "struct": lambda fields: msgspec.defstruct("Plan", fields),
    "omitting": lambda fields: msgspec.defstruct("Plan", fields, omit_defaults=True),
    "array": lambda fields: msgspec.defstruct("Plan", fields, array_like=True, omit_defaults=True, tag=True),
    "tuple": define_named_tuple,
    "model": define_model,
    "excluded": lambda fields: define_model(fields, exclude=True),
}


@pytest.mark.parametrize("define", RECORDS.values(), ids=RECORDS)
@pytest.mark.parametrize("has_limit_at_first", [False, True])
async def test_a_changed_default_alters_no_stored_record(define, has_limit_at_first):
    """SEMANTICS 22.17"""
    store, name = MemoryStore(), ("name", str, "")
    first = define([name, ("limit", int, 50)] if has_limit_at_first else [name])
    await load(store, dict[str, list[first]], {"a": [first()]})
    for default in (10, 20) if has_limit_at_first else (50, 10):
        assert (await load(store, dict[str, list[define([name, ("limit", int, default)])]]))["a"][0].limit == 50


class Money(TypedDict, total=False):
    cents: int


@pytest.mark.parametrize(
    "cls", [Money, *(RECORDS[kind]([("cents", int, 0)]) for kind in ("dataclass", "attrs", "omitting", "excluded"))]
)
async def test_a_numbered_migration_may_add_no_undeclared_name_at_any_depth(cls):
    """SEMANTICS 22.23"""
    store, key = MemoryStore(), str(UUID(int=1))
    store.apply([Change("ann", msgspec.msgpack.encode({"value": {"coins": 6, "old": 1}}))])

    def convert_to(name):
        return migration(1, defaults=True)(lambda _, saved: {"value": {key: [{name: 0, "old": saved["value"]["old"]}]}})

    with pytest.raises(StartFailed, match=rf"returns value\.{key}\[\]\.cent, which"):
        await load(store, dict[UUID, list[cls]], step=convert_to("cent"))
    assert list(await load(store, dict[UUID, list[cls]], step=convert_to("cents"))) == [UUID(key)]


async def test_a_numbered_migration_may_add_a_name_that_a_validator_converts():
    class Price(pydantic.BaseModel):
        cents: int

        @pydantic.model_validator(mode="before")
        @classmethod
        def convert(cls, data):
            return {"cents": 100 * data["euros"]}

    store = MemoryStore()
    await show(store, Coins, 6)
    step = migration(1, defaults=True)(lambda _, saved: {"value": {"euros": saved["coins"]}})
    assert (await load(store, Price, step=step)).cents == 600


async def test_a_numbered_migration_may_add_no_undeclared_name_to_an_event():
    """SEMANTICS 22.23"""
    store = MemoryStore()
    await show(store, CoinEvents, 6)
    step = migration(1, events=True, defaults=True)(lambda _, name, data: [(name, {"coin": data["coins"]})])
    with pytest.raises(StartFailed, match=r"returns Added\.coin, which"):
        await show(store, define_class({}, CoinEvents, step=step))


async def test_the_default_of_a_new_excluded_field_is_stored_beside_other_excluded_values():
    """SEMANTICS 22.17"""
    store = MemoryStore()
    await load(store, Member, create(Member))
    for default in (50, 10):
        member = await load(store, define_member(limit=(int, pydantic.Field(default, exclude=True))))
        assert (member.limit, member.note) == (50, "kept")
