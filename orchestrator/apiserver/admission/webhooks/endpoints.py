"""Finds the address of a ready endpoint of a Service."""

import random
from collections.abc import Iterator, Sequence

import msgspec

from actors import Clock
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.admission.webhooks.denials import CallFailed
from orchestrator.apiserver.keys import list_prefix, object_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.storage import StoreClient, name_label_field, to_encoded_object

CACHE_SECONDS = 1.0
"""How long the endpoints of a Service are used before they are read again."""
SERVICE_NAME = "kubernetes.io/service-name"
"""The label by which an EndpointSlice names its Service."""
MANAGED_BY, SLICE_CONTROLLER = "endpointslice.kubernetes.io/managed-by", "endpointslice-controller.k8s.io"

Endpoint = tuple[str, int]
"""Address and port."""


class CachedEndpoints(msgspec.Struct, frozen=True):
    expires_at: float
    endpoints: Sequence[Endpoint]


class EndpointResolver:
    """Resolves Services to their ready endpoints, with a short-lived cache. Each server has one."""

    def __init__(self, storage: StoreClient, mirror: ObjectMirror, clock: Clock, source: random.Random) -> None:
        self._storage = storage
        self._mirror = mirror
        self._clock = clock
        self._random = source
        self._cache: dict[tuple[str, str, int], CachedEndpoints] = {}

    async def choose_endpoint(self, namespace: str, name: str, port: int) -> Endpoint:
        """Returns a random ready endpoint of a Service's port. Raises ``CallFailed``, ``StatusError``."""
        now, key = self._clock.monotonic(), (namespace, name, port)
        cached = self._cache.get(key)
        if cached is None or cached.expires_at < now:
            cached = CachedEndpoints(now + CACHE_SECONDS, await self._read_endpoints(namespace, name, port))
            self._cache = {cache_key: value for cache_key, value in self._cache.items() if value.expires_at >= now} | {
                key: cached
            }
        return self._random.choice(cached.endpoints)

    def invalidate(self, namespace: str, name: str, port: int) -> None:
        """Drop the cached endpoints of a Service, because one of them did not answer."""
        self._cache.pop((namespace, name, port), None)

    async def _read_endpoints(self, namespace: str, name: str, port: int) -> Sequence[Endpoint]:
        service = self._mirror.get(object_key("", "services", namespace, name))
        if service is None:
            raise CallFailed(f"service {quote(name)} not found")
        spec = service.get("spec") or {}
        if spec.get("type") == "ExternalName":
            return [(spec.get("externalName") or "", port)]
        ports = [service_port for service_port in spec.get("ports") or () if service_port.get("port") == port]
        if not ports:
            raise CallFailed(f"no service port {port} found for service {quote(name)}")
        slices = await read_endpoint_slices(self._storage, namespace, name)
        own_labels = {SERVICE_NAME: name, MANAGED_BY: SLICE_CONTROLLER}.items()
        for endpoint_slice in slices:
            if own_labels <= (endpoint_slice["metadata"].get("labels") or {}).items():
                await self._update_from_pods(namespace, endpoint_slice)
        endpoints = list(list_ready_endpoints(slices, name, ports[0].get("name") or ""))
        if not endpoints:
            raise CallFailed(f"no endpoints available for service {quote(name)}")
        return endpoints

    async def _update_from_pods(self, namespace: str, endpoint_slice: Object) -> None:
        """Correct the endpoints of ready pods. A webhook that covers EndpointSlices blocks the update of its own."""
        endpoints = [entry for entry in endpoint_slice.get("endpoints") or () if "name" in entry.get("targetRef", ())]
        keys = [object_key("", "pods", namespace, endpoint["targetRef"]["name"]) for endpoint in endpoints]
        for endpoint, value in zip(endpoints, (await self._storage.get(keys)).values, strict=True):
            pod = {} if value is None else to_encoded_object(value).decode()
            status, is_ipv6 = pod.get("status") or {}, endpoint_slice["addressType"] == "IPv6"
            if (
                conditions.is_true(status.get("conditions") or (), "Ready")
                and "deletionTimestamp" not in pod["metadata"]
            ):
                addresses = [entry["ip"] for entry in status.get("podIPs") or () if (":" in entry["ip"]) == is_ipv6]
                endpoint.update(addresses=addresses, conditions={"ready": True})


async def read_endpoint_slices(storage: StoreClient, namespace: str, service: str) -> list[Object]:
    prefix = list_prefix("discovery.k8s.io", "endpointslices", namespace)
    reply = await storage.range(prefix, fields={name_label_field(SERVICE_NAME): service})
    return [to_encoded_object(value).decode() for value in reply.values]


def list_ready_endpoints(slices: Sequence[Object], service: str, port_name: str) -> Iterator[Endpoint]:
    """The ready endpoints of a Service in the EndpointSlices of its namespace."""
    for endpoint_slice in slices:
        if (endpoint_slice["metadata"].get("labels") or {}).get(SERVICE_NAME) != service:
            continue
        ports = [
            slice_port["port"]
            for slice_port in endpoint_slice.get("ports") or ()
            if (slice_port.get("name") or "") == port_name
        ]
        for endpoint in endpoint_slice.get("endpoints") or ():
            if (endpoint.get("conditions") or {}).get("ready") is not False:
                yield from ((address, port) for port in ports for address in endpoint["addresses"][:1])
