"""The resources that an HTTP server serves: the built-in ones, custom ones, and the APIs of other servers."""

from contextlib import suppress

from actors import ActorError, Context, Ref
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.schema import Resource, Schema
from orchestrator.apiserver.aggregation.definition import AggregatedApi
from orchestrator.apiserver.frontend_messages import DEFINE_SECONDS, DefinitionsReply, GetDefinitions, ServerRequest
from orchestrator.apiserver.http.deadline import REQUEST_SECONDS
from orchestrator.apiserver.http.streams import OpenStreams
from orchestrator.apiserver.reads.local import LocalReader
from orchestrator.client.protocol import Target
from orchestrator.store.local_access import LocalAccess

FOLLOW_SECONDS = 0.1
"""The minimum time between two requests for changed CustomResourceDefinitions while custom kinds are watched."""
LINGER_SECONDS = 1.0
"""How long the watches of a custom kind outlive its definition."""


class CatalogReplica:
    """The HTTP server's copy of the catalog of resources. It is refreshed from the API server for each request that
    needs it, and continuously while custom kinds are watched."""

    def __init__(
        self, context: Context, api: Ref[ServerRequest], local_reads: LocalAccess[LocalReader], schema: Schema
    ) -> None:
        self._schema = schema
        self._local_reads = local_reads
        self._context = context
        self._api = api
        self._following = False
        """Whether ``_poll_definition_changes`` runs."""
        self.catalog = ResourceCatalog(schema)
        self.apis: dict[tuple[str, str], AggregatedApi] = {}
        """The aggregated APIs by group and version. They are updated together with the catalog."""
        self.streams = OpenStreams(self._start_definition_polling)
        """The requests that are open. Watches of a custom kind end when its definition changes."""

    async def find_resource(self, target: Target) -> Resource | None:
        """The resource of a path. Custom resources are refreshed from the API server, since they can change."""
        resource = self._schema.resource(target.group, target.version, target.resource)
        return resource or (await self.refresh_catalog()).resource(target.group, target.version, target.resource)

    async def refresh_catalog(self) -> ResourceCatalog:
        """The catalog of served resources, updated from the API server."""
        if not self._is_current():
            self._apply_changes(await self._api.ask(GetDefinitions(self.catalog.generation), REQUEST_SECONDS))
        return self.catalog

    def _is_current(self) -> bool:
        reader = self._local_reads.reader
        return reader is not None and reader.kinds.generation == self.catalog.generation

    def _apply_changes(self, reply: DefinitionsReply) -> None:
        if reply.definitions is not None:
            self.catalog.apply_changes(reply.definitions)
            self.apis = {
                (aggregated_api.group, aggregated_api.version): aggregated_api for aggregated_api in reply.aggregated
            }
            # Delayed, as in Kubernetes: kopf exits if its watch of a deleted kind ends before it learns of the
            # deletion.
            self._context.clock.call_later(LINGER_SECONDS, lambda: self.streams.end_outdated_watches(self.catalog))

    def _start_definition_polling(self) -> None:
        if not self._following:
            self._following = True
            self._context.task(self._poll_definition_changes(), "definitions")

    async def _poll_definition_changes(self) -> None:
        """Learn of changed definitions while custom kinds are watched, because these watches have to end then."""
        while True:
            await self._context.clock.sleep(FOLLOW_SECONDS)
            if not self.streams.custom_watches:
                self._following = False
                return
            with suppress(ActorError):
                request = GetDefinitions(self.catalog.generation, wait=True)
                self._apply_changes(await self._api.ask(request, DEFINE_SECONDS + REQUEST_SECONDS))
