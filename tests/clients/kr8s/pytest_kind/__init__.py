"""In place of pytest-kind, with which the tests of kr8s create a cluster: that of ``podium test``."""

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--keep-cluster", action="store_true", default=True)
