"""The endpoints in the EndpointSlices of a Service, with their readiness and topology hints. Pure."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object

PORT_NUMBERS = range(1, 2**16)
"""Kubernetes validates neither the ports of an EndpointSlice nor those in the status of a load balancer."""


@dataclass(frozen=True, slots=True, order=True)
class Endpoint:
    address: str
    port: int
    pod: bool = field(default=False, compare=False)
    """Whether the address is that of a pod, and not one that a user has entered."""


class CandidateEndpoint(NamedTuple):
    """An endpoint that may get connections. ``ready`` False: its pod is terminating, and it is used only if none is
    ready."""

    endpoint: Endpoint
    ready: bool
    node: str
    hints: Object
    """The zones and nodes whose clients should use the endpoint; empty: all."""


def select_ip_slices(slices: Iterable[Object]) -> list[Object]:
    """The slices that a proxy uses. As in kube-proxy, slices of host names are ignored."""
    return [endpoint_slice for endpoint_slice in slices if endpoint_slice.get("addressType") != "FQDN"]


def describe_invalid_ports(slices: Iterable[Object]) -> list[str]:
    """A warning for each port that ``list_candidates`` ignores because of its number."""
    return [
        f"the port {port['port']} of the EndpointSlice {endpoint_slice['metadata']['name']} is ignored: "
        f"expected a number from 1 to {PORT_NUMBERS[-1]}"
        for endpoint_slice in slices
        for port in endpoint_slice.get("ports") or ()
        if port.get("port") is not None and port["port"] not in PORT_NUMBERS
    ]


def list_candidates(slices: Sequence[Object], port_name: str) -> list[CandidateEndpoint]:
    """The endpoints in ``slices`` that serve the port ``port_name``."""
    candidates: list[CandidateEndpoint] = []
    for endpoint_slice in slices:
        numbers = [
            port["port"]
            for port in endpoint_slice.get("ports") or ()
            if port.get("name", "") == port_name and (port.get("port") or 0) in PORT_NUMBERS
        ]
        for endpoint in endpoint_slice.get("endpoints") or ():
            conditions = endpoint.get("conditions") or {}
            ready = conditions.get("ready") is not False
            if not ready and not (conditions.get("serving") and conditions.get("terminating")):
                continue
            pod = (endpoint.get("targetRef") or {}).get("kind") == "Pod"
            node, hints = endpoint.get("nodeName") or "", endpoint.get("hints") or {}
            for number in numbers:
                candidates.append(
                    CandidateEndpoint(Endpoint(endpoint["addresses"][0], number, pod), ready, node, hints)
                )
    return candidates


def select_usable_endpoints(candidates: Iterable[CandidateEndpoint]) -> tuple[Endpoint, ...]:
    """The ready endpoints, sorted. If none is ready: the terminating ones."""
    ready: set[Endpoint] = set()
    terminating: set[Endpoint] = set()
    for candidate in candidates:
        (ready if candidate.ready else terminating).add(candidate.endpoint)
    return tuple(sorted(ready or terminating))
