"""The content of an nftables table, and the commands that turn one state into another. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field

MAX_ELEMENTS = 1000
"""The most set or map elements in one command. Longer lines make ``nft`` slow."""


@dataclass(frozen=True, slots=True)
class Lookup:
    """A set or a map. In a set all values are ""."""

    type: str
    """The nftables type of the elements, such as ``ipv4_addr``, or ``ipv4_addr : verdict`` for a map."""
    elements: Mapping[str, str] = field(default_factory=dict)

    @property
    def keyword(self) -> str:
        return "map" if ":" in self.type else "set"


@dataclass(frozen=True, slots=True)
class Hook:
    """The place where the kernel calls a base chain."""

    type: str
    hook: str
    priority: int


@dataclass(frozen=True, slots=True)
class Ruleset:
    """``chains`` have their rules in order. ``hooks`` names the base chains.

    Rules refer to chains and lookups by name.
    """

    hooks: Mapping[str, Hook] = field(default_factory=dict)
    chains: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    lookups: Mapping[str, Lookup] = field(default_factory=dict)

    def __bool__(self) -> bool:
        return bool(self.chains)


def replacement(table: str, wanted: Ruleset) -> str:
    """The commands that replace the whole table, or remove it if ``wanted`` is empty.

    ``add`` before ``delete``: deleting a table that does not exist fails.
    """
    remove = f"add table {table}\ndelete table {table}\n"
    return remove + (f"add table {table}\n{changes(table, Ruleset(), wanted)}" if wanted else "")


def changes(table: str, held: Ruleset, wanted: Ruleset) -> str:
    """The commands that turn ``held`` into ``wanted``; "" if they are equal.

    The order satisfies references: chains and sets exist before rules and maps name them, and are deleted last.
    """
    lines = [*_chains(table, held, wanted), *_lookups(table, held, wanted)]
    changed = [name for name, rules in wanted.chains.items() if held.chains.get(name, ()) != rules]
    lines += [f"flush chain {table} {name}" for name in changed if held.chains.get(name)]
    lines += [f"add rule {table} {name} {rule}" for name in changed for rule in wanted.chains[name]]
    for name, lookup in wanted.lookups.items():
        lines += _elements(table, name, _same(held, name, lookup), lookup)
    gone = [name for name in held.chains if name not in wanted.chains]
    lines += [f"flush chain {table} {name}" for name in gone]
    emptied = [name for name in held.lookups if name not in wanted.lookups]
    lines += [f"flush {held.lookups[name].keyword} {table} {name}" for name in emptied if held.lookups[name].elements]
    lines += [f"delete chain {table} {name}" for name in gone]
    lines += [f"delete {held.lookups[name].keyword} {table} {name}" for name in emptied]
    return "".join(f"{line}\n" for line in lines)


def _chains(table: str, held: Ruleset, wanted: Ruleset) -> Iterator[str]:
    for name in wanted.chains:
        if name not in held.chains:
            hook = wanted.hooks.get(name)
            place = f" {{ type {hook.type} hook {hook.hook} priority {hook.priority}; }}" if hook else ""
            yield f"add chain {table} {name}{place}"


def _lookups(table: str, held: Ruleset, wanted: Ruleset) -> Iterator[str]:
    for name, lookup in wanted.lookups.items():
        if name not in held.lookups:
            yield f"add {lookup.keyword} {table} {name} {{ type {lookup.type}; }}"


def _same(held: Ruleset, name: str, wanted: Lookup) -> Mapping[str, str]:
    known = held.lookups.get(name)
    if known is None:
        return {}
    assert known.type == wanted.type, f"the type of {name} is part of its name"
    return known.elements


def _elements(table: str, name: str, held: Mapping[str, str], wanted: Lookup) -> Iterator[str]:
    if held == wanted.elements:
        return
    gone = [key for key, value in held.items() if wanted.elements.get(key) != value]
    new = [f"{key} : {value}" if value else key for key, value in wanted.elements.items() if held.get(key) != value]
    yield from _command(f"delete element {table} {name}", gone)
    yield from _command(f"add element {table} {name}", new)


def _command(start: str, elements: Iterable[str]) -> Iterator[str]:
    every = list(elements)
    for at in range(0, len(every), MAX_ELEMENTS):
        yield f"{start} {{ {', '.join(every[at : at + MAX_ELEMENTS])} }}"
