"""Serves the paths of a kubelet's HTTPS API: documents, metrics, logs, exec, attach and port-forward.

Errors are plain text, as those of the Kubernetes kubelet.
"""

from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress

import msgspec
import orjson
from aiohttp import web

from actors import Actor, ActorError, Ref, Refused
from orchestrator.api.features.gaps import list_kubelet_warnings
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.conditions import has_true_condition
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.authorization.rbac import SUPERUSERS
from orchestrator.apiserver.frontend_messages import Backend, PodLocation
from orchestrator.apiserver.http.documents.server_documents import collect_process_metrics
from orchestrator.apiserver.http.encoding.responses import add_warning_headers
from orchestrator.apiserver.kubelets import images
from orchestrator.apiserver.kubelets.container_metrics import build_cadvisor_metrics
from orchestrator.apiserver.kubelets.pod_metrics import build_kubelet_metrics, build_resource_metrics
from orchestrator.apiserver.kubelets.sessions import serve_session
from orchestrator.apiserver.kubelets.summary import build_summary
from orchestrator.apiserver.kubelets.system_logs import serve_system_log
from orchestrator.apiserver.kubelets.volumes import serve_volume_directory
from orchestrator.apiserver.streaming.logs import stream_log
from orchestrator.apiserver.streaming.ports import stream_port_forward
from orchestrator.apiserver.streaming.remote import stream_remote_command
from orchestrator.apiserver.streaming.sink import translate_kubelet_error
from orchestrator.client.metrics.exposition import METRICS_TEXT, MetricFamily, encode_metrics
from orchestrator.client.nodes.configuration import CONFIGURATION_KEY, CONFIGURATION_PATH, ReadConfiguration
from orchestrator.client.nodes.frames import SESSION_PATH, USAGE_PATH
from orchestrator.client.nodes.usage import NodeStats, NodeUsage
from orchestrator.client.nodes.volumes import VOLUMES_PATH
from orchestrator.client.protocol import ApiRequest, Identity, Options, Request, Response, Target, Verb

REQUEST_SECONDS = 60.0
HEALTH_CHECK_SECONDS = 3.0
"""Less than the five seconds after which kube-prometheus scrapes ``/metrics/slis`` again."""
API_SERVER = Identity("kube-apiserver-kubelet-client", (SUPERUSERS,))
"""The identity under which API objects are read here, so that the caller needs access only to the node, as upstream."""
FLAGS = {"stdin": "input", "stdout": "output", "stderr": "error", "tty": "tty"}
"""Maps each query parameter of ``pods/exec`` to its name in the kubelet's exec and attach API."""
PORTS = "port"


async def serve_kubelet(
    actor: Actor, api: Ref[ApiRequest], request: web.BaseRequest, backend: Backend, path: str
) -> web.StreamResponse:
    """Serve an authorized request for ``path`` of the node's kubelet."""
    kubelet = KubeletRequestContext(actor, api, request, backend)
    try:
        response = await _dispatch_kubelet_path(kubelet, path)
    except errors.StatusError as refused:
        return _build_text_response(refused.code, refused.message)
    except Refused as refused:
        return _build_text_response(translate_kubelet_error(refused).code, refused.message)
    except ActorError as failure:
        return _build_text_response(503, f"the kubelet does not answer: {failure}")
    add_warning_headers(response, list_kubelet_warnings(path))
    return response


async def _dispatch_kubelet_path(kubelet: KubeletRequestContext, path: str) -> web.StreamResponse:
    parts = path.strip("/").split("/")
    match parts:
        case ["exec" | "attach" as kind, namespace, pod, *uid, container] if len(uid) < 2:
            located = await kubelet.locate_container(namespace, pod, container, *uid)
            return await stream_remote_command(kubelet.actor, kubelet.request, located, kind, FLAGS)
        case ["portForward", namespace, pod, *uid] if len(uid) < 2:
            located = await kubelet.locate_container(namespace, pod, "", *uid)
            return await stream_port_forward(kubelet.actor, kubelet.request, located, PORTS)
    if "/".join(parts) == images.PATH:
        return await images.serve_images(kubelet.actor, kubelet.request, kubelet.ref)
    if "/".join(parts) == VOLUMES_PATH:
        return await serve_volume_directory(kubelet.request, kubelet.ref)
    if "/".join(parts) == SESSION_PATH:
        return await serve_session(kubelet.actor, kubelet.request, kubelet.ref)
    if parts[0] in READ_ONLY and kubelet.request.method not in ("GET", "HEAD"):
        return _build_text_response(405, "Method Not Allowed", {"Allow": "GET"})
    if parts[0] == "containerLogs" and len(parts) == 4:
        return await stream_log(kubelet.actor, kubelet.request, await kubelet.locate_container(*parts[1:]))
    if parts[0] == "logs":
        return await serve_system_log(kubelet.actor, kubelet.request, kubelet.ref, path.lstrip("/").partition("/")[2])
    make = DOCUMENTS.get("/".join(parts))
    return await make(kubelet) if make is not None else _build_text_response(404, "404 page not found")


class KubeletRequestContext:
    """The sources of the documents for one request: the pods in the API, and the statistics of the node itself."""

    def __init__(self, actor: Actor, api: Ref[ApiRequest], request: web.BaseRequest, backend: Backend) -> None:
        self.actor = actor
        self.request = request
        self.node = backend.node
        self._api = api
        assert backend.kubelet is not None
        self.ref = backend.kubelet

    async def is_ready(self) -> bool:
        response = await self._call_api_server(Request(Verb.GET, Target("", "v1", "nodes", "", self.node)))
        return response.object is not None and has_true_condition(response.object.decode(), "Ready")

    async def list_pods(self) -> list[Object]:
        reply = await self._call_api_server(
            Request(Verb.LIST, Target("", "v1", "pods"), options=self._build_node_selector())
        )
        if reply.items is None:
            raise errors.service_unavailable(f"the pods of node {quote(self.node)} cannot be read")
        return [item.decode() for item in reply.items]

    async def read_usage(self, *, traffic: bool = False, volumes: bool = False, samples: bool = False) -> NodeUsage:
        node_usage: NodeUsage = await self.ref.ask(
            NodeStats(machine=True, traffic=traffic, volumes=volumes, samples=samples), REQUEST_SECONDS
        )
        return node_usage

    async def read_metrics(self) -> dict[tuple[str, str], Object]:
        """The metrics of the node and its pods, by namespace and name. Empty if nothing measures the cluster."""
        selectors = {"pods": self._build_node_selector(), "nodes": Options(field_selector=f"metadata.name={self.node}")}
        objects: list[Object] = []
        for plural, options in selectors.items():
            request = Request(Verb.LIST, Target("metrics.k8s.io", "v1beta1", plural), options=options)
            objects += (item.decode() for item in (await self._call_api_server(request)).items or ())
        return {(obj["metadata"].get("namespace", ""), obj["metadata"]["name"]): obj for obj in objects}

    async def locate_container(self, namespace: str, name: str, container: str, uid: str = "") -> PodLocation:
        """The container on this node. Raises NotFound."""
        reply = await self._call_api_server(Request(Verb.GET, Target("", "v1", "pods", namespace, name)))
        pod = reply.object.decode() if reply.object is not None else {}
        if not pod or pod["spec"].get("nodeName") != self.node or uid not in ("", pod["metadata"]["uid"]):
            raise errors.status(404, "NotFound", f"pod {quote(name)} does not exist")
        kinds = ("initContainers", "containers", "ephemeralContainers")
        if container and container not in [entry["name"] for kind in kinds for entry in pod["spec"].get(kind) or ()]:
            raise errors.status(404, "NotFound", f"container {quote(container)} not found in pod {quote(name)}")
        return PodLocation(self.ref, pod["metadata"]["uid"], container)

    def _build_node_selector(self) -> Options:
        return Options(field_selector=f"spec.nodeName={self.node}")

    async def _call_api_server(self, request: Request) -> Response:
        response: Response = await self._api.ask(ApiRequest(API_SERVER, request), REQUEST_SECONDS)
        return response


async def _serve_health(kubelet: KubeletRequestContext) -> web.Response:
    """Respond with ``ok`` while the kubelet reports that its node is ready."""
    if await kubelet.is_ready():
        return web.Response(text="ok")
    return _build_text_response(500, "healthz check failed: the node is not ready")


async def _serve_configuration(kubelet: KubeletRequestContext) -> web.Response:
    return _build_json_response({CONFIGURATION_KEY: await kubelet.ref.ask(ReadConfiguration(), REQUEST_SECONDS)})


async def _serve_pods(kubelet: KubeletRequestContext) -> web.Response:
    return _build_json_response(
        {"kind": "PodList", "apiVersion": "v1", "metadata": {}, "items": await kubelet.list_pods()}
    )


async def _serve_running_pods(kubelet: KubeletRequestContext) -> web.Response:
    """The pods with running containers. The list is from the container runtime, not from the API server."""
    pods = [
        {
            "metadata": {"name": pod.name, "namespace": pod.namespace, "uid": pod.uid},
            "spec": {"containers": [{"name": container.name} for container in pod.containers]},
            "status": {},
        }
        for pod in (await kubelet.read_usage()).pods
    ]
    return _build_json_response({"kind": "PodList", "apiVersion": "v1", "metadata": {}, "items": pods})


async def _serve_summary(kubelet: KubeletRequestContext) -> web.Response:
    return _build_json_response(
        build_summary(
            await kubelet.read_usage(traffic=True, volumes=True),
            await kubelet.list_pods(),
            await kubelet.read_metrics(),
        )
    )


async def _serve_kubelet_metrics(kubelet: KubeletRequestContext) -> web.Response:
    return _build_metrics_response(
        collect_process_metrics()
        + build_kubelet_metrics(await kubelet.read_usage(volumes=True, samples=True), await kubelet.list_pods())
    )


async def _serve_resource_metrics(kubelet: KubeletRequestContext) -> web.Response:
    return _build_metrics_response(build_resource_metrics(await kubelet.read_usage()))


async def _serve_container_metrics(kubelet: KubeletRequestContext) -> web.Response:
    return _build_metrics_response(
        build_cadvisor_metrics(await kubelet.read_usage(traffic=True), await kubelet.list_pods())
    )


async def _serve_probe_metrics(kubelet: KubeletRequestContext) -> web.Response:
    return _build_metrics_response(b"")


async def _serve_health_metrics(kubelet: KubeletRequestContext) -> web.Response:
    """The results of two checks: ``ping`` always passes, and ``syncloop`` passes if the kubelet handles a message."""
    is_responsive = False
    with suppress(ActorError):
        await kubelet.ref.ask(ReadConfiguration(), HEALTH_CHECK_SECONDS)
        is_responsive = True
    rows = [(("ping", "healthz"), 1.0), (("syncloop", "healthz"), float(is_responsive))]
    family = MetricFamily("kubernetes_healthcheck", "The result of a health check, 1 or 0.", ("name", "type"), rows)
    return _build_metrics_response(encode_metrics([family]))


async def _serve_raw_usage(kubelet: KubeletRequestContext) -> web.Response:
    """The raw usage statistics, from which the API server builds all documents about the node."""
    query = kubelet.request.query
    stats_request = NodeStats(**{name: name in query for name in NodeStats.__struct_fields__})
    usage = await kubelet.ref.ask(stats_request, REQUEST_SECONDS)
    return web.Response(body=msgspec.json.encode(usage), content_type="application/json")


DOCUMENTS: Mapping[str, Callable[[KubeletRequestContext], Awaitable[web.Response]]] = {
    "healthz": _serve_health,
    CONFIGURATION_PATH: _serve_configuration,
    "pods": _serve_pods,
    "runningpods": _serve_running_pods,
    "stats/summary": _serve_summary,
    "metrics": _serve_kubelet_metrics,
    "metrics/resource": _serve_resource_metrics,
    "metrics/cadvisor": _serve_container_metrics,
    "metrics/probes": _serve_probe_metrics,
    "metrics/slis": _serve_health_metrics,
    USAGE_PATH: _serve_raw_usage,
}
READ_ONLY = frozenset(("containerLogs", "logs", *(path.partition("/")[0] for path in DOCUMENTS if path != USAGE_PATH)))


def _build_metrics_response(body: bytes) -> web.Response:
    return web.Response(body=body, headers={"Content-Type": METRICS_TEXT})


def _build_json_response(body: Object) -> web.Response:
    return web.Response(body=orjson.dumps(body), content_type="application/json")


def _build_text_response(code: int, message: str, headers: Mapping[str, str] | None = None) -> web.Response:
    return web.Response(status=code, text=message + "\n", headers=headers)
