"""Which backend serves a request, by host and path, as the Ingress API defines it. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field

from orchestrator.apimachinery.encoded import Object

EXACT = "Exact"
PROTOCOL_ANNOTATION = "nginx.ingress.kubernetes.io/backend-protocol"
"""The annotation with which Ingresses for ingress-nginx name the protocol of their backends."""


@dataclass(frozen=True, slots=True)
class ServiceBackend:
    """A port of a Service that serves requests. ``port`` is its number or name."""

    namespace: str
    service: str
    port: int | str
    http2: bool = False
    """Whether the backend speaks HTTP/2, regardless of the ``appProtocol`` of its Service."""


@dataclass(frozen=True, slots=True)
class PathRule:
    path: str
    exact: bool
    backend: ServiceBackend

    def matches(self, path: str) -> bool:
        """A prefix matches whole elements: ``/a`` matches ``/a/b`` and not ``/ab``."""
        if self.exact:
            return path == self.path
        prefix = self.path.rstrip("/")
        return path == prefix or path.startswith(f"{prefix}/")


@dataclass(slots=True)
class IngressTable:
    """The paths of each host, best match first.

    A key of ``hosts`` is a host, a wildcard (``*.domain``), or "" for any.
    """

    hosts: dict[str, list[PathRule]] = field(default_factory=dict)
    default: ServiceBackend | None = None

    def find(self, host: str, path: str) -> ServiceBackend | None:
        """Find the backend for a request.

        The most specific host wins, then the longest path, then exact before prefix.
        """
        for key in (host, f"*.{host.partition('.')[2]}", ""):
            paths = self.hosts.get(key)
            if paths is not None:
                return next((rule.backend for rule in paths if rule.matches(path)), self.default)
        return self.default


def build_table(ingresses: Iterable[Object]) -> IngressTable:
    """The table of these Ingresses. Of two rules for the same host and path, that of the older Ingress counts."""
    table = IngressTable()
    for ingress in sorted(ingresses, key=_age_sort_key):
        spec, metadata = ingress.get("spec") or {}, ingress["metadata"]
        http2 = (metadata.get("annotations") or {}).get(PROTOCOL_ANNOTATION, "").upper() == "GRPC"
        default = _parse_backend(spec.get("defaultBackend"), metadata["namespace"], http2)
        table.default = table.default or default
        for rule in spec.get("rules") or ():
            paths = table.hosts.setdefault(rule.get("host", "").lower(), [])
            http = rule.get("http")
            if http is None and default is not None:
                paths.append(PathRule("/", False, default))
            for path_spec in (http or {}).get("paths") or ():
                backend = _parse_backend(path_spec.get("backend"), metadata["namespace"], http2)
                if backend is not None:
                    paths.append(PathRule(path_spec.get("path") or "/", path_spec.get("pathType") == EXACT, backend))
    for paths in table.hosts.values():
        paths.sort(key=lambda path_rule: (-len(path_rule.path.rstrip("/")), not path_rule.exact))
    return table


def _age_sort_key(ingress: Object) -> tuple[str, str, str]:
    metadata = ingress["metadata"]
    return str(metadata.get("creationTimestamp")), metadata["namespace"], metadata["name"]


def _parse_backend(source: Object | None, namespace: str, http2: bool) -> ServiceBackend | None:
    service = (source or {}).get("service")
    if not service:
        return None
    port = service.get("port") or {}
    return ServiceBackend(namespace, service["name"], port.get("number") or port.get("name", ""), http2)


def parse_host_header(header: str) -> str:
    """The host of a ``Host`` header, without port, in lower case."""
    if header.startswith("["):
        return header.partition("]")[0][1:].lower()
    return header.partition(":")[0].rstrip(".").lower()
