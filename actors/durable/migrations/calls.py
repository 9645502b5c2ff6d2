"""Calls one migration with or without the hidden defaults, as guarantee 22.20 says."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple

from actors.durable.migrations.hidden_defaults import HiddenDefaults
from actors.durable.migrations.plain_data import has_path, iter_changes

Entries = list[list[Any]]
"""A result: the name and the data of each event, or one such pair with the fields."""
Migrate = Callable[[Any], Entries]


class Outcome(NamedTuple):
    """The result of a migration."""

    written: Entries
    """What the next migration receives."""
    complete: Entries
    """What the actor receives."""
    hidden: HiddenDefaults
    """The input of the call that has produced ``complete``."""
    ignored: tuple[str, ...] = ()
    """The defaults that the migration has looked for, but has not got."""
    converts_defaults: bool = False
    renames_defaults: bool = False


def call_migration(migrate: Migrate, hidden: HiddenDefaults, defaults: bool | None) -> Outcome:
    """``defaults`` is the argument of ``migration``. Raises what ``migrate`` raises."""
    if defaults:
        shown = _call(migrate, hidden.reveal_all())
        return shown._replace(written=[[name, hidden.hide_unchanged(data)] for name, data in shown.written])
    if defaults is False or hidden.is_empty:
        return _call(migrate, hidden)
    try:
        first = _call(migrate, hidden)
    except Exception:
        _, wanted = _find_wanted_defaults(migrate, hidden)
        if not wanted:
            raise
        second = _call(migrate, hidden.reveal(wanted))
        written = [[name, hidden.hide_unchanged(data)] for name, data in second.written]
        return _adopt(second, written, [[name, hidden.source] for name, _ in written])
    named, wanted = _find_wanted_defaults(migrate, hidden)
    if not wanted:
        return first
    with suppress(Exception):
        second = _call(migrate, hidden.reveal(wanted))
        only_adds = not any(iter_changes(first.written, second.written))
        if only_adds and not _overwrites_default(migrate, hidden, named, (first, second)):
            return _adopt(second, first.written, first.complete)
    return first._replace(ignored=tuple(sorted(map(str, named or wanted))))


def _call(migrate: Migrate, hidden: HiddenDefaults) -> Outcome:
    entries = hidden.call(migrate)
    return Outcome(entries, [[name, hidden.restore(data)] for name, data in entries], hidden)


def _adopt(second: Outcome, written: Entries, unconverted: Entries) -> Outcome:
    lost, gained = list(iter_changes(unconverted, second.complete)), any(iter_changes(second.complete, unconverted))
    renames = gained and not all(has_path(second.complete, path) for path in lost)
    return second._replace(written=written, converts_defaults=gained or bool(lost), renames_defaults=renames)


def _find_wanted_defaults(migrate: Migrate, hidden: HiddenDefaults) -> tuple[set[Any], set[Any]]:
    """The defaults that the first call asks for by name, and all that the migration looks for once it has those.

    These calls only observe. Their results do not count, because a migration may treat a subclass of dict differently.
    """
    lookups = hidden.reveal(set()).observe(migrate)
    wanted, found = set[Any](), lookups.named | lookups.copied
    while not found <= wanted:
        wanted |= found
        later = hidden.reveal(wanted).observe(migrate)
        found = later.named | later.copied
    return lookups.named, wanted


def _overwrites_default(
    migrate: Migrate, hidden: HiddenDefaults, named: set[Any], outcomes: tuple[Outcome, Outcome]
) -> bool:
    """Whether the second call has changed a default that the migration also sets while that default is hidden."""
    first, second = outcomes
    changed = [path for path in iter_changes(first.complete, second.complete) if has_path(second.complete, path)]
    suspects = {key for path in changed for key in path[2:]} - named
    blind = second
    if suspects & second.hidden.revealed:
        try:
            blind = _call(migrate, hidden.reveal(second.hidden.revealed - suspects))
        except Exception:  # The migration needs the value, so it converts the default.
            blind = second
    return any(blind.hidden.revealed.isdisjoint(path[2:]) and has_path(blind.written, path) for path in changed)
