"""Parses ``key=value`` arguments and lists with commas."""

from collections.abc import Sequence

from orchestrator.cli.errors import CommandError


def parse_pairs(args: Sequence[str]) -> dict[str, str]:
    """Parse ``key=value`` arguments into a dict. Raises ``CommandError`` for an argument without a key or ``=``."""
    values = {}
    for arg in args:
        key, equals, value = arg.partition("=")
        if not equals or not key:
            raise CommandError(f"expected key=value, found {arg!r}", code=2)
        values[key] = value
    return values


def split_commas(values: Sequence[str]) -> list[str]:
    """The values of a repeatable option, each of which may be a list such as ``get,list``."""
    return [part for value in values for part in value.split(",") if part]
