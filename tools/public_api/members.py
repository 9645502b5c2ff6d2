"""Decides which members of a class are public, for the reference pages and for the list of the released API.

A member is public unless its name starts with an underscore or its class declares it as deprecated.
"""

from __future__ import annotations

import inspect
from functools import cache
from typing import Any

PACKAGES = ("actors", "orchestrator", "podium")
SPECIAL_METHODS = (
    "__aenter__",
    "__aexit__",
    "__aiter__",
    "__call__",
    "__enter__",
    "__exit__",
    "__getitem__",
    "__iter__",
)


def list_public_members(cls: type) -> set[str]:
    """The public members that ``cls`` has from Podium's own classes."""
    names = {name for base in cls.__mro__ if is_own(base) for name in (*vars(base), *inspect.get_annotations(base))}
    return {name for name in names if not name.startswith("_") or name in SPECIAL_METHODS} - list_deprecated_members(
        cls
    )


@cache
def list_deprecated_members(cls: type) -> frozenset[str]:
    """The members that keep working with a warning. Older source trees have none, nor the package that marks them."""
    members = [item for base in cls.__mro__ for item in vars(base).items()]
    return frozenset(name for name, member in members if type(member).__module__ == "actors.deprecation.members")


def is_own(value: Any) -> bool:
    return str(getattr(value, "__module__", "")).partition(".")[0] in PACKAGES
