"""The option ``--podium-seed`` and its alias ``--seed``. PYTEST_DONT_REWRITE"""

from __future__ import annotations

import argparse
from contextlib import suppress

import pytest

from pytest_podium.loading import describe_hidden_package


def add_option(parser: pytest.Parser) -> None:
    text = "run the tests of Podium clusters with this seed (or: random)"
    parser.addoption("--podium-seed", type=_parse_seed, default=None, metavar="SEED", help=text)


def add_alias(parser: pytest.Parser) -> None:
    with suppress(ValueError, argparse.ArgumentError):  # The project has its own option.
        parser.addoption("--seed", dest="podium_seed", type=_parse_seed, default=None, help=argparse.SUPPRESS)


def add_alias_if_used(parser: pytest.Parser, arguments: list[str]) -> None:
    """Add ``--seed`` only if pytest would refuse it, because a conftest.py that is loaded later may add it too."""
    with suppress(pytest.UsageError):  # pytest reports it when it parses the arguments again.
        if _has_alias(arguments) and _has_alias(parser.parse_known_and_unknown_args(arguments)[1]):
            add_alias(parser)


def share_with_actors_plugin(config: pytest.Config) -> None:
    """The actor library's plugin owns ``--seed`` and seeds the event loops, so both options must agree."""
    if config.pluginmanager.has_plugin("actors.testing.plugin"):
        if config.getoption("--podium-seed") is None:
            config.option.podium_seed = config.getoption("--seed")
        config.option.seed = config.option.podium_seed


def _has_alias(arguments: list[str]) -> bool:
    return any(str(argument).partition("=")[0] == "--seed" for argument in arguments)


def _parse_seed(text: str) -> int:
    if problem := describe_hidden_package():
        raise argparse.ArgumentTypeError(problem)
    from actors.testing.seed import parse_seed

    try:
        return parse_seed(text)
    except ValueError:
        raise argparse.ArgumentTypeError(f"expected a number or 'random', found {text!r}") from None
