"""The resources that a door serves: the built-in ones, custom ones, and the APIs of other servers."""

from __future__ import annotations

from contextlib import suppress

from actors import ActorError, Context, Ref
from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.schema import Resource, schema
from orchestrator.apiserver.aggregation.definition import AggregatedApi
from orchestrator.apiserver.door_messages import DEFINE_SECONDS, Define, Defined, ServerRequest
from orchestrator.apiserver.http.deadline import REQUEST_SECONDS
from orchestrator.apiserver.http.streams import OpenStreams
from orchestrator.client.protocol import Target

FOLLOW_SECONDS = 0.1
"""The minimum time between two requests for changed CustomResourceDefinitions while custom kinds are watched."""
LINGER_SECONDS = 1.0
"""How long the watches of a custom kind outlive its definition."""


class Definitions:
    """The door's copy of the catalog of resources. It is refreshed from the API server for each request that needs it,
    and continuously while custom kinds are watched."""

    def __init__(self, context: Context, api: Ref[ServerRequest]) -> None:
        self._context = context
        self._api = api
        self._following = False
        """Whether ``_follow_changes`` runs."""
        self.catalog = Catalog(schema())
        self.apis: dict[tuple[str, str], AggregatedApi] = {}
        """The aggregated APIs by group and version. They are updated together with the catalog."""
        self.streams = OpenStreams(self._watched)
        """The requests that are open. Watches of a custom kind end when its definition changes."""

    async def find(self, target: Target) -> Resource | None:
        """The resource of a path. Custom resources are refreshed from the API server, since they can change."""
        found = schema().resource(target.group, target.version, target.resource)
        if found is not None:
            return found
        return (await self.current()).resource(target.group, target.version, target.resource)

    async def current(self) -> Catalog:
        """The catalog of served resources, updated from the API server."""
        self._take(await self._api.ask(Define(self.catalog.generation), REQUEST_SECONDS))
        return self.catalog

    def _take(self, defined: Defined) -> None:
        if defined.definitions is not None:
            self.catalog.follow(defined.definitions)
            self.apis = {(each.group, each.version): each for each in defined.aggregated}
            # Delayed, as in Kubernetes: kopf exits if its watch of a deleted kind ends before it learns of the
            # deletion.
            self._context.clock.call_later(LINGER_SECONDS, lambda: self.streams.end_outdated(self.catalog))

    def _watched(self) -> None:
        if not self._following:
            self._following = True
            self._context.task(self._follow_changes(), "definitions")

    async def _follow_changes(self) -> None:
        """Learn of changed definitions while custom kinds are watched, because these watches have to end then."""
        while True:
            await self._context.clock.sleep(FOLLOW_SECONDS)
            if not self.streams.custom:
                self._following = False
                return
            with suppress(ActorError):
                asked = Define(self.catalog.generation, wait=True)
                self._take(await self._api.ask(asked, DEFINE_SECONDS + REQUEST_SECONDS))
