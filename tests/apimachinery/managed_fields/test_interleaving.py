"""Merged lists have structured-merge-diff's order."""

import pytest

from orchestrator.apimachinery.managed_fields.interleaving import interleave


@pytest.mark.parametrize(
    ("live", "applied", "merged"),
    [
        ("", "AB", "AB"),
        ("ab", "", "ab"),
        ("abc", "CA", "bCA"),
        ("abc", "AXC", "AbXC"),
        ("axb", "BA", "xBA"),
    ],
)
def test_shared_elements_keep_the_applied_order_and_live_ones_precede_their_successor(
    live: str, applied: str, merged: str
) -> None:
    applied_keys = dict.fromkeys(applied.lower())
    elements = interleave([(key, key) for key in live], list(applied_keys), str.upper, applied_keys)
    assert "".join(elements) == merged
