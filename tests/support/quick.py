"""The pytest plugin of ``make test``, which leaves out every test with one of ``MARKS``.

A module whose ``pytestmark`` begins with such a mark is not even imported. That saves time, and allows the module to
import packages that ``make test`` does not install.
"""

import gc
import re

import pytest

MARKS = ("medium", "slow", "e2e", "nightly", "operators", "engines", "vm")
MODULE_MARK = re.compile(rf"^pytestmark = \[?\s*pytest\.mark\.({'|'.join(MARKS)})\b", re.MULTILINE)


def pytest_configure(config):
    if "-m" in config.invocation_params.args:
        raise pytest.UsageError("make test runs only unmarked tests. To select marks, run .venv/bin/pytest -m MARKS.")
    config.option.markexpr = f"not ({' or '.join(MARKS)})"


def pytest_ignore_collect(collection_path):
    if collection_path.match("test_*.py") and MODULE_MARK.search(collection_path.read_text(encoding="utf-8")):
        return True
    return None


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Keep the garbage collector from examining the imported modules again and again."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()
