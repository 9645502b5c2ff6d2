"""The pytest plugin of ``make test``, which selects the unit tests and says what it has left out.

With ``--quick``, it also leaves out the medium tests. A module that ``medium.txt`` lists as a whole, or whose
``pytestmark`` begins with an excluded mark, is then not even imported. That saves time, and allows the module to
import packages outside the dependency group ``test``.
"""

import os
import re
from collections import Counter

import pytest

from tests.support.medium import OTHER_SUITES, is_listed

MODULE_MARK = re.compile(rf"^pytestmark = \[?\s*pytest\.mark\.(dev_packages|{'|'.join(OTHER_SUITES)})\b", re.MULTILINE)
LEFT_OUT = pytest.StashKey[dict]()


def pytest_addoption(parser):
    parser.addoption("--quick", action="store_true", help="leave out the medium tests")


def pytest_configure(config):
    if "-m" in config.invocation_params.args:
        raise pytest.UsageError("make test runs only unit tests. To select marks, run .venv/bin/pytest -m MARKS.")
    marks = ("medium", *OTHER_SUITES) if config.option.quick else OTHER_SUITES
    config.option.markexpr = f"not ({' or '.join(marks)})"
    config.stash[LEFT_OUT] = {}


def pytest_ignore_collect(collection_path, config):
    if config.option.quick and collection_path.match("test_*.py"):
        module = os.path.relpath(collection_path, config.rootpath)
        if is_listed(config, module) or MODULE_MARK.search(collection_path.read_text(encoding="utf-8")):
            return True
    return None


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(config, items):
    collected = [] if config.option.quick else list(items)
    yield
    suites = (next(filter(item.get_closest_marker, reversed(OTHER_SUITES)), None) for item in collected)
    config.stash[LEFT_OUT] = dict(Counter(filter(None, suites)))
    if hasattr(config, "workeroutput"):
        config.workeroutput["left_out"] = config.stash[LEFT_OUT]


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node):
    """With pytest-xdist, only the workers collect tests."""
    node.config.stash[LEFT_OUT].update(getattr(node, "workeroutput", {}).get("left_out", {}))


def pytest_terminal_summary(terminalreporter, config):
    if config.option.quick:
        terminalreporter.line("These were the quick unit tests. `make test-medium` runs the other unit tests.")
    elif counts := ", ".join(f"{count} {mark}" for mark, count in config.stash[LEFT_OUT].items()):
        terminalreporter.line(f'Tests left out: {counts}. `.venv/bin/pytest -m "" PATH` includes them.', yellow=True)
