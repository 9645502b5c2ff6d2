"""Renders the reference of the ``podium`` command from its argument parsers."""

from __future__ import annotations

import argparse
from collections.abc import Iterator

from orchestrator.cli.main import index_commands, main
from tools.public_api.commands import capture_parser

HELP_COLUMNS = 100


def render_commands() -> str:
    commands = index_commands().values()
    sections = []
    for group in dict.fromkeys(command.group for command in commands):
        sections.append(f"## {group.capitalize()}")
        for command in commands:
            if command.group == group:
                sections += _render_parser(f"podium {command.name}", capture_parser(main, command.name))
    return "\n\n".join(sections)


def _render_parser(name: str, parser: argparse.ArgumentParser) -> Iterator[str]:
    """Yield the help text of a command, followed by the help texts of its subcommands."""
    parser.color = False
    formatter_class = parser.formatter_class
    parser.formatter_class = lambda prog: formatter_class(prog, width=HELP_COLUMNS)
    yield f"### {name}\n\n```text\n{parser.format_help()}```"
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            names_by_parser = {}
            for subcommand, subparser in action.choices.items():
                names_by_parser.setdefault(subparser, subcommand)  # An alias has the parser of its command.
            for subparser, subcommand in names_by_parser.items():
                yield from _render_parser(f"{name} {subcommand}", subparser)
