"""The harness of API server tests: the real server with a store in memory, and short methods for requests."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from typing import Any, Self

import msgspec

from actors import Actor, Clock, Ref, System
from actors.system import Tap
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.http.server import HttpServer
from orchestrator.apiserver.server import ApiServer
from orchestrator.client.mailbox import REQUEST_SECONDS
from orchestrator.client.protocol import (
    ApiRequest,
    Batch,
    BatchReply,
    BatchRequest,
    Identity,
    Options,
    PatchType,
    Request,
    Response,
    Target,
    Verb,
)
from orchestrator.store.local_access import LocalAccess
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.protocol import Compact, Get
from orchestrator.store.store import Store
from tests.support.harness import Harness

ADMIN = Identity("admin", ("system:masters", "system:authenticated"))
GROUPS = {
    "endpointslices": ("discovery.k8s.io", "v1"),
    "daemonsets": ("apps", "v1"),
    "deployments": ("apps", "v1"),
    "jobs": ("batch", "v1"),
    "cronjobs": ("batch", "v1"),
    "roles": ("rbac.authorization.k8s.io", "v1"),
}
GROUPS |= {"rolebindings": GROUPS["roles"], "poddisruptionbudgets": ("policy", "v1")}
REGISTRATION = ("admissionregistration.k8s.io", "v1")
GROUPS |= {
    f"{kind}admissionpolic{end}": REGISTRATION for kind in ("mutating", "validating") for end in ("ies", "ybindings")
}
GROUPS |= {
    "mutatingwebhookconfigurations": REGISTRATION,
    "validatingwebhookconfigurations": REGISTRATION,
    "customresourcedefinitions": ("apiextensions.k8s.io", "v1"),
    "limits": ("example.com", "v1"),
    "servicecidrs": ("networking.k8s.io", "v1"),
    "priorityclasses": ("scheduling.k8s.io", "v1"),
    "leases": ("coordination.k8s.io", "v1"),
    "widgets": ("example.com", "v1"),
    "certificatesigningrequests": ("certificates.k8s.io", "v1"),
    "clustertrustbundles": ("certificates.k8s.io", "v1"),
    "clusterroles": GROUPS["roles"],
    "subjectaccessreviews": ("authorization.k8s.io", "v1"),
    "flowschemas": ("flowcontrol.apiserver.k8s.io", "v1"),
    "prioritylevelconfigurations": ("flowcontrol.apiserver.k8s.io", "v1"),
    "tokenreviews": ("authentication.k8s.io", "v1"),
    "podcertificaterequests": ("certificates.k8s.io", "v1"),
    "clusterrolebindings": GROUPS["roles"],
    "controllerrevisions": ("apps", "v1"),
    "resourceclaims": ("resource.k8s.io", "v1"),
    "resourceslices": ("resource.k8s.io", "v1"),
    "csidrivers": ("storage.k8s.io", "v1"),
    "csinodes": ("storage.k8s.io", "v1"),
    "apiservices": ("apiregistration.k8s.io", "v1"),
}

CLUSTER_SCOPED = frozenset(
    (
        "namespaces",
        "apiservices",
        "subjectaccessreviews",
        "tokenreviews",
        "servicecidrs",
        "nodes",
        "csidrivers",
        "csinodes",
        "resourceslices",
        "priorityclasses",
        "persistentvolumes",
        "customresourcedefinitions",
        "limits",
        "clusterroles",
        "clusterrolebindings",
        "certificatesigningrequests",
        "clustertrustbundles",
        "flowschemas",
        "prioritylevelconfigurations",
    )
)

encode = msgspec.msgpack.encode


class Collector(Actor):
    """Keeps the frames of a watch."""

    def __init__(self, frames: asyncio.Queue[Any]) -> None:
        self._frames = frames

    async def receive(self, message: Any) -> None:
        self._frames.put_nowait(message)


class ApiServerHarness(Harness):
    """A harness with the real API server, whose methods return the server's raw responses.

    Resources are given by their plural name; namespaced resources are in ``default``.
    """

    def __init__(
        self, system: System, api: Ref[Any], identity: Identity = ADMIN, store: Ref[Any] | None = None
    ) -> None:
        super().__init__(system, api, identity)
        self.store = store
        self.local_reads = None

    @classmethod
    @asynccontextmanager
    async def start(
        cls,
        config: ServerConfig | None = None,
        tap: Tap | None = None,
        clock: Clock | None = None,
        *,
        local: bool = False,
        **options: Any,
    ) -> AsyncIterator[Self]:
        """Run an API server with a store in memory. ``options`` are keyword arguments of ``ApiServer``.

        With ``local``, the HTTP server, the API server and the store read each other as in one daemon.
        """
        local_store, local_reads = (LocalAccess(), LocalAccess()) if local else (None, None)
        options |= {"local_store": local_store, "local_reads": local_reads}
        async with System(seed=1, tap=tap, clock=clock) as system:
            store = await system.spawn(partial(Store, MemoryLog(), local=local_store), name="store")
            api = await system.spawn(partial(ApiServer, store, config or ServerConfig(), **options), name="api")
            harness = cls(system, api, store=store)
            harness.local_reads = local_reads
            yield harness
            await system.stop_actor(api)

    @asynccontextmanager
    async def serve_http(self, config: ServerConfig, name: str = "http-server", **options: Any) -> AsyncIterator[int]:
        """Serve the API over plain HTTP on the loopback address, and yield the port. ``options`` go to the server."""
        server = self.http_server = HttpServer(self.api, config, **{"local_reads": self.local_reads, **options})
        actor = await self.system.spawn(lambda: server, name=name)
        yield server.port
        await self.system.stop_actor(actor)

    def as_(self, user: str, *groups: str) -> ApiServerHarness:
        return ApiServerHarness(self.system, self.api, Identity(user, groups))

    async def ask(self, request: Request, subscriber: Ref[Any] | None = None) -> Response:
        response: Response = await self.api.ask(ApiRequest(self.identity, request, subscriber), REQUEST_SECONDS)
        return response

    async def compact(self) -> None:
        """Remove the whole history from the store."""
        assert self.store is not None
        now = await self.store.ask(Get([]))
        await self.store.ask(Compact(now.revision))

    async def batch(self, *requests: Request) -> list[Response]:
        reply: BatchReply = await self.api.ask(BatchRequest([Batch(self.identity, list(requests))]))
        return reply.replies[0]

    async def create(self, resource: str, body: Any, **request_fields: Any) -> Response:
        return await self.ask(request(Verb.CREATE, resource, body=body, **request_fields))

    async def get(self, resource: str, name: str, **request_fields: Any) -> Any:
        response = await self.ask(request(Verb.GET, resource, name, **request_fields))
        return body_of(response)

    async def list(self, resource: str, **options: Any) -> Response:
        return await self.ask(request(Verb.LIST, resource, options=Options(**options)))

    async def update(self, resource: str, body: Any, subresource: str = "") -> Response:
        name = body["metadata"]["name"]
        return await self.ask(request(Verb.UPDATE, resource, name, body=body, subresource=subresource))

    async def patch(
        self, resource: str, name: str, body: Any, kind: PatchType = PatchType.MERGE, **request_fields: Any
    ) -> Response:
        return await self.ask(request(Verb.PATCH, resource, name, body=body, patch_type=kind, **request_fields))

    async def delete(self, resource: str, name: str, **options: Any) -> Response:
        return await self.ask(request(Verb.DELETE, resource, name, options=Options(**options)))

    async def watch(self, resource: str, **options: Any) -> tuple[Response, asyncio.Queue[Any]]:
        frames: asyncio.Queue[Any] = asyncio.Queue()
        return await self.watch_with(request(Verb.WATCH, resource, options=Options(**options)), frames), frames

    async def watch_with(self, watch_request: Request, frames: asyncio.Queue[Any]) -> Response:
        return await self.ask(watch_request, await self.system.spawn(Collector, frames))


def request(
    verb: Verb,
    resource: str,
    name: str = "",
    *,
    body: Any = None,
    namespace: str = "default",
    subresource: str = "",
    options: Options | None = None,
    patch_type: PatchType | None = None,
) -> Request:
    group, version = GROUPS.get(resource, ("", "v1"))
    if resource in CLUSTER_SCOPED or GROUPS.get(resource) == REGISTRATION:
        namespace = ""
    target = Target(group, version, resource, namespace, name, subresource)
    return Request(verb, target, b"" if body is None else encode(body), patch_type, options or Options())


def body_of(response: Response) -> Any:
    """Decode the object or Status of a response."""
    return response.object.decode() if response.object is not None else msgspec.msgpack.decode(response.body)


def config_map(name: str, **data: str) -> dict[str, Any]:
    return {"metadata": {"name": name}, "data": data}


def pod(name: str = "", **spec: Any) -> dict[str, Any]:
    metadata = {"name": name} if name else {"generateName": "web-"}
    return {"metadata": metadata, "spec": {"containers": [{"name": "c", "image": "nginx"}], **spec}}


async def install_crd(api: ApiServerHarness, definition: dict[str, Any]) -> None:
    """Create a CustomResourceDefinition and have it served."""
    assert (await api.create("customresourcedefinitions", definition)).code == 201
    status = {"conditions": [{"type": kind, "status": "True"} for kind in ("NamesAccepted", "Established")]}
    status["acceptedNames"] = definition["spec"]["names"]
    name = definition["metadata"]["name"]
    await api.patch("customresourcedefinitions", name, {"status": status}, subresource="status")
    await asyncio.sleep(1.0)


@asynccontextmanager
async def start_api_server(*args: Any, **options: Any) -> AsyncIterator[ApiServerHarness]:
    """Start an ``ApiServerHarness`` and create the ServiceAccount ``default`` that pods need."""
    async with ApiServerHarness.start(*args, **options) as harness:
        await harness.create("serviceaccounts", {"metadata": {"name": "default"}})
        yield harness
