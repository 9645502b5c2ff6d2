"""Stands for the API server's actor in the process of a joined node: sends its requests over HTTPS."""

from typing import Any

from actors import Actor, Refused
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.protocol import ApiRequest, Response


class ApiRelay(Actor):
    """Forwards requests with the node's own credentials, regardless of the identity that a request carries."""

    def __init__(self, client: Client) -> None:
        self._client = client

    async def receive(self, message: ApiRequest) -> Any:
        if message.subscriber is not None:
            raise Refused("failed", "a watch is for the API server itself")
        return self.context.later(self._forward_request(message), "request")

    async def _forward_request(self, message: ApiRequest) -> Response:
        try:
            return await self._client.transport.request(message.request)
        except TransportError as failure:
            raise Refused("failed", str(failure)) from failure
