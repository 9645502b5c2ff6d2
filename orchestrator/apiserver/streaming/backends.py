"""Finds the backend of a request to a ``proxy`` subresource: an address of a pod, or the kubelet of a node.

Only addresses that a stored Pod has are returned. An address that somebody wrote into Endpoints or an EndpointSlice is
ignored unless the pod it refers to has it.
"""

import random
from collections.abc import Callable

from actors import Ref
from orchestrator.api.schema import load_schema
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object, encode_part
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.admission.webhooks.endpoints import read_endpoint_slices
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.frontend_messages import Backend, FindBackend
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.apiserver.streaming.addresses import (
    NOT_ALLOWED,
    UNREACHABLE,
    ProxyTarget,
    find_service_port_name,
    is_allowed_address,
    is_number,
    iter_endpoint_candidates,
    parse_proxy_target,
    pod_addresses,
    select_pod_port,
)
from orchestrator.apiserver.streaming.locate import CONNECT
from orchestrator.apiserver.writes.write import Admit
from orchestrator.client.nodes.requests import NodeRequest
from orchestrator.client.protocol import Request, Target, Verb

SIMULATED = "simulated:"
"""How the runtime version of a simulated node begins. The addresses of its pods exist only in the simulation."""


class ProxyBackendResolver:
    """Finds the backends of ``proxy`` requests. If ``nodes`` is None, this server reaches no kubelets."""

    def __init__(
        self,
        storage: StoreClient,
        authorizer: Authorizer,
        admit: Admit,
        nodes: Callable[[str], Ref[NodeRequest]] | None,
        source: random.Random,
    ) -> None:
        self._storage = storage
        self._authorizer = authorizer
        self._admit = admit
        self._nodes = nodes
        self._random = source

    async def find_backend(self, message: FindBackend) -> Backend:
        """Find the backend of a request. The reply has a Status if the request is forbidden or has no backend."""
        try:
            return await self._authorize_and_resolve(message)
        except errors.StatusError as error:
            return Backend(status=error.status)

    async def _authorize_and_resolve(self, message: FindBackend) -> Backend:
        resource, name = message.resource, message.name
        attributes = RequestAttributes(message.verb, "", "v1", resource, "proxy", message.namespace, name)
        await self._authorizer.require_allowed(message.identity, attributes)
        await self._admit(_build_connect_call(message), CONNECT)
        target = parse_proxy_target(resource, name)
        match resource:
            case "pods":
                return await self._resolve_pod(message.namespace, target)
            case "services":
                return await self._resolve_service(message.namespace, target)
        return await self._resolve_node(target)

    async def _resolve_pod(self, namespace: str, target: ProxyTarget) -> Backend:
        pod = await self._get_object("pods", namespace, target.name)
        if pod is None:
            raise errors.not_found("", "pods", target.name)
        port = select_pod_port(pod, target)
        addresses = pod_addresses(pod)
        await self._require_reachable(pod, addresses[0] if addresses else "")
        return Backend(target.scheme or "http", addresses[0], port, pod_node=pod["spec"].get("nodeName", ""))

    async def _resolve_service(self, namespace: str, target: ProxyTarget) -> Backend:
        port = target.port
        if is_number(port):
            service = await self._get_object("services", namespace, target.name)
            if service is None:
                raise errors.not_found("", "services", target.name)
            port = find_service_port_name(service, target)
        slices = await read_endpoint_slices(self._storage, namespace, target.name)
        endpoints = list(iter_endpoint_candidates(slices, target.name, port))
        self._random.shuffle(endpoints)
        for endpoint in endpoints:
            pod = await self._get_object("pods", namespace, endpoint.pod)
            if pod is not None and endpoint.address in pod_addresses(pod):
                await self._require_reachable(pod, endpoint.address)
                node = pod["spec"].get("nodeName", "")
                return Backend(target.scheme or "http", endpoint.address, endpoint.port, pod_node=node)
        raise errors.service_unavailable(f"no endpoints available for service {quote(target.name)}")

    async def _resolve_node(self, target: ProxyTarget) -> Backend:
        node = await self._get_object("nodes", "", target.name)
        if node is None:
            raise errors.not_found("", "nodes", target.name)
        endpoints = (node.get("status") or {}).get("daemonEndpoints") or {}
        kubelet_port = (endpoints.get("kubeletEndpoint") or {}).get("Port")
        if target.port and target.port != str(kubelet_port):
            raise errors.bad_request(NOT_ALLOWED)  # upstream's response for nodes with a loopback address
        if self._nodes is None:
            raise errors.service_unavailable("this server reaches no kubelets")
        return Backend(node=target.name, kubelet=self._nodes(target.name))

    async def _require_reachable(self, pod: Object, address: str) -> None:
        """Check that a pod's address may be contacted. Raises BadRequest if not, and ServiceUnavailable if it is
        simulated."""
        node = await self._get_object("nodes", "", pod["spec"].get("nodeName") or "")
        status = (node or {}).get("status") or {}
        if not is_allowed_address(address, [node_address["address"] for node_address in status.get("addresses") or ()]):
            raise errors.bad_request(NOT_ALLOWED)
        if str((status.get("nodeInfo") or {}).get("containerRuntimeVersion")).startswith(SIMULATED):
            raise errors.service_unavailable(f"{UNREACHABLE}pods of simulated nodes have no network")

    async def _get_object(self, resource: str, namespace: str, name: str) -> Object | None:
        value = (await self._storage.get([object_key("", resource, namespace, name)])).values[0]
        return None if value is None else to_encoded_object(value).decode()


def _build_connect_call(message: FindBackend) -> Call:
    resource = load_schema().resource("", "v1", message.resource)
    assert resource is not None
    target = Target("", "v1", message.resource, message.namespace, message.name, "proxy")
    body = encode_part({"path": message.path} if message.path else {})
    return Call(message.identity, Request(Verb.CREATE, target, body), resource, 0.0)
