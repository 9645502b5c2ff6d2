"""The option ``--podium-seed``. PYTEST_DONT_REWRITE"""

import argparse

import pytest

from pytest_podium.loading import describe_hidden_package


def add_option(parser: pytest.Parser) -> None:
    text = "run the tests of Podium clusters with this seed (or: random)"
    parser.addoption("--podium-seed", type=_parse_seed, default=None, metavar="SEED", help=text)


def share_with_actors_plugin(config: pytest.Config) -> None:
    """The actor library's plugin owns ``--seed`` and seeds the event loops, so both options must agree."""
    if config.pluginmanager.has_plugin("actors.testing.plugin"):
        if config.getoption("--podium-seed") is None:
            config.option.podium_seed = config.getoption("--seed")
        config.option.seed = config.option.podium_seed


def _parse_seed(text: str) -> int:
    if problem := describe_hidden_package():
        raise argparse.ArgumentTypeError(problem)
    from actors.testing.seed import parse_seed

    try:
        return parse_seed(text)
    except ValueError:
        raise argparse.ArgumentTypeError(f"expected a number or 'random', found {text!r}") from None
