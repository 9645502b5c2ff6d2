"""Serves the paths of a kubelet's HTTPS API: documents, metrics, logs, exec, attach and port-forward.

Errors are plain text, as those of the Kubernetes kubelet.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping

import msgspec
import orjson
from aiohttp import web

from actors import Actor, ActorError, Ref, Refused
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.door_messages import Backend, Located
from orchestrator.apiserver.http.plain import METRICS_TEXT, process_metrics
from orchestrator.apiserver.kubelets import images
from orchestrator.apiserver.kubelets.container_metrics import container_metrics
from orchestrator.apiserver.kubelets.pod_metrics import kubelet_metrics, resource_metrics
from orchestrator.apiserver.kubelets.sessions import serve_session
from orchestrator.apiserver.kubelets.summary import summary
from orchestrator.apiserver.rbac import SUPERUSERS
from orchestrator.apiserver.streaming.logs import stream_log
from orchestrator.apiserver.streaming.ports import stream_ports
from orchestrator.apiserver.streaming.remote import stream_remote
from orchestrator.apiserver.streaming.sink import refusal
from orchestrator.client.node_frames import SESSION, USAGE
from orchestrator.client.node_usage import NodeStats, NodeUsage
from orchestrator.client.protocol import ApiRequest, Identity, Options, Request, Response, Target, Verb

REQUEST_SECONDS = 60.0
API_SERVER = Identity("kube-apiserver-kubelet-client", (SUPERUSERS,))
"""The identity under which API objects are read here, so that the caller needs access only to the node, as upstream."""
FLAGS = {"stdin": "input", "stdout": "output", "stderr": "error", "tty": "tty"}
"""Maps each query parameter of ``pods/exec`` to its name in the kubelet's exec and attach API."""
PORTS = "port"


async def serve_kubelet(
    actor: Actor, api: Ref[ApiRequest], request: web.BaseRequest, backend: Backend, path: str
) -> web.StreamResponse:
    """Answer an authorized request for ``path`` of the node's kubelet."""
    kubelet = Kubelet(actor, api, request, backend)
    try:
        return await _served(kubelet, path.strip("/").split("/"))
    except errors.StatusError as refused:
        return _text(refused.code, refused.message)
    except Refused as refused:
        return _text(refusal(refused).code, refused.message)
    except ActorError as failure:
        return _text(503, f"the kubelet does not answer: {failure}")


async def _served(kubelet: Kubelet, parts: list[str]) -> web.StreamResponse:
    match parts:
        case ["exec" | "attach" as kind, namespace, pod, *uid, container] if len(uid) < 2:
            located = await kubelet.locate(namespace, pod, container, *uid)
            return await stream_remote(kubelet.actor, kubelet.request, located, kind, FLAGS)
        case ["portForward", namespace, pod, *uid] if len(uid) < 2:
            located = await kubelet.locate(namespace, pod, "", *uid)
            return await stream_ports(kubelet.actor, kubelet.request, located, PORTS)
    if "/".join(parts) == images.PATH:
        return await images.serve_images(kubelet.actor, kubelet.request, kubelet.ref)
    if "/".join(parts) == SESSION:
        return await serve_session(kubelet.actor, kubelet.request, kubelet.ref)
    if parts[0] in READ_ONLY and kubelet.request.method not in ("GET", "HEAD"):
        return _text(405, "Method Not Allowed", {"Allow": "GET"})
    if parts[0] == "containerLogs" and len(parts) == 4:
        return await stream_log(kubelet.actor, kubelet.request, await kubelet.locate(*parts[1:]))
    make = DOCUMENTS.get("/".join(parts))
    return await make(kubelet) if make is not None else _text(404, "404 page not found")


class Kubelet:
    """What the documents of one request are made from: the API's pods, and the figures of the node itself."""

    def __init__(self, actor: Actor, api: Ref[ApiRequest], request: web.BaseRequest, backend: Backend) -> None:
        self.actor = actor
        self.request = request
        self.node = backend.node
        self._api = api
        assert backend.kubelet is not None
        self.ref = backend.kubelet

    async def is_ready(self) -> bool:
        found = await self._ask(Request(Verb.GET, Target("", "v1", "nodes", "", self.node)))
        conditions = found.object.decode_status().get("conditions") or () if found.object is not None else ()
        return any(one["type"] == "Ready" and one["status"] == "True" for one in conditions)

    async def pods(self) -> list[Object]:
        reply = await self._ask(Request(Verb.LIST, Target("", "v1", "pods"), options=self._own()))
        if reply.items is None:
            raise errors.service_unavailable(f"the pods of node {quote(self.node)} cannot be read")
        return [item.decode() for item in reply.items]

    async def usage(self, *, traffic: bool = False, volumes: bool = False) -> NodeUsage:
        found: NodeUsage = await self.ref.ask(
            NodeStats(machine=True, traffic=traffic, volumes=volumes), REQUEST_SECONDS
        )
        return found

    async def rates(self) -> dict[tuple[str, str], Object]:
        """The measured pods by namespace and name. Empty if nothing measures the cluster."""
        target = Target("metrics.k8s.io", "v1beta1", "pods")
        found = await self._ask(Request(Verb.LIST, target, options=self._own()))
        pods = [item.decode() for item in found.items or ()]
        return {(one["metadata"]["namespace"], one["metadata"]["name"]): one for one in pods}

    async def locate(self, namespace: str, name: str, container: str, uid: str = "") -> Located:
        """The container on this node. Raises NotFound."""
        reply = await self._ask(Request(Verb.GET, Target("", "v1", "pods", namespace, name)))
        pod = reply.object.decode() if reply.object is not None else {}
        if not pod or pod["spec"].get("nodeName") != self.node or uid not in ("", pod["metadata"]["uid"]):
            raise errors.status(404, "NotFound", f"pod {quote(name)} does not exist")
        kinds = ("initContainers", "containers", "ephemeralContainers")
        if container and container not in [one["name"] for kind in kinds for one in pod["spec"].get(kind) or ()]:
            raise errors.status(404, "NotFound", f"container {quote(container)} not found in pod {quote(name)}")
        return Located(self.ref, pod["metadata"]["uid"], container)

    def _own(self) -> Options:
        return Options(field_selector=f"spec.nodeName={self.node}")

    async def _ask(self, request: Request) -> Response:
        response: Response = await self._api.ask(ApiRequest(API_SERVER, request), REQUEST_SECONDS)
        return response


async def _health(kubelet: Kubelet) -> web.Response:
    """``ok`` while the kubelet reports that its node is ready."""
    if await kubelet.is_ready():
        return web.Response(text="ok")
    return _text(500, "healthz check failed: the node is not ready")


async def _pods(kubelet: Kubelet) -> web.Response:
    return _document({"kind": "PodList", "apiVersion": "v1", "metadata": {}, "items": await kubelet.pods()})


async def _running_pods(kubelet: Kubelet) -> web.Response:
    """The pods with running containers. The list is from the container runtime, not from the API server."""
    pods = [
        {
            "metadata": {"name": pod.name, "namespace": pod.namespace, "uid": pod.uid},
            "spec": {"containers": [{"name": one.name} for one in pod.containers]},
            "status": {},
        }
        for pod in (await kubelet.usage()).pods
    ]
    return _document({"kind": "PodList", "apiVersion": "v1", "metadata": {}, "items": pods})


async def _summary(kubelet: Kubelet) -> web.Response:
    return _document(
        summary(await kubelet.usage(traffic=True, volumes=True), await kubelet.pods(), await kubelet.rates())
    )


async def _own_metrics(kubelet: Kubelet) -> web.Response:
    return _metrics(process_metrics() + kubelet_metrics(await kubelet.usage(volumes=True), await kubelet.pods()))


async def _resource_metrics(kubelet: Kubelet) -> web.Response:
    return _metrics(resource_metrics(await kubelet.usage()))


async def _container_metrics(kubelet: Kubelet) -> web.Response:
    return _metrics(container_metrics(await kubelet.usage(traffic=True), await kubelet.pods()))


async def _probe_metrics(kubelet: Kubelet) -> web.Response:
    return _metrics(b"")


async def _usage(kubelet: Kubelet) -> web.Response:
    """The raw usage statistics, from which the API server builds all documents about the node."""
    query = kubelet.request.query
    asked = NodeStats(machine="machine" in query, traffic="traffic" in query, volumes="volumes" in query)
    found = await kubelet.ref.ask(asked, REQUEST_SECONDS)
    return web.Response(body=msgspec.json.encode(found), content_type="application/json")


DOCUMENTS: Mapping[str, Callable[[Kubelet], Awaitable[web.Response]]] = {
    "healthz": _health,
    "pods": _pods,
    "runningpods": _running_pods,
    "stats/summary": _summary,
    "metrics": _own_metrics,
    "metrics/resource": _resource_metrics,
    "metrics/cadvisor": _container_metrics,
    "metrics/probes": _probe_metrics,
    USAGE: _usage,
}
READ_ONLY = frozenset(("containerLogs", *(path.partition("/")[0] for path in DOCUMENTS if path != USAGE)))


def _metrics(body: bytes) -> web.Response:
    return web.Response(body=body, headers={"Content-Type": METRICS_TEXT})


def _document(body: Object) -> web.Response:
    return web.Response(body=orjson.dumps(body), content_type="application/json")


def _text(code: int, message: str, headers: Mapping[str, str] | None = None) -> web.Response:
    return web.Response(status=code, text=message + "\n", headers=headers)
