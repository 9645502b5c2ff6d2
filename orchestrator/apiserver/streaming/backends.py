"""Finds the backend of a request to a ``proxy`` subresource: an address of a pod, or the kubelet of a node.

Only addresses that a stored Pod has are returned. An address that somebody wrote into Endpoints or an EndpointSlice is
ignored unless the pod it refers to has it.
"""

from __future__ import annotations

import random
from collections.abc import Callable

from actors import Ref
from orchestrator.api.schema import schema
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object, encode_part
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.authorizer import Authorizer
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.door_messages import Backend, FindBackend
from orchestrator.apiserver.keys import list_prefix, object_key
from orchestrator.apiserver.rbac import Attributes
from orchestrator.apiserver.storage import Storage, encoded_of
from orchestrator.apiserver.streaming.addresses import (
    NOT_ALLOWED,
    UNREACHABLE,
    Wanted,
    candidates,
    is_allowed,
    is_number,
    pod_addresses,
    pod_port,
    port_name,
    wanted,
)
from orchestrator.apiserver.streaming.locate import CONNECT
from orchestrator.apiserver.writes.write import Admit
from orchestrator.client.node_requests import NodeRequest
from orchestrator.client.protocol import Request, Target, Verb

SIMULATED = "simulated:"
"""How the runtime version of a simulated node begins. The addresses of its pods exist only in the simulation."""


class Backends:
    """Finds the backends of ``proxy`` requests. If ``nodes`` is None, this server reaches no kubelets."""

    def __init__(
        self,
        storage: Storage,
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

    async def find(self, message: FindBackend) -> Backend:
        """The reply has a Status if the request is forbidden or has no backend."""
        try:
            return await self._found(message)
        except errors.StatusError as error:
            return Backend(status=error.status)

    async def _found(self, message: FindBackend) -> Backend:
        resource, name = message.resource, message.name
        asked = Attributes(message.verb, "", "v1", resource, "proxy", message.namespace, name)
        await self._authorizer.demand(message.identity, asked)
        await self._admit(_call(message), CONNECT)
        parts = wanted(resource, name)
        match resource:
            case "pods":
                return await self._pod(message.namespace, parts)
            case "services":
                return await self._service(message.namespace, parts)
        return await self._node(parts)

    async def _pod(self, namespace: str, asked: Wanted) -> Backend:
        pod = await self._get("pods", namespace, asked.name)
        if pod is None:
            raise errors.not_found("", "pods", asked.name)
        port = pod_port(pod, asked)
        addresses = pod_addresses(pod)
        await self._check(pod, addresses[0] if addresses else "")
        return Backend(asked.scheme or "http", addresses[0], port)

    async def _service(self, namespace: str, asked: Wanted) -> Backend:
        port = asked.port
        if is_number(port):
            service = await self._get("services", namespace, asked.name)
            if service is None:
                raise errors.not_found("", "services", asked.name)
            port = port_name(service, asked)
        reply = await self._storage.range(list_prefix("discovery.k8s.io", "endpointslices", namespace))
        found = list(candidates([encoded_of(value).decode() for value in reply.values], asked.name, port))
        self._random.shuffle(found)
        for one in found:
            pod = await self._get("pods", namespace, one.pod)
            if pod is not None and one.address in pod_addresses(pod):
                await self._check(pod, one.address)
                return Backend(asked.scheme or "http", one.address, one.port)
        raise errors.service_unavailable(f"no endpoints available for service {quote(asked.name)}")

    async def _node(self, asked: Wanted) -> Backend:
        node = await self._get("nodes", "", asked.name)
        if node is None:
            raise errors.not_found("", "nodes", asked.name)
        endpoints = (node.get("status") or {}).get("daemonEndpoints") or {}
        kubelet_port = (endpoints.get("kubeletEndpoint") or {}).get("Port")
        if asked.port and asked.port != str(kubelet_port):
            raise errors.bad_request(NOT_ALLOWED)  # upstream's answer for nodes with a loopback address
        if self._nodes is None:
            raise errors.service_unavailable("this server reaches no kubelets")
        return Backend(node=asked.name, kubelet=self._nodes(asked.name))

    async def _check(self, pod: Object, address: str) -> None:
        """Raises BadRequest if the address may not be contacted, ServiceUnavailable if it is simulated."""
        node = await self._get("nodes", "", pod["spec"].get("nodeName") or "")
        status = (node or {}).get("status") or {}
        if not is_allowed(address, [one["address"] for one in status.get("addresses") or ()]):
            raise errors.bad_request(NOT_ALLOWED)
        if str((status.get("nodeInfo") or {}).get("containerRuntimeVersion")).startswith(SIMULATED):
            raise errors.service_unavailable(f"{UNREACHABLE}pods of simulated nodes have no network")

    async def _get(self, resource: str, namespace: str, name: str) -> Object | None:
        value = (await self._storage.get([object_key("", resource, namespace, name)])).values[0]
        return None if value is None else encoded_of(value).decode()


def _call(message: FindBackend) -> Call:
    resource = schema().resource("", "v1", message.resource)
    assert resource is not None
    target = Target("", "v1", message.resource, message.namespace, message.name, "proxy")
    body = encode_part({"path": message.path} if message.path else {})
    return Call(message.identity, Request(Verb.CREATE, target, body), resource, 0.0)
