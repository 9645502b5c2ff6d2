"""Parses the arguments of a command. A command that talks to a cluster also takes kubectl's spellings of flags."""

import argparse
import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from orchestrator.cli.commands import list_actions, list_subparsers
from orchestrator.cli.errors import CommandError

BOOLEANS = {
    **dict.fromkeys(("true", "True", "TRUE", "t", "T", "1"), "true"),
    **dict.fromkeys(("false", "False", "FALSE", "f", "F", "0"), "false"),
}
"""The spellings that Go accepts."""


class _PlainFormatter(argparse.HelpFormatter):
    def _set_color(self, *_: Any, **__: Any) -> None:
        """Do not import the colour themes, which only printed help needs."""


class CommandParser(argparse.ArgumentParser):
    """Python 3.14 imports its colour themes to check a declaration, which takes 4% of a small command's time."""

    if sys.version_info < (3, 15):

        def _get_validation_formatter(self) -> argparse.HelpFormatter:
            return _PlainFormatter(self.prog, width=80)


def parse_arguments(parser: argparse.ArgumentParser, argv: list[str]) -> argparse.Namespace:
    """Parse options and positional arguments in any order. Arguments after ``--`` go to ``options.after`` unparsed.

    ``options.given_flags`` has the flags whose values differ from their defaults.
    """
    argv = (parser.get_default("reorder_arguments") or list)(argv)
    end = argv.index("--") if "--" in argv else len(argv)
    words, switched_off = argv[:end], set[str]()
    actions = {flag: action for action in _iter_used_actions(parser, words) for flag in action.option_strings}
    defaults = {flag: action.default for flag, action in actions.items()}
    if parser.get_default("has_kubectl_flags"):
        words, switched_off = _rewrite_boolean_flags(words, actions)
    _prepare_actions(parser)
    try:
        options, surplus = parser.parse_known_intermixed_args(words)
    except TypeError:  # Intermixed parsing does not support subcommands.
        options, surplus = parser.parse_known_args(words)
    if surplus and getattr(options, "has_secret_arguments", False):
        parser.error("unrecognized arguments, not shown because they may be secret; check option names and quotes")
    if surplus:
        parser.error(f"unrecognized arguments: {' '.join(surplus)}")
    for flag in switched_off:
        setattr(options, actions[flag].dest, defaults[flag])
    options.after = argv[end + 1 :]
    options.given_flags = {
        flag for flag, default in defaults.items() if getattr(options, actions[flag].dest, default) != default
    }
    return options


def add_enabled_switch(parser: argparse.ArgumentParser, *flags: str, text: str) -> None:
    """Declare a flag that is on unless the user writes ``--flag=false``. Its value is "true" or "false"."""
    parser.add_argument(
        *flags, nargs="?", const="true", default="true", choices=("true", "false"), help=f"{text} (default)"
    )


def refuse_flags(options: argparse.Namespace, situation: str, *flags: str) -> None:
    """Raise ``CommandError`` if the user gave one of ``flags``, which would have no effect in ``situation``."""
    for flag in flags:
        if flag in options.given_flags:
            raise CommandError(f"{situation} does not take {flag}", code=2)


def refuse_flags_of_other_actions(
    options: argparse.Namespace, action: str, owners: Mapping[str, Sequence[str]]
) -> None:
    """``owners`` has the actions, such as ``undo`` of ``rollout``, that take each flag."""
    foreign = [flag for flag, actions in owners.items() if action not in actions]
    refuse_flags(options, f"podium {options.command} {action}", *foreign)


def _iter_used_actions(parser: argparse.ArgumentParser, words: Sequence[str]) -> Iterator[argparse.Action]:
    """The actions of the parser, and of each subcommand that is among ``words``."""
    for action in list_actions(parser):
        yield action
        if list_subparsers(action) and isinstance(action.choices, dict):
            for name in action.choices.keys() & set(words):
                yield from _iter_used_actions(action.choices[name], words)


def _rewrite_boolean_flags(words: list[str], actions: Mapping[str, argparse.Action]) -> tuple[list[str], set[str]]:
    """Translate ``--all=true`` and ``-w deploy/web`` for argparse. Also returns the switches that ``=false`` turns off.

    Raises ``CommandError`` for ``--wait false``, where kubectl would read the value as the name of an object.
    """
    rewritten: list[str] = []
    switched_off: set[str] = set()
    for word, next_word in zip(words, [*words[1:], ""], strict=False):
        flag, equals, value = word.partition("=")
        action = actions.get(flag)
        if action is not None and action.nargs == 0 and action.const and (not equals or value in BOOLEANS):
            word = flag
            switched_off.difference_update(action.option_strings)
            if BOOLEANS.get(value) == "false":
                switched_off.add(flag)
        elif action is not None and action.nargs == "?" and action.choices:
            if not equals and next_word in action.choices:
                raise CommandError(f"{flag} takes its value after an equals sign: {flag}={next_word}", code=2)
            if not equals:
                word = f"{flag}={action.const}"
            elif "true" in action.choices and value in BOOLEANS:
                word = f"{flag}={BOOLEANS[value]}"
        rewritten.append(word)
    return rewritten, switched_off


def _prepare_actions(parser: argparse.ArgumentParser) -> None:
    """Refuse empty paths, and keep a subcommand's default from replacing an option, as in ``create -n shop job``."""
    own_names = {action.dest for action in list_actions(parser) if action.option_strings}
    for action in list_actions(parser):
        if action.type is Path:
            action.type = parse_path
        for subparser in list_subparsers(action):
            _prepare_actions(subparser)
            for option in list_actions(subparser):
                if option.dest in own_names and option.default == parser.get_default(option.dest):
                    option.default = argparse.SUPPRESS


def parse_path(text: str) -> Path:
    """An argparse type. ``Path`` would turn the text of an unset shell variable into the current directory."""
    if not text:
        raise argparse.ArgumentTypeError("expected a path, found an empty argument")
    return Path(text)
