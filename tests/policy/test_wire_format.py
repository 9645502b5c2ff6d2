"""The messages and stored structures of all releases keep their encoded form."""

import pytest

from tools.wire_format import describe_messages, find_incompatibilities, import_message_classes, read_entries


def test_no_released_entry_is_missing_or_newly_required():
    released = read_entries()
    assert len(released) > 1500
    advice = "Stored data or members of the last release need these entries. A new field needs a default."
    assert find_incompatibilities(released, set(describe_messages())) == [], advice


def test_every_message_class_has_an_explicit_wire_name():
    classes = import_message_classes()
    assert len(classes) > 100
    unnamed = [f"{cls.__module__}.{cls.__qualname__}" for cls in classes if cls.__wire_name__ is None]
    assert unnamed == [], 'add wire_name="..." to each class; the name must never change after a release'


@pytest.mark.parametrize(
    ("released", "current", "is_compatible"),
    [
        (["field a.Put key"], ["field a.Put key required"], False),
        (["field a.Put key required"], ["field a.Put key"], True),
        (["field a.Put key"], ["field a.Put name"], False),
        ([], ["field a.Put key required"], False),
        ([], ["field a.Put key"], True),
        ([], ["message a.Get", "field a.Get key required"], True),
    ],
)
def test_only_changes_that_break_a_reader_are_reported(released, current, is_compatible):
    assert (find_incompatibilities({"message a.Put", *released}, {"message a.Put", *current}) == []) is is_compatible
