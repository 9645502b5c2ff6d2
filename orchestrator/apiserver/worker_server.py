"""The API server of a worker process, which serves only the components of that process."""

from __future__ import annotations

from typing import Any

from actors import ActorError, Down, Exit, Ref
from actors.exit import NORMAL
from actors.remoting.errors import DISCONNECTED
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.frontend_messages import FetchServerInfo, ServerRequest
from orchestrator.apiserver.server import ApiServer
from orchestrator.store.protocol import StoreRequest, WatchFrame

RETRY_SECONDS = 0.2


class WorkerApiServer(ApiServer):
    """Leaves the default objects and the checks of aggregated APIs to ``first``, the server of the daemon's process.

    This server starts after ``first`` and restarts with ``first``, which does the same with the store.
    """

    def __init__(
        self, first: Ref[ServerRequest], store: Ref[StoreRequest], config: ServerConfig, **options: Any
    ) -> None:
        super().__init__(store, config, **options)
        self._first = first

    async def start(self) -> None:
        while True:
            try:
                await self._first.ask(FetchServerInfo("started"))
                break
            except ActorError:
                await self.context.clock.sleep(RETRY_SECONDS)
        self.context.watch(self._first)
        await super().start()

    async def _start_cluster_duties(self) -> None:
        pass

    async def receive(self, message: ServerRequest | WatchFrame | Down) -> Any:
        if not isinstance(message, Down):
            return await super().receive(message)
        if message.reason != DISCONNECTED:  # A worker process ends with its connection.
            self.context.end(Exit(NORMAL, "the API server of the daemon's process has ended"))
        return None
