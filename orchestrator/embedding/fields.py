"""Kubernetes objects with attributes: ``pod.spec.nodeName`` is ``pod["spec"]["nodeName"]``."""

from __future__ import annotations

from typing import Any


class Fields(dict[str, Any]):
    """A dict whose keys are attributes too, at every level.

    Fields named like a method of dict (``items``, ``values``) need ``[...]``. A missing field raises
    ``AttributeError``, whose message lists the existing ones; ``.get(name)`` returns None.
    """

    def __getattr__(self, name: str) -> Any:
        try:
            return self[name]
        except KeyError:
            raise AttributeError(f"expected a field {name!r}, found {', '.join(self) or 'no field'}") from None


def wrap_as_fields(value: Any) -> Any:
    """A copy of ``value`` in which every dict is a ``Fields``."""
    if isinstance(value, dict):
        return Fields({name: wrap_as_fields(child) for name, child in value.items()})
    if isinstance(value, list):
        return [wrap_as_fields(child) for child in value]
    return value
