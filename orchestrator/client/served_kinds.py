"""All kinds that the API serves, built in and custom."""

from collections.abc import Awaitable, Callable, Iterable
from functools import cache

from orchestrator.api.schema import Resource, load_schema
from orchestrator.client.client import Client, decode_response
from orchestrator.client.definitions import get_definition_summary
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import Kind
from orchestrator.client.protocol import Request, Response, Target, Verb
from orchestrator.client.view import View

EXCLUDED_RESOURCES = frozenset(
    (("", "events"), ("events.k8s.io", "events"), ("", "componentstatuses"), ("", "bindings"))
)
"""The resources that this module does not list: events, which expire by themselves, and kinds that are not stored."""


async def discover_kinds(send: Callable[[Request], Awaitable[Response | None]], api_version: str) -> dict[str, Kind]:
    """The kinds that the server's discovery lists for ``api_version``, by name. Empty if the server refuses."""
    group, _, version = api_version.rpartition("/")
    response = await send(Request(Verb.GET, Target(group, version, "")))
    return {kind.kind: kind for kind in _read_kinds(response, group, version)}


async def list_served_kinds(client: Client, kind: Kind) -> list[Kind] | None:
    """The kinds in the group and version of ``kind``. None if the server does not tell."""
    try:
        response = await client.transport.request(Request(Verb.GET, Target(kind.group, kind.version, "")))
    except TransportError:
        return None
    return None if response.code >= 400 and response.code != 404 else _read_kinds(response, kind.group, kind.version)


def describe_missing_kind(kind: Kind, served: Iterable[Kind]) -> str:
    """The error for a kind that is not among the ``served`` kinds of its group and version."""
    from difflib import get_close_matches  # Only failures need it.

    plurals = [other.resource for other in served]
    similar = get_close_matches(kind.resource.lower(), plurals, n=1)
    remedy = f"did you mean {similar[0]}?" if similar else "check its spelling, or apply its CustomResourceDefinition"
    return f"the server has no kind {kind.label}/{kind.version}; {remedy}"


def _read_kinds(response: Response | None, group: str, version: str) -> list[Kind]:
    entries = decode_response(response).get("resources") if response and response.code < 400 else None
    return [
        Kind(group, version, entry["name"], entry["kind"], entry["namespaced"])
        for entry in entries or ()
        if "/" not in entry["name"]
    ]


def build_kind(resource: Resource) -> Kind:
    return Kind(resource.group, resource.version, resource.plural, resource.kind, resource.namespaced)


@cache
def list_built_in_kinds() -> tuple[Kind, ...]:
    """The built-in kinds that support list, watch and delete, each in the first version of the schema."""
    kinds: dict[tuple[str, str], Kind] = {}
    for resource in load_schema().resources:
        group_resource = (resource.group, resource.plural)
        if (
            group_resource in kinds
            or group_resource in EXCLUDED_RESOURCES
            or not {"list", "watch", "delete"} <= set(resource.verbs)
        ):
            continue
        kinds[group_resource] = build_kind(resource)
    return tuple(kinds.values())


def list_custom_kinds(definitions: Iterable[View]) -> list[Kind]:
    """The kinds of all established CustomResourceDefinitions, in their storage version."""
    return [
        definition.kind for definition in map(get_definition_summary, definitions) if "Established" in definition.holds
    ]
