"""Caches keep their usual entries, and only a limited amount of large entries."""

import sys

import pytest

from orchestrator.apimachinery.bounded_cache import BoundedDict, bounded_cache
from orchestrator.apimachinery.interned import intern_revision


@pytest.mark.parametrize(("size", "most_entries"), [(1, 100), (1000, 3), (10_000, 1)])
@pytest.mark.parametrize("build_arguments", [lambda text: [text], lambda text: ["a", (text,)]])
def test_a_cache_holds_fewer_entries_if_they_are_large(size, most_entries, build_arguments):
    cached, table, counts = bounded_cache(100, 25)(lambda *args: object()), BoundedDict(100, 25), []
    for number in range(300):
        arguments = tuple(build_arguments(str(number).ljust(size)))
        assert cached(*arguments) is cached(*arguments)
        assert table.put(arguments, number) == table[arguments]
        counts.append((cached.cache_info().currsize, len(table)))
    assert [max(column) for column in zip(*counts, strict=True)] == [most_entries] * 2


def test_an_old_version_of_a_large_object_is_released():
    first = bytes(1 << 20)
    references = sys.getrefcount(first)
    intern_revision(1, (first,))
    for revision in range(2, 36):
        intern_revision(revision, (bytes([revision]) * len(first),))
    remaining = sys.getrefcount(first)
    assert remaining == references
