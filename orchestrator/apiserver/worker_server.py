"""The API server of a worker process, which serves only the components of that process."""

from typing import Any

from actors import ActorError, Down, Exit, Ref
from actors.exit import NORMAL
from actors.remote_errors import DISCONNECTED
from orchestrator.apimachinery import errors
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.frontend_messages import FetchServerInfo, ServerRequest
from orchestrator.apiserver.handler_table import Handler
from orchestrator.apiserver.server import ApiServer
from orchestrator.apiserver.writes.stages import WritePipeline
from orchestrator.client.protocol import ApiRequest, Response
from orchestrator.store.protocol import StoreRequest, WatchFrame

RETRY_SECONDS = 0.2
TOKEN_SECONDS = 60.0


class WorkerApiServer(ApiServer):
    """Leaves default objects, tokens and the checks of aggregated APIs to ``first``, the daemon's own server.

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

    def _build_token_handler(self, stages: WritePipeline) -> Handler:
        return self._request_token

    async def _request_token(self, call: Call) -> Response:
        """``first`` signs all tokens, because this process learns of a rotated key some seconds later."""
        try:
            response: Response = await self._first.ask(ApiRequest(call.identity, call.request), TOKEN_SECONDS)
        except ActorError as error:
            raise errors.service_unavailable(f"the token was not signed: {error}") from error
        return response

    async def receive(self, message: ServerRequest | WatchFrame | Down) -> Any:
        if not isinstance(message, Down):
            return await super().receive(message)
        if message.reason != DISCONNECTED:  # A worker process ends with its connection.
            self.context.end(Exit(NORMAL, "the API server of the daemon's process has ended"))
        return None
