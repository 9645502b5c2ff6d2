"""The interface of a transport to the API server, which ``mailbox`` and ``https`` implement."""

from typing import Protocol

from actors import Ref
from orchestrator.client.protocol import ClientRequest, Request, Response
from orchestrator.store.protocol import WatchFrame


class Subscription(Protocol):
    """One open watch."""

    @property
    def watch(self) -> int:
        """The id in the ``Changes`` of this watch."""
        ...

    async def credit(self, frames: int) -> None:
        """Allow the server to send ``frames`` more frames."""
        ...

    async def close(self) -> None: ...


class Transport(Protocol):
    """Sends requests. Response codes of 400 and more are returned; only a missing reply raises ``TransportError``."""

    @property
    def server(self) -> Ref[ClientRequest] | None:
        """The API server's actor, or None if it is not an actor. Subscribers monitor it: their watches end with it."""
        ...

    @property
    def may_fall_silent(self) -> bool:
        """Whether a watch can end without ``WatchEnded``, so that only progress frames show that it is open."""
        ...

    async def request(self, request: Request) -> Response: ...

    async def batch(self, requests: list[Request]) -> list[Response]:
        """Send at most ``MAX_BATCH_REQUESTS`` writes; there is one response for each, in order."""
        ...

    async def watch(self, request: Request, subscriber: Ref[WatchFrame], tag: str) -> Subscription:
        """Send ``subscriber`` ``Changes`` with this tag, then at most one ``WatchEnded``. Raises ``StatusError``."""
        ...

    async def close(self) -> None: ...
