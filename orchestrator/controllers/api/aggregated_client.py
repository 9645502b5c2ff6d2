"""A client for the objects of aggregated APIs, which other servers store and the API server's mailbox cannot reach."""

from collections.abc import Awaitable, Callable, Iterable, Mapping, Set

import msgspec

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import Kind
from orchestrator.client.protocol import Target, Verb
from orchestrator.client.view import View

PAGE_SIZE = 500

AGGREGATED = "aggregated"

SendAggregatedRequest = Callable[[Verb, Target, Mapping[str, str], Object | None], Awaitable[Object]]
"""Takes a verb, a target, a query and a body, and returns the document of the response. Raises ``StatusError``."""


class _Resource(msgspec.Struct):
    name: str
    kind: str = ""
    namespaced: bool = False
    verbs: set[str] | None = None


class _ResourceList(msgspec.Struct):
    resources: list[_Resource] | None = None


class _Item(msgspec.Struct):
    metadata: Object


class _Page(msgspec.Struct):
    metadata: Object = {}
    items: list[_Item] | None = None


def _parse_document[Document: (_ResourceList, _Page)](
    document: Object, schema: type[Document], target: Target
) -> Document:
    try:
        return msgspec.convert(document, schema)
    except msgspec.ValidationError as error:
        raise errors.service_unavailable(
            f"{target.group}/{target.version} sent an invalid response: {error}"
        ) from error


def index_aggregated_services(api_service: View) -> Iterable[str]:
    """Index: the APIServices of other servers."""
    return (AGGREGATED,) if api_service.spec.get("service") else ()


def select_aggregated_services(api_services: Iterable[View]) -> list[View]:
    """The APIServices that have a server of their own, the preferred version of each group first."""
    aggregated = (view for view in api_services if view.spec.get("service"))
    return sorted(aggregated, key=lambda view: (-view.spec.get("versionPriority", 0), view.name))


class AggregatedClient:
    """All methods raise ``StatusError``, with the code 503 if the server is unavailable."""

    def __init__(self, send: SendAggregatedRequest) -> None:
        self._send = send

    async def discover_kinds(self, api_service: View, verbs: Set[str]) -> list[Kind]:
        """The kinds of an APIService that support all ``verbs``."""
        target = Target(api_service.spec["group"], api_service.spec["version"], "")
        document = _parse_document(await self._send(Verb.GET, target, {}, None), _ResourceList, target)
        return [
            Kind(target.group, target.version, resource.name, resource.kind, resource.namespaced)
            for resource in document.resources or ()
            if "/" not in resource.name and verbs <= (resource.verbs or set())
        ]

    async def list_metadata(self, kind: Kind, namespace: str = "") -> list[Object]:
        """The metadata of all objects of a kind, in one namespace or in all."""
        items: list[Object] = []
        target, query = kind.target(namespace), {"limit": str(PAGE_SIZE)}
        while True:
            page = _parse_document(await self._send(Verb.LIST, target, query, None), _Page, target)
            items += [item.metadata for item in page.items or ()]
            if not (token := page.metadata.get("continue")):
                return items
            query = {**query, "continue": token}

    async def get(self, kind: Kind, name: str, namespace: str = "") -> Object:
        return await self._send_for_object(Verb.GET, kind.target(namespace, name), None)

    async def patch(self, target: Target, merge_patch: Object) -> None:
        await self._send_for_object(Verb.PATCH, target, merge_patch)

    async def delete(self, target: Target, propagation: str, preconditions: Mapping[str, str]) -> None:
        options: Object = {"apiVersion": "v1", "kind": "DeleteOptions", "propagationPolicy": propagation}
        options["preconditions"] = {name: value for name, value in preconditions.items() if value}
        await self._send_for_object(Verb.DELETE, target, options)

    async def _send_for_object(self, verb: Verb, target: Target, payload: Object | None) -> Object:
        target.check_object_path()
        return await self._send(verb, target, {}, payload)
