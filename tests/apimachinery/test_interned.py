"""Equal parts of objects share one bytes object."""

from collections.abc import Iterator

import pytest

from orchestrator.apimachinery import interned
from orchestrator.apimachinery.interned import MAX_REVISIONS, MIN_BYTES, intern_revision


@pytest.fixture(autouse=True)
def nothing_known() -> Iterator[None]:
    interned.clear_intern_caches()
    yield
    interned.clear_intern_caches()


def make_parts(*words: str) -> tuple[bytes, ...]:
    """New bytes objects at each call, long enough to be interned."""
    return tuple([word.encode() * MIN_BYTES for word in words])


def compare_identities(first: tuple[bytes, ...], second: tuple[bytes, ...]) -> list[bool]:
    return [a is b for a, b in zip(first, second, strict=True)]


def test_the_second_reader_of_a_revision_gets_the_same_bytes_objects() -> None:
    first = intern_revision(7, make_parts("m", "s", "r"))
    assert intern_revision(7, make_parts("m", "s", "r")) is first


def test_equal_parts_of_different_revisions_are_shared() -> None:
    first = intern_revision(7, make_parts("m", "s", "r"))
    assert compare_identities(intern_revision(8, make_parts("m2", "s", "r")), first) == [False, True, True]


def test_different_parts_at_the_same_revision_are_kept_apart() -> None:
    first = intern_revision(7, make_parts("m", "s", "r"))
    second = intern_revision(7, make_parts("m", "other", "r"))
    assert second == make_parts("m", "other", "r")
    assert compare_identities(second, first) == [True, False, True]


def test_unchanged_parts_are_shared_with_the_previous_revision() -> None:
    before = make_parts("m", "s", "r")
    assert compare_identities(intern_revision(8, make_parts("m2", "s", "r"), before), before) == [False, True, True]


def test_short_parts_are_not_interned() -> None:
    short = b"x" * (MIN_BYTES - 1)
    assert intern_revision(1, (short,))[0] is short


def test_an_old_revision_is_found_by_its_parts() -> None:
    first = intern_revision(1, make_parts("m"))
    for revision in range(2, 2 * MAX_REVISIONS + 2):
        intern_revision(revision, (b"",))
    again = intern_revision(1, make_parts("m"))
    assert again is not first
    assert compare_identities(again, first) == [True]
