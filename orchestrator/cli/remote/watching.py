"""Watches one object until a condition holds."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

from orchestrator.apimachinery.field_selectors import escape_field_value
from orchestrator.apimachinery.status_error import needs_new_list
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.session import CommandSession

Object = dict[str, Any]
T = TypeVar("T")


def watch_object(
    session: CommandSession, resource: DiscoveredResource, namespace: str, name: str, seconds: float
) -> Iterator[Object | None]:
    """Yield the current object, then its state after each change, for at most ``seconds``; None if it does not exist.

    A watch that ends early is restarted with a new list.
    """
    deadline = time.monotonic() + seconds
    path = resource.build_path(namespace)
    fields = f"metadata.name={escape_field_value(name)}"
    while True:
        listing = session.connection.get(path, {"fieldSelector": fields})
        items = listing.get("items") or []
        yield {"apiVersion": resource.api_version, "kind": resource.kind, **items[0]} if items else None
        remaining = deadline - time.monotonic()
        if remaining <= 0:
            return
        query = {
            "fieldSelector": fields,
            "resourceVersion": listing["metadata"]["resourceVersion"],
            "timeoutSeconds": max(1, int(remaining + 0.999)),
        }
        try:
            for event in session.connection.watch_events(path, query):
                yield None if event["type"] == "DELETED" else event["object"]
        except ApiError as error:
            if not needs_new_list(error.status):
                raise
        if time.monotonic() >= deadline:
            return


def find_first_result(states: Iterator[Object | None], evaluate: Callable[[Object | None], T | None]) -> T | None:
    """Return the first result of ``evaluate`` that is not None, or None if no state gives a result."""
    for state in states:
        result = evaluate(state)
        if result is not None:
            return result
    return None
