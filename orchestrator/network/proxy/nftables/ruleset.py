"""The content of an nftables table, and the commands that turn one state into another. Pure."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field

MAX_ELEMENTS = 1000
"""The most set or map elements in one command. Longer lines make ``nft`` slow."""


@dataclass(frozen=True, slots=True)
class NftLookup:
    """A set or a map. In a set all values are ""."""

    type: str
    """The nftables type of the elements, such as ``ipv4_addr``, or ``ipv4_addr : verdict`` for a map."""
    elements: Mapping[str, str] = field(default_factory=dict)

    @property
    def keyword(self) -> str:
        return "map" if ":" in self.type else "set"


@dataclass(frozen=True, slots=True)
class ChainHook:
    """The place where the kernel calls a base chain."""

    type: str
    hook: str
    priority: int


@dataclass(frozen=True, slots=True)
class Ruleset:
    """The content of an nftables table.

    ``chains`` have their rules in order. ``hooks`` names the base chains. Rules refer to chains and lookups by name.
    """

    hooks: Mapping[str, ChainHook] = field(default_factory=dict)
    chains: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    lookups: Mapping[str, NftLookup] = field(default_factory=dict)

    def __bool__(self) -> bool:
        return bool(self.chains)


def build_replace_commands(table: str, wanted: Ruleset) -> str:
    """The commands that replace the whole table, or remove it if ``wanted`` is empty.

    ``add`` before ``delete``: deleting a table that does not exist fails.
    """
    remove = f"add table {table}\ndelete table {table}\n"
    return remove + (f"add table {table}\n{build_diff_commands(table, Ruleset(), wanted)}" if wanted else "")


def build_diff_commands(table: str, current: Ruleset, wanted: Ruleset) -> str:
    """The commands that turn ``current`` into ``wanted``; "" if they are equal.

    The order satisfies references: chains and sets exist before rules and maps name them, and are deleted last.
    """
    lines = [*_add_chain_commands(table, current, wanted), *_add_lookup_commands(table, current, wanted)]
    changed = [name for name, rules in wanted.chains.items() if current.chains.get(name, ()) != rules]
    lines += [f"flush chain {table} {name}" for name in changed if current.chains.get(name)]
    lines += [f"add rule {table} {name} {rule}" for name in changed for rule in wanted.chains[name]]
    for name, lookup in wanted.lookups.items():
        lines += _element_diff_commands(table, name, _current_elements(current, name, lookup), lookup)
    removed_chains = [name for name in current.chains if name not in wanted.chains]
    lines += [f"flush chain {table} {name}" for name in removed_chains]
    removed_lookups = [name for name in current.lookups if name not in wanted.lookups]
    lines += [
        f"flush {current.lookups[name].keyword} {table} {name}"
        for name in removed_lookups
        if current.lookups[name].elements
    ]
    lines += [f"delete chain {table} {name}" for name in removed_chains]
    lines += [f"delete {current.lookups[name].keyword} {table} {name}" for name in removed_lookups]
    return "".join(f"{line}\n" for line in lines)


def _add_chain_commands(table: str, current: Ruleset, wanted: Ruleset) -> Iterator[str]:
    for name in wanted.chains:
        if name not in current.chains:
            hook = wanted.hooks.get(name)
            hook_clause = f" {{ type {hook.type} hook {hook.hook} priority {hook.priority}; }}" if hook else ""
            yield f"add chain {table} {name}{hook_clause}"


def _add_lookup_commands(table: str, current: Ruleset, wanted: Ruleset) -> Iterator[str]:
    for name, lookup in wanted.lookups.items():
        if name not in current.lookups:
            yield f"add {lookup.keyword} {table} {name} {{ type {lookup.type}; }}"


def _current_elements(current: Ruleset, name: str, wanted: NftLookup) -> Mapping[str, str]:
    existing = current.lookups.get(name)
    if existing is None:
        return {}
    assert existing.type == wanted.type, f"the type of {name} is part of its name"
    return existing.elements


def _element_diff_commands(table: str, name: str, current: Mapping[str, str], wanted: NftLookup) -> Iterator[str]:
    if current == wanted.elements:
        return
    removed = [key for key, value in current.items() if wanted.elements.get(key) != value]
    added = [
        f"{key} : {value}" if value else key for key, value in wanted.elements.items() if current.get(key) != value
    ]
    yield from _chunk_commands(f"delete element {table} {name}", removed)
    yield from _chunk_commands(f"add element {table} {name}", added)


def _chunk_commands(prefix: str, elements: Iterable[str]) -> Iterator[str]:
    all_elements = list(elements)
    for offset in range(0, len(all_elements), MAX_ELEMENTS):
        yield f"{prefix} {{ {', '.join(all_elements[offset : offset + MAX_ELEMENTS])} }}"
