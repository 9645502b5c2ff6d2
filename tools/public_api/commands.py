"""Describes the commands of ``podium`` with their flags and arguments, from their parsers."""

from __future__ import annotations

import argparse
import contextlib
import io
import pkgutil
import re
import tomllib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NoReturn

import pytest


class ParserBuilt(Exception):
    """Stops a command when its parser is complete, before the command runs."""

    def __init__(self, parser: argparse.ArgumentParser) -> None:
        self.parser = parser


def describe_commands(root: Path) -> Iterator[str]:
    """Describe each command that ``podium help`` lists."""
    main = pkgutil.resolve_name(tomllib.loads((root / "pyproject.toml").read_text())["project"]["scripts"]["podium"])
    with contextlib.redirect_stdout(io.StringIO()) as usage:
        main(["help"])
    for command in re.findall(r"^  ([a-z][\w-]*) ", usage.getvalue(), re.MULTILINE):
        yield from _describe_parser(command, capture_parser(main, command))


def capture_parser(main: Callable[[list[str]], int], command: str) -> argparse.ArgumentParser:
    def stop_command(parser: argparse.ArgumentParser, *_: object) -> NoReturn:
        raise ParserBuilt(parser)

    with pytest.MonkeyPatch.context() as patch:
        for method in ("parse_known_args", "parse_known_intermixed_args", "parse_intermixed_args", "parse_args"):
            patch.setattr(argparse.ArgumentParser, method, stop_command)
        with pytest.raises(ParserBuilt) as stop:
            main([command, "--help"])
    return stop.value.parser


def _describe_parser(command: str, parser: argparse.ArgumentParser) -> Iterator[str]:
    yield f"command {command}"
    positionals = [action for action in parser._actions if not action.option_strings]
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for subcommand, subparser in action.choices.items():
                yield from _describe_parser(f"{command} {subcommand}", subparser)
        elif not isinstance(action, argparse._HelpAction):
            is_required = action.required and action.nargs not in ("*", argparse.REMAINDER)
            for flag in action.option_strings or [f"${positionals.index(action) + 1}"]:
                yield f"flag {command} {flag}{' required' if is_required else ''}"
                if type(action.default) in (int, float, str) and action.default not in ("", argparse.SUPPRESS):
                    yield f"default {command} {flag} {action.default!r}"
                yield from (f"choice {command} {flag} {choice}" for choice in action.choices or ())
