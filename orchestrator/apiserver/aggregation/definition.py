"""Aggregated APIs as their APIServices define them, and as ``HttpServer`` knows them. Pure."""

import base64
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object

DEFAULT_PORT = 443


class AggregatedServer(msgspec.Struct, frozen=True, array_like=True):
    """The server of a group version: a port of a Service.

    ``authorities``: the CA certificates as PEM; empty: those of this machine.
    """

    name: str
    """The name of the APIService."""
    group: str
    version: str
    priority: int
    namespace: str
    service: str
    port: int
    authorities: bytes
    insecure: bool

    @property
    def host(self) -> str:
        """The name in the server's certificate."""
        return f"{self.service}.{self.namespace}.svc"

    @property
    def path(self) -> str:
        return f"/apis/{self.group}/{self.version}"


class AggregatedApi(msgspec.Struct, frozen=True, array_like=True):
    """One aggregated API. ``resources`` has its discovery entries; ``available`` says whether its server answers."""

    group: str
    version: str
    priority: int
    available: bool
    resources: list[dict[str, Any]]


def parse_aggregated_server(api_service: Object) -> AggregatedServer | None:
    """The server of an APIService; None if this API server serves the group version itself."""
    spec = api_service.get("spec") or {}
    service = spec.get("service")
    if not service or not spec.get("group"):
        return None
    return AggregatedServer(
        name=api_service["metadata"]["name"],
        group=spec["group"],
        version=spec["version"],
        priority=spec.get("groupPriorityMinimum") or 0,
        namespace=service.get("namespace") or "",
        service=service.get("name") or "",
        port=service.get("port") or DEFAULT_PORT,
        authorities=base64.b64decode(spec.get("caBundle") or ""),
        insecure=bool(spec.get("insecureSkipTLSVerify")),
    )
