"""Renders the reference of the ``podium`` command from its argument parsers.

The page does not use the help that argparse formats, because its layout differs between versions of Python.
"""

import argparse
import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from typing import NoReturn

import pytest

from orchestrator.cli.main import index_commands, main

INTRODUCTION = """# Commands

This page lists every command with its arguments. In a terminal, run `podium help` or `podium COMMAND --help`."""
MIN_SHARING_COMMANDS = 5
"""The page explains an option only once if it has the same meaning in this many commands."""
CONNECTION_FLAGS = tuple(
    f"`--{name}`" for name in ("kubeconfig", "context", "cluster", "request-timeout", "as", "as-group", "as-uid")
)
ESCAPES = {"*": r"\*", "|": r"\|", "<": "&lt;"}


class ParserBuilt(Exception):
    """Stops a command when its parser is complete, before the command runs."""

    def __init__(self, parser: argparse.ArgumentParser) -> None:
        self.parser = parser


def capture_parser(main: Callable[[list[str]], int], command: str) -> argparse.ArgumentParser:
    def stop_command(parser: argparse.ArgumentParser, *_: object) -> NoReturn:
        raise ParserBuilt(parser)

    with pytest.MonkeyPatch.context() as patch:
        for method in ("parse_known_args", "parse_known_intermixed_args", "parse_intermixed_args", "parse_args"):
            patch.setattr(argparse.ArgumentParser, method, stop_command)
        with pytest.raises(ParserBuilt) as stop:
            main([command, "--help"])
    return stop.value.parser


def render_commands() -> str:
    commands = index_commands().values()
    parsers = {command.name: capture_parser(main, command.name) for command in commands}
    shared = _list_shared_actions(parsers.values())
    connection = f"The *connection options* are {', '.join(CONNECTION_FLAGS)}."
    sections = [INTRODUCTION, "## Shared options", _render_table(shared), connection]
    for group in dict.fromkeys(command.group for command in commands):
        sections.append(f"## {group.capitalize()}")
        for command in commands:
            if command.group == group:
                sections += _render_parser(f"podium {command.name}", parsers[command.name], None, shared)
    return "\n\n".join(sections)


def _list_options(parser: argparse.ArgumentParser) -> Iterator[argparse.Action]:
    """Yield the visible options of a command and of its subcommands."""
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for subparser in dict.fromkeys(action.choices.values()):
                yield from _list_options(subparser)
        elif action.option_strings and action.help != argparse.SUPPRESS and action.dest != "help":
            yield action


def _list_shared_actions(parsers: Iterable[argparse.ArgumentParser]) -> list[argparse.Action]:
    """If a flag has several meanings, only the most frequent meaning is shared."""
    options = [option for parser in parsers for option in _list_options(parser)]
    counts = Counter(map(_render_row, options))
    options.sort(key=lambda option: counts[_render_row(option)])
    by_flag = {option.option_strings[-1]: option for option in options}
    return [option for _, option in sorted(by_flag.items()) if counts[_render_row(option)] >= MIN_SHARING_COMMANDS]


def _render_parser(
    name: str, parser: argparse.ArgumentParser, summary: str | None, shared: list[argparse.Action]
) -> Iterator[str]:
    """Yield the paragraphs about a command, followed by those about its subcommands."""
    actions = [
        action
        for action in parser._actions
        if action.help != argparse.SUPPRESS
        and not isinstance(action, argparse._HelpAction | argparse._SubParsersAction)
    ]
    shared_rows = {_render_row(action) for action in shared}
    yield f"### {name}"
    if description := parser.description or summary:
        yield _escape_text(description[0].upper() + description[1:].removesuffix(".") + ".")
    if own := [action for action in actions if _render_row(action) not in shared_rows]:
        yield _render_table(own)
    if flags := [f"`{action.option_strings[-1]}`" for action in actions if action not in own]:
        if set(CONNECTION_FLAGS) <= set(flags):
            flags = [*(flag for flag in flags if flag not in CONNECTION_FLAGS), "[connection options](#shared-options)"]
        yield f"Shared options: {', '.join(flags)}"
    if parser.epilog:
        yield _escape_text(parser.epilog)
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            summaries = {choice.dest: choice.help for choice in action._choices_actions}
            names_by_parser = {}
            for subcommand, subparser in action.choices.items():
                names_by_parser.setdefault(subparser, subcommand)  # An alias has the parser of its command.
            for subparser, subcommand in names_by_parser.items():
                yield from _render_parser(f"{name} {subcommand}", subparser, summaries.get(subcommand), shared)


def _render_table(actions: Iterable[argparse.Action]) -> str:
    ordered = sorted(actions, key=lambda action: bool(action.option_strings))
    return "\n".join(["| Argument | Meaning |", "|---|---|", *map(_render_row, ordered)])


def _render_row(action: argparse.Action) -> str:
    meaning = " ".join(((action.help or "") % vars(action)).split())
    if action.option_strings and action.required:
        meaning = f"{meaning} (required)".lstrip()
    return f"| {_format_argument(action)} | {_escape_text(meaning)} |"


def _format_argument(action: argparse.Action) -> str:
    choices = "{" + ",".join(map(str, action.choices)) + "}" if action.choices else None
    value = action.metavar or choices or action.dest.upper()
    pattern = {0: "", "?": "[{}]", "*": "[{} ...]", "+": "{} ...", argparse.REMAINDER: "{} ..."}.get(action.nargs, "{}")
    argument = f"{', '.join(action.option_strings)} {pattern.format(value)}".strip()
    return f"`{argument}`".replace("|", "` or `")  # Renderers disagree on how a table escapes | in a code span.


def _escape_text(text: str) -> str:
    """Escape the characters that Markdown would interpret, except in code spans."""
    return re.sub(r"`[^`]*`|[*|<]", lambda match: ESCAPES.get(match[0], match[0]), text)
