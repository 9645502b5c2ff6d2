"""The pytest plugin for the mark ``nightly_except``, which keeps a sample of a test's cases in CI."""

import pytest


@pytest.hookimpl(tryfirst=True)  # Before pytest selects tests by their marks.
def pytest_collection_modifyitems(items):
    """A test without a case of the sample keeps all its cases, so renaming a case cannot remove the test from CI."""
    sample = set(filter(is_in_sample, items))
    sampled_functions = {item.function for item in sample}
    for item in items:
        if item not in sample and getattr(item, "function", None) in sampled_functions:
            item.add_marker("nightly")


def is_in_sample(item):
    mark = item.get_closest_marker("nightly_except")
    return (
        bool(mark) and hasattr(item, "callspec") and any(f"-{part}-" in f"-{item.callspec.id}-" for part in mark.args)
    )
