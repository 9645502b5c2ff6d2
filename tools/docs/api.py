"""Tells mkdocstrings which names are public. ``mkdocs.yml`` loads this module as an extension of Griffe."""

from typing import Any

import griffe

INTERNAL_CONSTRUCTORS = frozenset(
    ("BackgroundRunner", "BlockingCluster", "Context", "Faults", "Groups", "Ref", "Stage", "Stream", "Timer")
)
"""Classes whose objects only the library creates."""


class PublicNames(griffe.Extension):
    def on_class_members(self, *, cls: griffe.Class, **_: Any) -> None:
        for name, member in list(cls.members.items()):
            if isinstance(member, griffe.Object) and _is_hidden(cls, member):
                cls.del_member(name)


def _is_hidden(cls: griffe.Class, member: griffe.Object) -> bool:
    """Hidden are internal constructors, and the undocumented state that a constructor sets up."""
    if member.name == "__init__":
        return cls.name in INTERNAL_CONSTRUCTORS
    if not isinstance(member, griffe.Attribute):
        return False
    constructor = cls.members.get("__init__")
    if member.docstring or "property" in member.labels or not isinstance(constructor, griffe.Function):
        return False
    is_set_by_constructor = member.lineno in range(constructor.lineno or 0, (constructor.endlineno or 0) + 1)
    return is_set_by_constructor and member.name not in constructor.parameters
