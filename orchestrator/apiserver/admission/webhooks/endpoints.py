"""Finds the address of a ready endpoint of a Service."""

from __future__ import annotations

import random
from collections.abc import Iterator, Sequence

import msgspec

from actors import Clock
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.admission.webhooks.refusals import CallFailed
from orchestrator.apiserver.keys import list_prefix, object_key
from orchestrator.apiserver.mirror import Mirror
from orchestrator.apiserver.storage import Storage, encoded_of

KEPT_SECONDS = 1.0
"""How long the endpoints of a Service are used before they are read again."""
SERVICE_NAME = "kubernetes.io/service-name"
"""The label by which an EndpointSlice names its Service."""

Endpoint = tuple[str, int]
"""Address and port."""


class Known(msgspec.Struct, frozen=True):
    until: float
    endpoints: Sequence[Endpoint]


class Endpoints:
    """One per server."""

    def __init__(self, storage: Storage, mirror: Mirror, clock: Clock, source: random.Random) -> None:
        self._storage = storage
        self._mirror = mirror
        self._clock = clock
        self._random = source
        self._known: dict[tuple[str, str, int], Known] = {}

    async def one_of(self, namespace: str, name: str, port: int) -> Endpoint:
        """Raises ``CallFailed``, ``StatusError``."""
        now, key = self._clock.monotonic(), (namespace, name, port)
        known = self._known.get(key)
        if known is None or known.until < now:
            known = Known(now + KEPT_SECONDS, await self._find(namespace, name, port))
            self._known = {each: value for each, value in self._known.items() if value.until >= now} | {key: known}
        return self._random.choice(known.endpoints)

    def forget(self, namespace: str, name: str, port: int) -> None:
        """Drop the cached endpoints of a Service, because one of them did not answer."""
        self._known.pop((namespace, name, port), None)

    async def _find(self, namespace: str, name: str, port: int) -> Sequence[Endpoint]:
        service = self._mirror.get(object_key("", "services", namespace, name))
        if service is None:
            raise CallFailed(f"service {quote(name)} not found")
        spec = service.get("spec") or {}
        if spec.get("type") == "ExternalName":
            return [(spec.get("externalName") or "", port)]
        ports = [each for each in spec.get("ports") or () if each.get("port") == port]
        if not ports:
            raise CallFailed(f"no service port {port} found for service {quote(name)}")
        reply = await self._storage.range(list_prefix("discovery.k8s.io", "endpointslices", namespace))
        slices = [encoded_of(value).decode() for value in reply.values]
        found = list(ready_endpoints(slices, name, ports[0].get("name") or ""))
        if not found:
            raise CallFailed(f"no endpoints available for service {quote(name)}")
        return found


def ready_endpoints(slices: Sequence[Object], service: str, port_name: str) -> Iterator[Endpoint]:
    """The ready endpoints of a Service in the EndpointSlices of its namespace."""
    for one in slices:
        if (one["metadata"].get("labels") or {}).get(SERVICE_NAME) != service:
            continue
        ports = [each["port"] for each in one.get("ports") or () if (each.get("name") or "") == port_name]
        for endpoint in one.get("endpoints") or ():
            if (endpoint.get("conditions") or {}).get("ready") is not False:
                yield from ((address, port) for port in ports for address in endpoint["addresses"][:1])
