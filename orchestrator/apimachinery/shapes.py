"""The type information that patches and server-side apply need. The types of ``orchestrator.api.schema`` provide it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Protocol

POINTER = 1
"""Field flag: a pointer in Go, whose absence differs from the zero value."""
OMIT_EMPTY = 2
"""Field flag: omitted from JSON if empty."""


class FieldShape(Protocol):
    """A field of an object type."""

    @property
    def type(self) -> Shape: ...
    @property
    def default(self) -> Any: ...
    @property
    def flags(self) -> int: ...


class Shape(Protocol):
    """A type. ``kind`` is "object", "list", "map" or the name of a scalar; ``items``: the type of the elements."""

    def __hash__(self) -> int: ...
    @property
    def kind(self) -> str: ...
    @property
    def name(self) -> str: ...
    @property
    def format(self) -> str: ...
    @property
    def fields(self) -> Mapping[str, FieldShape]: ...
    @property
    def items(self) -> Shape | None: ...
    @property
    def list_type(self) -> str: ...
    @property
    def list_map_keys(self) -> tuple[str, ...]: ...
    @property
    def map_type(self) -> str: ...
    @property
    def merge_key(self) -> str: ...
    @property
    def strategies(self) -> tuple[str, ...]: ...
    @property
    def preserve_unknown(self) -> bool: ...
    @property
    def structural(self) -> bool: ...
    @property
    def layouts(self) -> dict[bool, Any]:
        """The results of ``get_layout``. The type holds them, so that they end with a custom resource's definition."""
