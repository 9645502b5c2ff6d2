"""An older class changes values in which a newer class has stored further fields. SEMANTICS 22.14"""

import copy
import dataclasses
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, TypedDict
from zoneinfo import ZoneInfo

import msgspec
import pydantic
import pytest

from actors import Down, Durable, LargeDict, System, migration
from actors.durable.unknown_data import MIN_PRUNED
from actors.testing import MemoryStore
from tests.actors.durable.holder import Act, act, define_actor, read_value, write_value


@dataclass
class Old:
    sku: str
    count: int = 1


@dataclass
class New(Old):
    note: str = ""


@dataclass(frozen=True)
class FrozenOld:
    sku: str
    count: int = 1


@dataclass(frozen=True)
class FrozenNew(FrozenOld):
    note: str = ""


class OldStruct(msgspec.Struct):
    sku: str
    count: int = 1


class NewStruct(OldStruct):
    note: str = ""


class OldArray(OldStruct, array_like=True):
    pass


class NewArray(OldArray):
    note: str = ""


class OldModel(pydantic.BaseModel):
    sku: str
    count: int = 1
    at: datetime = datetime(2027, 1, 1, tzinfo=ZoneInfo("Europe/Paris"))


class NewModel(OldModel):
    note: str = ""


class OldDict(TypedDict):
    sku: str
    count: int


class NewDict(OldDict):
    note: str


KINDS = {
    "dataclass": (Old, New),
    "struct": (OldStruct, NewStruct),
    "array": (OldArray, NewArray),
    "model": (OldModel, NewModel),
    "TypedDict": (OldDict, NewDict),
}
APPLE, PEAR, PLUM = ("apple", 1, "red"), ("pear", 1, "ripe"), ("plum", 1, "blue")


def build(cls, sku, count, note):
    return cls(sku=sku, count=count, note=note)


def describe(item):
    return tuple(
        item.get(name, default) if isinstance(item, dict) else getattr(item, name)
        for name, default in (("sku", ""), ("count", 0), ("note", ""))
    )


def set_count(item, count):
    item.update(count=count) if isinstance(item, dict) else setattr(item, "count", count)


def replace_count(item, count):
    if isinstance(item, pydantic.BaseModel):
        return item.model_copy(update={"count": count})
    return {**item, "count": count} if isinstance(item, dict) else copy.replace(item, count=count)


async def change(store, annotation, *steps, initial=None, **members):
    """One instance handles a message for each step, which gets the actor."""
    remaining = iter(steps)
    cls = define_actor(annotation, initial, lambda actor: next(remaining)(actor) and None, **members)
    async with System(store=store) as system:
        ref = await system.spawn(cls, name="holder")
        for _ in steps:
            await ref.ask(Act())


def change_in_place(actor):
    set_count(actor.value[1], 5)


def change_all_and_reverse(actor):
    for item in actor.value:
        set_count(item, 5)
    actor.value.reverse()


def replace_one(actor):
    actor.value[1] = replace_count(actor.value[1], 5)


def replace_all_and_reverse(actor):
    actor.value = [replace_count(item, 5) for item in reversed(actor.value)]


def remove_one_and_change_the_next(actor):
    del actor.value[0]
    set_count(actor.value[0], 5)


def copy_all(actor):
    actor.value = copy.deepcopy(actor.value)
    set_count(actor.value[1], 5)


@pytest.mark.parametrize("kind", KINDS)
async def test_a_changed_item_of_a_list_keeps_its_unknown_fields(kind):
    old, new = KINDS[kind]
    changed = [APPLE, ("pear", 5, "ripe"), PLUM]
    reversed_ = [("plum", 5, "blue"), ("pear", 5, "ripe"), ("apple", 5, "red")]
    for steps, expected in [
        ([change_in_place], changed),
        ([replace_one], changed),
        ([copy_all], changed),
        ([change_all_and_reverse], reversed_),
        ([replace_all_and_reverse], reversed_),
        ([replace_one, replace_all_and_reverse], reversed_),
        ([remove_one_and_change_the_next], changed[1:]),
    ]:
        store = MemoryStore()
        await write_value(store, list[new], [build(new, *item) for item in (APPLE, PEAR, PLUM)], [])
        await change(store, list[old], *steps, initial=[])
        assert list(map(describe, await read_value(store, list[new], []))) == expected, steps


async def store_items(*items):
    store = MemoryStore()
    await write_value(store, list[New], [New(*item) for item in items], [])
    return store


async def test_a_new_item_inherits_nothing():
    def slide(actor):
        actor.value = [*actor.value[1:], Old("fig")]

    def borrow(actor):
        actor.value.append(Old(actor.value[0].sku, 2))

    store = await store_items(APPLE, PEAR)
    await change(store, list[Old], slide, borrow, initial=[])
    assert await read_value(store, list[New], []) == [New(*PEAR), New("fig"), New("pear", 2)]


async def test_items_that_the_older_class_cannot_tell_apart_keep_their_own_fields():
    store = await store_items(APPLE, ("apple", 1, "green"))
    await change(store, list[Old], lambda actor: actor.value.pop(0), initial=[])
    assert await read_value(store, list[New], []) == [New("apple", 1, "green")]


@pytest.mark.parametrize("item", [Old("fig"), Old("pear", 5)])
async def test_an_item_that_may_be_new_or_a_copy_is_refused_and_nothing_is_lost(item):
    store = await store_items(APPLE, PEAR)
    with pytest.raises(Down, match=r"Holder.*value.*change the item in place.*delete them in a migration"):
        await change(store, list[Old], lambda actor: actor.value.__setitem__(1, item), initial=[])
    assert await read_value(store, list[New], []) == [New(*APPLE), New(*PEAR)]


async def test_the_remedies_of_the_refusal_work():
    @migration(1, defaults=True)
    def drop_notes(saved):
        return {"value": [{"sku": item["sku"], "count": item["count"]} for item in saved["value"]]}

    store = await store_items(APPLE, PEAR)
    await change(
        store, list[Old], lambda actor: actor.value.pop(), lambda actor: actor.value.append(Old("fig")), initial=[]
    )
    assert await read_value(store, list[New], []) == [New(*APPLE), New("fig")]
    members = {"initial": [], "drop_notes": staticmethod(drop_notes)}
    await change(store, list[Old], lambda actor: setattr(actor, "value", [Old("kiwi")]), **members)
    assert await read_value(store, list[Old], **members) == [Old("kiwi")]


async def test_an_item_whose_newer_fields_were_never_set_can_be_replaced():
    store = MemoryStore()
    await write_value(store, list[Old], [Old("apple")], [])
    assert await read_value(store, list[New], []) == [New("apple")]
    await write_value(store, list[Old], [Old("fig")], [])
    assert await read_value(store, list[New], []) == [New("fig")]


async def test_a_migration_still_tells_the_set_fields_of_a_changed_item_from_hidden_defaults():
    """SEMANTICS 22.20"""
    seen = []

    @dataclass
    class Newest(New):
        label: str = ""

    @migration(1, defaults=False)
    def look(saved):
        seen.append(copy.deepcopy(saved["value"]))
        return saved

    store = await store_items(APPLE, PEAR)
    await read_value(store, list[Newest], [])
    await change(store, list[Old], change_in_place, replace_all_and_reverse, initial=[])
    await read_value(store, list[Newest], [], look=staticmethod(look))
    assert seen == [[{"sku": "pear", "count": 5, "note": "ripe"}, {"sku": "apple", "count": 5, "note": "red"}]]


@pytest.mark.parametrize("move", [lambda item: item, lambda item: dataclasses.replace(item)])
async def test_an_item_keeps_its_fields_in_another_field(move):
    def define(cls):
        return {"__annotations__": {"archive": Durable[dict[str, cls]], "value": Durable[list[cls]]}}

    def archive(actor):
        actor.archive["first"] = move(actor.value.pop(0))

    store, found = await store_items(APPLE, PEAR), []
    await change(store, None, archive, initial=[], **define(Old))
    await change(store, None, lambda actor: found.extend([actor.archive, actor.value]), initial=[], **define(New))
    assert found == [{"first": New(*APPLE)}, [New(*PEAR)]]


async def test_a_copy_in_another_list_keeps_its_fields_after_the_lists_were_rebuilt():
    def rebuild(actor):
        actor.value = {key: list(items) for key, items in actor.value.items()}

    def move_copy(actor):
        rebuild(actor)
        actor.value["a"].append(replace_count(actor.value["b"][0], 5))
        actor.value["b"] = []

    store = MemoryStore()
    await write_value(store, dict[str, list[New]], {"a": [New(*APPLE)], "b": [New(*PEAR)]}, {})
    await change(store, dict[str, list[Old]], rebuild, move_copy, initial={})
    expected = {"a": [New(*APPLE), New("pear", 5, "ripe")], "b": []}
    assert await read_value(store, dict[str, list[New]], {}) == expected


async def test_values_that_swap_their_keys_take_their_fields_along():
    def swap(actor):
        actor.value["a"], actor.value["b"] = actor.value["b"], actor.value["a"]

    store = MemoryStore()
    await write_value(store, dict[str, New], {"a": New(*APPLE), "b": New(*PEAR)}, {})
    await change(store, dict[str, Old], swap, initial={})
    assert await read_value(store, dict[str, New], {}) == {"a": New(*PEAR), "b": New(*APPLE)}


async def test_items_of_nested_lists_keep_their_fields():
    def rebuild(actor):
        actor.value = [(name, [replace_count(item, 5) for item in row]) for name, row in actor.value]

    store = MemoryStore()
    await write_value(store, list[tuple[str, list[New]]], [("top", [New(*APPLE)]), ("low", [New(*PEAR)])], [])
    await change(store, list[tuple[str, list[Old]]], rebuild, initial=[])
    expected = [("top", [New("apple", 5, "red")]), ("low", [New("pear", 5, "ripe")])]
    assert await read_value(store, list[tuple[str, list[New]]], []) == expected


async def test_the_members_of_a_set_keep_their_own_fields():
    def replace_member(actor):
        member = next(member for member in actor.value if member.sku == "sku-3")
        actor.value = actor.value - {member} | {replace_count(member, 5)}

    store = MemoryStore()
    members = {FrozenNew(f"sku-{number}", 1, f"note-{number}") for number in range(20)} | {
        FrozenNew("sku-0", 1, "twin")
    }
    await write_value(store, set[FrozenNew], members, set())
    await change(store, set[FrozenOld], lambda actor: actor.value.add(FrozenOld("fig")), replace_member, initial=set())
    expected = members - {FrozenNew("sku-3", 1, "note-3")} | {FrozenNew("sku-3", 5, "note-3"), FrozenNew("fig")}
    assert await read_value(store, set[FrozenNew], set()) == expected


async def test_another_class_of_a_union_inherits_nothing():
    class Text(msgspec.Struct, tag="text"):
        sku: str

    class NewText(Text, tag="text"):
        note: str = ""

    class Image(msgspec.Struct, tag="image"):
        sku: str

    class NewImage(Image, tag="image"):
        note: str = ""

    store = MemoryStore()
    await write_value(store, NewText | NewImage | None, NewText("apple", "red"))
    await write_value(store, Text | Image | None, Image("fig"))
    assert await read_value(store, NewText | NewImage | None) == NewImage("fig")


@dataclass
class OldCart:
    lines: list[Old] = field(default_factory=list)


@dataclass
class NewCart:
    lines: list[New] = field(default_factory=list)


async def test_lists_in_a_large_dict_keep_their_fields_and_are_not_examined_again():
    examined = []

    def change_cart(actor: Any):
        set_count(actor.value[number := len(examined)].lines[0], 5)
        actor.value[number].lines[1] = replace_count(actor.value[number].lines[1], 6)
        examined.append(len(actor.context._interceptors[0]._state._large["value"]._kept))

    store, carts = MemoryStore(), []
    await write_value(store, LargeDict[int, NewCart], {key: NewCart([New(*APPLE), New(*PEAR)]) for key in range(4)}, {})
    for _ in range(2):  # The first start decodes all entries, and the second none.
        await change(store, LargeDict[int, OldCart], change_cart, change_cart, initial={})
    await act(store, define_actor(LargeDict[int, NewCart], {}, lambda actor: carts.extend(actor.value.values())))
    assert carts == [NewCart([New("apple", 5, "red"), New("pear", 6, "ripe")])] * 4
    assert examined == [0] * 4


async def test_objects_that_the_actor_has_dropped_are_forgotten():
    sizes = []

    def add_and_remove(actor):
        actor.value[1:] = [Old(f"sku-{len(sizes)}-{number}") for number in range(40)]
        sizes.append(len(actor.context._interceptors[0]._state._field_codec.unknown.origins))

    store = await store_items(APPLE)
    await change(store, list[Old], *[add_and_remove] * 20, initial=[])
    assert max(sizes) < 2 * MIN_PRUNED
    assert (await read_value(store, list[New], []))[0] == New(*APPLE)
