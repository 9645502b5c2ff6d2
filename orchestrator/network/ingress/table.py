"""Which backend serves a request, by host and path, as the Ingress API defines it. Pure."""

from __future__ import annotations

import posixpath
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from orchestrator.api.ingress import IngressOptions, compile_path, list_unusable_paths, rank_ingress, read_options
from orchestrator.apimachinery.encoded import Object
from orchestrator.network.ingress.actions import build_cors_filter

EXACT = "Exact"
HOST_WIDE_WORDS = ("auth-tls", "server-snippet", "tls.options", "pathmatcher")
"""Parts of the names of ignored annotations with which access control can reach beyond the paths of its Ingress."""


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
    options: IngressOptions
    cors: Object | None
    tls_hosts: frozenset[str]
    pattern: Any = None
    """The compiled path, if it is a regular expression."""
    matches_any_suffix: bool = False
    """Set for a denied ImplementationSpecific path, because ``/admin`` protects ``/admin.php`` in other controllers."""

    def match(self, path: str) -> tuple[str, ...] | None:
        """The groups of the match, if there is one. A prefix matches whole elements: ``/a`` matches ``/a/b`` and not
        ``/ab``."""
        if self.pattern is not None:
            match = self.pattern.match(path)
            return None if match is None else match.groups("")
        prefix = self.path.rstrip("/")
        if self.matches_any_suffix:
            return () if path.lower().startswith(prefix.lower()) else None
        matches = path == self.path if self.exact else path == prefix or path.startswith(f"{prefix}/")
        return () if matches else None

    def requires_https(self, host: str) -> bool:
        options = self.options
        return options.is_on("force-ssl-redirect") or (
            options.is_on("ssl-redirect", default=options.class_name == "nginx")
            and not self.tls_hosts.isdisjoint(_list_host_keys(host))
        )


class PathMatch(NamedTuple):
    rule: PathRule
    groups: tuple[str, ...] = ()


@dataclass(slots=True)
class IngressTable:
    """The paths of each host, best match first.

    A key of ``hosts`` is a host, a wildcard (``*.domain``), or "" for any.
    """

    hosts: dict[str, list[PathRule]] = field(default_factory=dict)
    default: PathRule | None = None
    redirected_hosts: dict[str, str] = field(default_factory=dict)
    """The hosts that redirect to the same name with or without ``www.``."""
    pattern_size: int = 0
    """The instructions of all regular expressions. Matching takes at most this many steps for each character."""

    def find(self, host: str, path: str) -> PathMatch | None:
        """Find the rule for a request.

        The most specific host wins, then the longest path, then exact before prefix.
        """
        for rule in next((self.hosts[key] for key in _list_host_keys(host) if key in self.hosts), ()):
            if (groups := rule.match(path)) is not None:
                return PathMatch(rule, groups)
        return None if self.default is None else PathMatch(self.default)


def _list_host_keys(host: str) -> tuple[str, str, str]:
    return host, f"*.{host.partition('.')[2]}", ""


def build_table(ingresses: Iterable[Object]) -> IngressTable:
    """The table of these Ingresses. Of two rules for the same host and path, ``rank_ingress`` chooses one."""
    table, denied_hosts = IngressTable(), {}
    for ingress in sorted(ingresses, key=rank_ingress):
        options = read_options(ingress)
        denies_hosts = options.is_denied and (
            any(word in key for key in options.ignored for word in HOST_WIDE_WORDS)
            or list_unusable_paths(ingress, options)
        )
        for host in (rule.get("host", "").lower() for rule in ingress["spec"].get("rules") or ()):
            table.hosts.setdefault(host, [])
            if host and options.is_on("from-to-www-redirect"):
                table.redirected_hosts[host[4:] if host.startswith("www.") else f"www.{host}"] = host
        for key, rule in _parse_rules(ingress, options):
            if key is None:
                table.default = table.default or rule
            elif denies_hosts:
                denied_hosts[key] = [replace(rule, path="/", exact=False, pattern=None)]
            elif not isinstance(rule.pattern, str):
                table.hosts[key].append(rule)
                table.pattern_size += 0 if rule.pattern is None else rule.pattern.programsize
    table.hosts |= denied_hosts
    for host, paths in table.hosts.items():
        paths.sort(key=lambda path_rule: (-len(path_rule.path.rstrip("/")), not path_rule.exact))
        table.redirected_hosts.pop(host, None)
    return table


def _parse_rules(ingress: Object, options: IngressOptions) -> Iterator[tuple[str | None, PathRule]]:
    """The rules of an Ingress with their hosts. The host of the default backend is None."""
    spec, namespace = ingress["spec"], ingress["metadata"]["namespace"]
    http2, cors = options.values.get("backend-protocol", "").upper() == "GRPC", build_cors_filter(options)
    tls_hosts = frozenset(host.lower() for tls in spec.get("tls") or () for host in tls.get("hosts") or ("",))
    default_paths = [{"backend": spec.get("defaultBackend")}]
    rules = [(rule.get("host", "").lower(), rule.get("http") or {}) for rule in spec.get("rules") or ()]
    for host, http in ((None, dict[str, Any]()), *rules):
        for entry in http.get("paths") or default_paths:
            if (backend := _parse_backend(entry.get("backend"), namespace, http2)) is not None:
                path, is_exact = entry.get("path") or "/", entry.get("pathType") == EXACT
                pattern = compile_path(path) if http and options.is_regex(entry) else None
                is_open_ended = options.is_denied and entry.get("pathType") == "ImplementationSpecific"
                yield host, PathRule(path, is_exact, backend, options, cors, tls_hosts, pattern, is_open_ended)


def _parse_backend(source: Object | None, namespace: str, http2: bool) -> ServiceBackend | None:
    service = (source or {}).get("service")
    if not service:
        return None
    port = service.get("port") or {}
    return ServiceBackend(namespace, service["name"], port.get("number") or port.get("name", ""), http2)


def normalize_path(path: str) -> str:
    """Resolve ``//``, ``.`` and ``..`` as a backend may, so that another spelling of a path gets the same rule."""
    if "//" in path or "/." in path:
        ending = "/" if path.endswith(("/", "/.", "/..")) else ""
        path = posixpath.normpath(f"/{path.lstrip('/')}").rstrip("/") + ending or "/"
    return path if path.isascii() else path.encode(errors="replace").decode()


def parse_host_header(header: str) -> str:
    """The host of a ``Host`` header, without port, in lower case."""
    if header.startswith("["):
        return header.partition("]")[0][1:].lower()
    return header.partition(":")[0].rstrip(".").lower()
