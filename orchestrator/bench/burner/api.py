"""The benchmark's requests to a cluster: discovery, paged lists, and retries of requests that came too early."""

import asyncio

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.status_error import StatusError
from orchestrator.bench.failure import BenchmarkError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import Kind
from orchestrator.client.protocol import Options, Request, Response, Target, Verb
from orchestrator.client.served_kinds import discover_kinds

PAGE_SIZE = 500
RETRY_SECONDS = (0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 4.0, 8.0)
"""The delays before the attempts that follow the first."""
NOT_FOUND, CONFLICT = 404, 409


class RequestRefused(BenchmarkError):
    """The server has responded with an error."""

    def __init__(self, request: Request, error: StatusError) -> None:
        super().__init__(f"the server refused to {request.verb} {request.target.path}: {error.message}")
        self.code = error.code


class ClusterApi:
    """All methods raise ``BenchmarkError``."""

    def __init__(self, transport: HttpTransport) -> None:
        self.transport = transport
        self.retries = 0
        self._client = Client(transport)
        self._kinds: dict[tuple[str, str], Kind] = {}

    async def send(self, request: Request) -> Response:
        delays = iter(RETRY_SECONDS)
        while True:
            try:
                return await self._client.request(request)
            except TransportError as error:
                raise BenchmarkError(f"no response from {self.transport.access.server}: {error.reason}") from error
            except StatusError as error:
                if not _is_temporary(error) or (delay := next(delays, None)) is None:
                    raise RequestRefused(request, error) from error
            self.retries += 1
            await asyncio.sleep(delay)

    async def open_connections(self, count: int) -> None:
        """Put ``count`` connections into the transport's pool. Each request that is in flight needs a connection."""
        results = await asyncio.gather(
            *(self.transport.read_text("/version") for _ in range(count)), return_exceptions=True
        )
        for error in results:
            if isinstance(error, TransportError):
                raise BenchmarkError(f"no response from {self.transport.access.server}: {error.reason}") from error
            if isinstance(error, BaseException):
                raise error

    async def send_tolerating(self, request: Request, *codes: int) -> Response | None:
        """Send a request. Returns None if the server refuses the request with one of ``codes``."""
        try:
            return await self.send(request)
        except RequestRefused as error:
            if error.code not in codes:
                raise
            return None

    async def find_kind(self, api_version: str, name: str) -> Kind | None:
        if (api_version, name) not in self._kinds:
            served = await discover_kinds(lambda request: self.send_tolerating(request, NOT_FOUND), api_version)
            self._kinds |= {(api_version, kind.kind): kind for kind in served.values()}
        return self._kinds.get((api_version, name))

    async def require_kind(self, api_version: str, name: str) -> Kind:
        """Find a kind. Discovery may list a new definition with a delay, so this method tries for some seconds."""
        for delay in (*RETRY_SECONDS[:-1], 0):
            if kind := await self.find_kind(api_version, name):
                return kind
            await asyncio.sleep(delay)
        raise BenchmarkError(f"the cluster does not serve the kind {name} in {api_version}")

    async def list_objects(self, kind: Kind, labels: str = "", fields: str = "") -> tuple[list[Object], int]:
        """The selected objects of all namespaces, and the revision of the list."""
        objects: list[Object] = []
        token = ""
        while True:
            options = Options(labels, fields, limit=PAGE_SIZE, continue_token=token)
            page = await self.send(Request(Verb.LIST, kind.target(""), options=options))
            objects += [item.decode() for item in page.items or ()]
            if not (token := page.continue_token):
                return objects, page.revision


def find_target(kind: Kind, obj: Object) -> Target:
    return kind.target(obj["metadata"].get("namespace", ""), obj["metadata"]["name"])


def _is_temporary(error: StatusError) -> bool:
    """Whether the server is overloaded, or a new namespace does not have its ServiceAccount yet."""
    return error.code in (429, 503) or (error.code == 403 and "error looking up service account" in error.message)
