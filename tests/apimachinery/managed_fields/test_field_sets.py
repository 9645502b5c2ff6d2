"""Set operations on field sets."""

from typing import Any

from hypothesis import given
from hypothesis import strategies as st

from orchestrator.apimachinery.managed_fields.field_sets import (
    difference,
    format_path,
    intersection,
    iter_member_paths,
    remove_subtrees,
    sort_field_set,
    union,
)

KEYS = st.sampled_from(["f:a", "f:b", 'k:{"name":"x"}', 'v:"y"'])
PATHS = st.sets(st.lists(KEYS, min_size=1, max_size=3).map(tuple), max_size=6)


def build_field_set(members: set[tuple[str, ...]]) -> dict[str, Any]:
    result: dict[str, Any] = {}
    for path in members:
        node: dict[str, Any] = {}
        for key in reversed(path):
            node = {key: node}
        result = union(result, node)
    return result


@given(PATHS, PATHS)
def test_sets_of_fields_behave_as_sets_of_paths(left: set[tuple[str, ...]], right: set[tuple[str, ...]]) -> None:
    left_set, right_set = build_field_set(left), build_field_set(right)
    assert set(iter_member_paths(union(left_set, right_set))) == left | right
    assert set(iter_member_paths(difference(left_set, right_set))) == left - right
    assert set(iter_member_paths(intersection(left_set, right_set))) == left & right


@given(PATHS, PATHS)
def test_without_also_removes_the_descendants_of_a_member(
    left: set[tuple[str, ...]], right: set[tuple[str, ...]]
) -> None:
    remaining = {path for path in left if not any(path[: len(removed)] == removed for removed in right)}
    assert set(iter_member_paths(remove_subtrees(build_field_set(left), build_field_set(right)))) == remaining


def test_paths_read_as_structured_merge_diff_writes_them() -> None:
    path = ("f:spec", "f:ports", 'k:{"port":80,"protocol":"TCP"}', "f:name")
    assert format_path(path) == '.spec.ports[port=80,protocol="TCP"].name'
    assert format_path(("f:a", 'v:"x"')) == '.a[="x"]'


def test_a_set_is_written_in_the_order_of_kubernetes() -> None:
    ports = ['k:{"port":443}', 'k:{"port":80}']
    ordered = sort_field_set({"v:x": {}, ports[0]: {}, ports[1]: {"f:name": {}, ".": {}, "f:image": {}}, "f:b": {}})
    assert list(ordered) == ["f:b", ports[1], ports[0], "v:x"]
    assert list(ordered[ports[1]]) == [".", "f:image", "f:name"]
