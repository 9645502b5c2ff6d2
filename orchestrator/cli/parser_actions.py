"""Lists the arguments and subcommands of a parser, for which argparse has no public method."""

from __future__ import annotations

import argparse
from collections.abc import Mapping


def list_actions(parser: argparse.ArgumentParser) -> list[argparse.Action]:
    """The parser's actions. They are found by their type, because the name of their list is private."""
    lists = (value for value in vars(parser).values() if isinstance(value, list))
    return [item for items in lists for item in items if isinstance(item, argparse.Action)]


def list_subparsers(action: argparse.Action) -> list[argparse.ArgumentParser]:
    choices = action.choices.values() if isinstance(action.choices, Mapping) else ()
    return [choice for choice in choices if isinstance(choice, argparse.ArgumentParser)]
