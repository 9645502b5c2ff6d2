"""A dict that notes which hidden defaults a migration looks for."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any


@dataclass
class Lookups:
    """The keys of the hidden defaults that one call of a migration would have got."""

    named: set[Any] = field(default_factory=set)
    copied: set[Any] = field(default_factory=set)

    def watch(self, data: dict[Any, Any], hidden: Iterable[Any]) -> dict[Any, Any]:
        watched = _WatchedDict(data)
        watched.lookups, watched.hidden = self, set(hidden)
        return watched


def _note_key(method: Any) -> Any:
    def look_up(self: _WatchedDict, key: Any, *args: Any) -> Any:
        if key in self.hidden and not dict.__contains__(self, key):
            self.lookups.named.add(key)
        return method(self, key, *args)

    return look_up


def _note_copy(method: Any) -> Any:
    def read_all(self: _WatchedDict, *args: Any) -> Any:
        self.lookups.copied |= self.hidden
        return method(self, *args)

    return read_all


class _WatchedDict(dict[Any, Any]):
    """Because ``__iter__`` is replaced, ``dict(data)`` and ``{**data}`` call ``keys``."""

    lookups: Lookups
    hidden: set[Any]

    __contains__, __getitem__, __delitem__ = map(_note_key, (dict.__contains__, dict.__getitem__, dict.__delitem__))
    get, pop, setdefault = map(_note_key, (dict.get, dict.pop, dict.setdefault))
    __iter__, keys, values, items = map(_note_copy, (dict.__iter__, dict.keys, dict.values, dict.items))
    copy, __or__, __ror__ = map(_note_copy, (dict.copy, dict.__or__, dict.__ror__))

    def __reduce_ex__(self, protocol: Any) -> Any:
        """``copy`` and ``pickle`` produce a plain dict."""
        return dict, (), None, None, iter(self.items())
