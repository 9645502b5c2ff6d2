"""Validates the fields of a custom object that its scale subresource reads. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, invalid

MAX_REPLICAS = (1 << 31) - 1
"""A Scale holds its replicas in 32 bits."""


def scale_errors(scale: Object, new: Object, old: Object | None) -> Iterator[FieldError]:
    """The errors for numbers of replicas that no Scale can hold. A number that does not change is accepted."""
    for path in (scale["specReplicasPath"], scale["statusReplicasPath"]):
        replicas = _at(new, path)
        if not isinstance(replicas, int) or replicas == _at(old, path):
            continue
        if replicas < 0:
            yield invalid(path, replicas, "should be a non-negative integer")
        elif replicas > MAX_REPLICAS:
            yield invalid(path, replicas, f"should be less than or equal to {MAX_REPLICAS}")


def _at(value: Any, path: str) -> Any:
    for key in path.removeprefix(".").split("."):
        value = value.get(key) if isinstance(value, dict) else None
    return value
