"""Comparing and merging the versions of a stored value."""

import msgspec
import pytest

from actors import System
from actors.durable.migrations.hidden_defaults import HiddenDefaults
from actors.durable.migrations.plain_data import list_extra_paths, walk_paths
from actors.durable.unknown_data import UnknownData

encode = msgspec.msgpack.encode


@pytest.fixture
async def codec():
    async with System() as system:
        yield system.codec


def test_paths_include_items_and_class_names_but_no_other_entries_of_the_library():
    value = [{"//class": "Text", "//unset": ["a"], "a": 1}]
    assert list(walk_paths(value, "x")) == ["x", "x[]", "x[]:Text", "x[].a"]


@pytest.mark.parametrize(
    ("value", "other", "paths"),
    [([1, 2], [1], ["x[1]"]), ({"a": 1}, 1, []), (1, {"a": 1}, []), ([1], 1, []), (1, [1], [])],
)
def test_a_value_of_another_shape_has_no_extra_paths_but_a_longer_array_has(codec, value, other, paths):
    assert list_extra_paths(codec, encode(value), encode(other), "x") == paths


@pytest.mark.parametrize(
    ("stored", "known", "current", "merged"),
    [
        ({"deleted": 1, "unknown": 2}, {"deleted": 1}, {}, {"unknown": 2}),
        ({"omitted": 0}, {}, {"omitted": 5}, {"omitted": 5}),
        ({"//unset": ["a", "b"], "b": 2}, {"//unset": ["a"]}, {"//unset": []}, {"//unset": [], "b": 2}),
        ({"unknown": 2}, {}, None, None),
        ([1], [1], None, None),
        (None, {"a": 1}, {"a": 2}, {"a": 2}),
        ({"a": 1}, None, {"a": 2}, {"a": 2}),
        (None, [1], [2], [2]),
        ([1], None, [2], [2]),
    ],
)
def test_unknown_data_never_overrides_a_change(codec, stored, known, current, merged):
    assert UnknownData(codec).merge(current, *map(encode, (stored, known, current))) == encode(merged)


@pytest.mark.parametrize(
    ("written", "complete", "migrate", "restored"),
    [
        ({"a": 1}, {"a": 1, "id": 7, "//unset": ["id"]}, lambda data: {"b": 1}, {"b": 1, "id": 7}),
        ({"a": 1, "b": {}}, {"a": 1, "b": {"a": 2}}, lambda data: {"b": {}}, {"b": {"a": 2}}),
        ({"a": [1]}, {"a": [1, 7]}, lambda data: {"b": data["a"]}, {"b": [1, 7]}),
        ({"a": {}, "b": []}, {"a": 1, "b": 1}, lambda data: {"a": {"c": 1}}, {"a": {"c": 1}}),
        ({"a": 1, "b": 1}, {"a": {"c": 1}, "b": [1]}, lambda data: {"a": {"d": 1}}, {"a": {"d": 1}}),
    ],
    ids=["kept", "deleted namesake", "array", "normalized to scalars", "normalized from scalars"],
)
def test_hidden_defaults_return_unless_the_migration_has_dealt_with_them(codec, written, complete, migrate, restored):
    hidden = HiddenDefaults(codec, encode(written), encode(complete), are_shown=False)
    assert hidden.split(migrate(hidden.build_input()))[1] == restored
