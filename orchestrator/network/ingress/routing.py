"""Everything that the router computes from a set of Ingresses together: the table and the warnings. Pure."""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from orchestrator.api.ingress import list_shadowed_routes, list_warnings, read_options
from orchestrator.apimachinery.encoded import Object
from orchestrator.network.ingress.host_options import list_host_warnings
from orchestrator.network.ingress.table import IngressTable, build_table


class IngressRouting(NamedTuple):
    table: IngressTable
    warnings: list[tuple[str, str, str]]
    """The key of an Ingress, with the reason and the text of an Event."""
    access_problems: dict[str, str]
    """Describes each Ingress that asks for access control, by its key."""


def compute_routing(ingresses: Mapping[str, Object]) -> IngressRouting:
    """``ingresses`` has the Ingresses by their keys."""
    problems = {
        key: f"{key} has {options.access_control[0]} and answers 403"
        for key, ingress in ingresses.items()
        if (options := read_options(ingress)).access_control
    }
    warnings = [
        (f"{ingress['metadata']['namespace']}/{ingress['metadata']['name']}", reason, text)
        for ingress, reason, text in _iter_warnings(list(ingresses.values()))
    ]
    return IngressRouting(build_table(ingresses.values()), warnings, problems)


def _iter_warnings(ingresses: list[Object]) -> Iterator[tuple[Object, str, str]]:
    for ingress in ingresses:
        yield from ((ingress, "IgnoredAnnotations", text) for text in list_warnings(ingress))
    for ingress, text in list_host_warnings(ingresses):
        yield ingress, "SharedHost", text
    for route, loser, _ in list_shadowed_routes(ingresses):  # The other Ingress may be hidden from this one's users.
        yield loser, "Shadowed", f"another Ingress gets the requests for {route}"
