"""``Layout``: the operations of every compiled type. The base class implements them for leaves."""

from typing import Any

from orchestrator.apimachinery.managed_fields.field_sets import MEMBER, FieldSet

ABSENT: Any = object()
"""Marks a missing value; None is JSON's null."""


class LayoutError(ValueError):
    """A value does not match its type; the message is structured-merge-diff's."""


class Layout:
    """The layout of a leaf: a scalar, or an atomic object, list or map."""

    __slots__ = ()

    def all_fields(self, value: Any) -> FieldSet:
        """All fields of a new value."""
        return MEMBER

    def owned_fields(self, value: Any, path: str | None) -> FieldSet:
        """The fields that a manager owns after applying ``value``.

        ``path`` is the location for error messages. Raises ``LayoutError`` for fields that do not match the type, or
        ignores them if ``path`` is None.
        """
        return MEMBER

    def compare(self, old: Any, new: Any) -> tuple[FieldSet | None, FieldSet | None]:
        """The added or changed fields, and the removed fields. Both values exist and differ."""
        return MEMBER, None

    def merge(self, live: Any, applied: Any) -> Any:
        return applied

    def remove(self, value: Any, fields: FieldSet) -> Any:
        """Returns ``value`` without ``fields``, or None if nothing is left: an emptied map or list becomes null."""
        return value

    def add_declared_parents(self, fields: FieldSet) -> FieldSet:
        """Returns ``fields`` with every declared field along the paths added as a member."""
        return fields


def remove_node(layout: Layout, value: Any, node: FieldSet) -> Any:
    """Returns ``value`` without the fields of the set ``node``, or ``ABSENT`` if the set contains the whole value."""
    if not node or "." in node:
        return ABSENT
    return layout.remove(value, node)


LEAF = Layout()
