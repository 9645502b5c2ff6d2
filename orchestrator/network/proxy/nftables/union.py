"""A table as the union of many small rule sets, each of which can be replaced alone. Pure."""

from collections.abc import Hashable, Iterable, Mapping
from typing import NamedTuple

from orchestrator.network.proxy.nftables.ruleset import ChainHook, NftLookup, Ruleset

Fragments = Mapping[Hashable, Ruleset | None]
"""The pieces of a table, by any key. None removes a fragment.

Fragments may share a chain, a lookup or an element, but must then agree on its rules, type or value.
"""


class RulesUpdate(NamedTuple):
    fragments: Fragments
    is_complete: bool = True
    """Whether the table loses all other fragments."""

    def build_ruleset(self) -> Ruleset:
        return _merge_rulesets(fragment for fragment in self.fragments.values() if fragment is not None)


class _SharedEntries[V]:
    """Entries that stay until each fragment that has added them is removed."""

    def __init__(self) -> None:
        self.values: dict[str, V] = {}
        self._counts: dict[str, int] = {}

    def add(self, entries: Mapping[str, V]) -> None:
        for name, value in entries.items():
            self.values[name] = value
            self._counts[name] = self._counts.get(name, 0) + 1

    def remove(self, names: Iterable[str]) -> None:
        for name in names:
            if count := self._counts.pop(name) - 1:
                self._counts[name] = count
            else:
                del self.values[name]

    def select(self, names: Iterable[str]) -> dict[str, V]:
        return {name: self.values[name] for name in names if name in self.values}


class RulesetUnion:
    def __init__(self) -> None:
        self._fragments: dict[Hashable, Ruleset] = {}
        self._hooks: _SharedEntries[ChainHook] = _SharedEntries()
        self._chains: _SharedEntries[tuple[str, ...]] = _SharedEntries()
        self._lookup_types: _SharedEntries[str] = _SharedEntries()
        self._elements: dict[str, _SharedEntries[str]] = {}

    def __bool__(self) -> bool:
        return bool(self._chains.values)

    def count_rules(self) -> int:
        return sum(map(len, self._chains.values.values()))

    def build_ruleset(self) -> Ruleset:
        return _merge_rulesets(self._fragments.values())

    def apply_update(self, update: RulesUpdate) -> tuple[Ruleset, Ruleset, RulesUpdate]:
        """Returns the affected entries before and after the update, and the update that reverts it."""
        wanted = {**dict.fromkeys(self._fragments), **update.fragments} if update.is_complete else update.fragments
        changed = [key for key, fragment in wanted.items() if fragment != self._fragments.get(key)]
        previous = {key: self._fragments.pop(key, None) for key in changed}
        current = {key: fragment for key in changed if (fragment := wanted[key]) is not None}
        removed = [_omit_equal_entries(old, wanted[key]) for key, old in previous.items() if old is not None]
        added = [_omit_equal_entries(new, previous[key]) for key, new in current.items()]
        affected = _merge_rulesets([*removed, *added])
        before = self._select_entries(affected)
        for fragment in added:
            self._add_entries(fragment)
        for fragment in removed:
            self._remove_entries(fragment)
        self._fragments |= current
        return before, self._select_entries(affected), RulesUpdate(previous, is_complete=False)

    def _add_entries(self, fragment: Ruleset) -> None:
        self._hooks.add(fragment.hooks)
        self._chains.add(fragment.chains)
        self._lookup_types.add({name: lookup.type for name, lookup in fragment.lookups.items()})
        for name, lookup in fragment.lookups.items():
            if name not in self._elements:
                self._elements[name] = _SharedEntries()
            self._elements[name].add(lookup.elements)

    def _remove_entries(self, fragment: Ruleset) -> None:
        self._hooks.remove(fragment.hooks)
        self._chains.remove(fragment.chains)
        self._lookup_types.remove(fragment.lookups)
        for name, lookup in fragment.lookups.items():
            self._elements[name].remove(lookup.elements)
            if name not in self._lookup_types.values:
                del self._elements[name]

    def _select_entries(self, names: Ruleset) -> Ruleset:
        lookups = {
            name: NftLookup(lookup_type, self._elements[name].select(names.lookups[name].elements))
            for name, lookup_type in self._lookup_types.select(names.lookups).items()
        }
        return Ruleset(self._hooks.select(names.hooks), self._chains.select(names.chains), lookups)


def _omit_equal_entries(fragment: Ruleset, other: Ruleset | None) -> Ruleset:
    """The fragment without the chains and lookups that its other version has too."""
    if other is None:
        return fragment
    chains = {name: rules for name, rules in fragment.chains.items() if rules != other.chains.get(name)}
    lookups = {name: lookup for name, lookup in fragment.lookups.items() if lookup != other.lookups.get(name)}
    return Ruleset(fragment.hooks, chains, lookups)


def _merge_rulesets(rulesets: Iterable[Ruleset]) -> Ruleset:
    hooks: dict[str, ChainHook] = {}
    chains: dict[str, tuple[str, ...]] = {}
    lookups: dict[str, tuple[str, dict[str, str]]] = {}
    for ruleset in rulesets:
        hooks.update(ruleset.hooks)
        chains.update(ruleset.chains)
        for name, lookup in ruleset.lookups.items():
            lookups.setdefault(name, (lookup.type, {}))[1].update(lookup.elements)
    return Ruleset(hooks, chains, {name: NftLookup(*fields) for name, fields in lookups.items()})
