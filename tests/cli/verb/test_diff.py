"""The lines of ``podium diff``."""

import pytest

from orchestrator.cli.verb.diff import MAX_FIELDS_PER_OBJECT, format_diff


@pytest.mark.parametrize("complete", [False, True])
def test_a_diff_shows_every_changed_field_or_counts_the_rest(complete):
    keys = [f"key{number}" for number in range(MAX_FIELDS_PER_OBJECT + 3)]
    before, after = ({"configmap/a": {"metadata": {}, "data": dict.fromkeys(keys, value)}} for value in "12")
    title, *fields, last = format_diff(before, after, complete=complete)
    assert title == "configmap/a changed"
    assert len(fields) == (len(keys) - 1 if complete else MAX_FIELDS_PER_OBJECT)
    assert (last == "  and 3 more fields") != complete
