"""Watches one object until a condition holds."""

import sys
import time
from collections.abc import Iterator
from typing import Any

from orchestrator.apimachinery.field_selectors import escape_field_value
from orchestrator.apimachinery.status_error import needs_new_list
from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import adapt_advice, format_remedies
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.session import CommandSession

Object = dict[str, Any]
WHY_PATH = "/podium/v1/why"
FIRST_CHECK_SECONDS, MAX_CHECK_SECONDS = 2, 15
"""The intervals at which a wait asks for its cause. They double from the first to the longest."""


def watch_object(
    session: CommandSession, resource: DiscoveredResource, namespace: str, name: str, seconds: float, *, uid: str = ""
) -> Iterator[Object | None]:
    """Yield the current object, then its state after each change, for at most ``seconds``; None if it does not exist.

    With a ``uid``, another object of the same name does not count.
    Meanwhile, each cause that does not end by itself is printed once. The wait goes on, since the user may correct it.
    """
    deadline = time.monotonic() + seconds
    path, object_path = resource.build_path(namespace), resource.build_path(namespace, name)
    fields = f"metadata.name={escape_field_value(name)}"
    interval, reported_advice = FIRST_CHECK_SECONDS, set[str]()
    while True:
        listing = session.connection.get(path, {"fieldSelector": fields})
        items = [item for item in listing.get("items") or () if not uid or item["metadata"].get("uid") == uid]
        yield {"apiVersion": resource.api_version, "kind": resource.kind, **items[0]} if items else None
        remaining = deadline - time.monotonic()
        if remaining <= 0:
            return
        query = {
            "fieldSelector": fields,
            "resourceVersion": listing["metadata"]["resourceVersion"],
            "timeoutSeconds": min(interval, max(1, int(remaining + 0.999))),
        }
        try:
            for event in session.connection.watch_events(path, query):
                yield None if event["type"] == "DELETED" else event["object"]
        except ApiError as error:
            if not needs_new_list(error.status):
                raise
        if time.monotonic() >= deadline:
            return
        interval = min(2 * interval, MAX_CHECK_SECONDS)
        if items:
            _print_lasting_cause(session, object_path, reported_advice)


def _print_lasting_cause(session: CommandSession, path: str, reported_advice: set[str]) -> None:
    """Print the diagnosis of the object at ``path``, unless its advice was reported. A sentence changes more often."""
    try:
        cause = session.connection.get(WHY_PATH, {"path": path})
    except CommandError:
        return  # The server is not Podium, or is too busy. The wait does not depend on a diagnosis.
    if (
        cause.get("state") in ("failing", "intended")
        and (advice := cause["next"].replace(" --previous", "")) not in reported_advice
    ):
        reported_advice.add(advice)
        print(
            cause["sentence"],
            format_remedies(adapt_advice(cause["next"], session.cluster_options)),
            sep="\n",
            file=sys.stderr,
        )
