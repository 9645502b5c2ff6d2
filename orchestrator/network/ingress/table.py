"""Which backend serves a request, by host and path, as the Ingress API defines it. Pure."""

import posixpath
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from orchestrator.api.ingress import IngressOptions, compile_path, is_canary, rank_ingress, read_options
from orchestrator.apimachinery.encoded import Object
from orchestrator.network.ingress.actions import build_cors_filter
from orchestrator.network.ingress.host_options import (
    HostOptions,
    collect_host_options,
    has_unusable_path,
    list_host_keys,
    list_rules,
    list_tls_hosts,
)
from orchestrator.network.ingress.path_index import PathIndex

EXACT = "Exact"
ACME_PREFIX = "/.well-known/acme-challenge/"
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
    matches_literally: bool = True
    """Unset if the rule's own Ingress makes the path a regular expression. Another Ingress only adds matches."""
    order: tuple[Any, ...] = ()
    """Of two matching rules of a host, the rule with the lower order wins."""

    def match(self, path: str) -> tuple[str, ...] | None:
        """The groups of the match, if there is one. A prefix matches whole elements: ``/a`` matches ``/a/b`` and not
        ``/ab``."""
        if self.pattern is not None and (match := self.pattern.match(path)) is not None:
            return tuple(match.groups(""))
        if not self.matches_literally:
            return None
        prefix = self.path.rstrip("/")
        if self.matches_any_suffix:
            return () if path.lower().startswith(prefix.lower()) else None
        matches = path == self.path if self.exact else path == prefix or path.startswith(f"{prefix}/")
        return () if matches else None

    def requires_https(self, host: str) -> bool:
        options = self.options
        return options.is_on("force-ssl-redirect") or (
            options.wants_ssl_redirect and not self.tls_hosts.isdisjoint(list_host_keys(host))
        )


class PathMatch(NamedTuple):
    rule: PathRule
    groups: tuple[str, ...] = ()


class CandidateRules(NamedTuple):
    """The rules that may serve a path, best match first. A later change of the table does not affect them."""

    path: str
    rules: Sequence[PathRule]
    fallback: PathRule | None

    def count_steps(self) -> int:
        """The most steps that the regular expressions need: one for each instruction and character."""
        return len(self.path) * sum(int(rule.pattern.programsize) for rule in self.rules if rule.pattern is not None)

    def find_match(self) -> PathMatch | None:
        for rule in self.rules:
            if (groups := rule.match(self.path)) is not None:
                return PathMatch(rule, groups)
        return None if self.fallback is None else PathMatch(self.fallback)


@dataclass(slots=True)
class IngressTable:
    """The paths of each host. A key of ``hosts`` is a host, a wildcard (``*.domain``), or "" for any."""

    hosts: dict[str, PathIndex[PathRule]] = field(default_factory=dict)
    default: PathRule | None = None
    redirected_hosts: dict[str, str] = field(default_factory=dict)
    """The hosts that redirect to the same name with or without ``www.``."""
    root_redirects: dict[str, PathRule] = field(default_factory=dict)
    """For each host with ``app-root``, the rule that answers ``/`` if no rule matches."""

    def select_rules(self, host: str, path: str) -> CandidateRules:
        """The most specific host wins, then the longest path, then exact before prefix."""
        for key in list_host_keys(host):
            if key in self.hosts:
                rules = sorted(self.hosts[key].list_candidates(path), key=lambda rule: rule.order)
                return CandidateRules(
                    path, rules, self.root_redirects.get(key, self.default) if path == "/" else self.default
                )
        return CandidateRules(path, (), self.default)


def build_table(ingresses: Iterable[Object]) -> IngressTable:
    """The table of these Ingresses. Of two rules for the same host and path, ``rank_ingress`` chooses one."""
    table, denied_hosts, rules_by_host = IngressTable(), {}, dict[str, list[PathRule]]()
    ranked = sorted(ingresses, key=rank_ingress)
    shared, protected_hosts = collect_host_options(ranked), set[str]()
    for ingress in ranked:
        options = read_options(ingress)
        hosts = {host: shared[ingress["metadata"]["namespace"], host] for host, _ in list_rules(ingress)}
        denies_hosts = options.is_denied and (
            any(word in key for key in options.ignored for word in HOST_WIDE_WORDS)
            or any(has_unusable_path(rule, hosts[host].extend_options(options)) for host, rule in list_rules(ingress))
        )
        if options.is_denied and not is_canary(ingress):
            protected_hosts.update(hosts)
        for host in hosts:
            rules_by_host.setdefault(host, [])
            if host and options.is_on("from-to-www-redirect"):
                table.redirected_hosts[toggle_www(host)] = host
        for position, (key, rule) in enumerate(_parse_rules(ingress, options, hosts)):
            if key is None:
                table.default = table.default or rule
            elif denies_hosts:
                denied_hosts[key] = [replace(rule, path="/", exact=False, pattern=None, matches_literally=True)]
            # A canary has no access control of its own, because it inherits that of its main Ingress.
            elif options.is_denied or not (is_canary(ingress) and key in protected_hosts):
                order = (-len(rule.path.rstrip("/")), not rule.exact, rank_ingress(ingress), position)
                rules_by_host[key].append(replace(rule, order=order))
    for host, rules in (rules_by_host | denied_hosts).items():
        _add_host(table, host, rules)
    return table


def _add_host(table: IngressTable, host: str, rules: Sequence[PathRule]) -> None:
    table.redirected_hosts.pop(host, None)
    table.hosts[host] = PathIndex()
    for rule in rules:
        table.hosts[host].add(rule.path, rule, is_literal=rule.pattern is None and not rule.matches_any_suffix)
    if redirecting := [rule for rule in rules if rule.options.values.get("app-root", "/") != "/"]:
        table.root_redirects[host] = min(redirecting, key=lambda rule: (rule.options.is_denied, rule.order))


def toggle_www(host: str) -> str:
    return host[4:] if host.startswith("www.") else f"www.{host}"


def _parse_rules(
    ingress: Object, options: IngressOptions, hosts: Mapping[str, HostOptions]
) -> Iterator[tuple[str | None, PathRule]]:
    """The rules of an Ingress with their hosts. The host of the default backend is None."""
    namespace, cors, tls_hosts = ingress["metadata"]["namespace"], build_cors_filter(options), list_tls_hosts(ingress)
    http2 = options.values.get("backend-protocol", "").upper().startswith("GRPC")
    default_paths = [{"backend": ingress["spec"].get("defaultBackend")}]
    for host, rule in ((None, dict[str, Any]()), *list_rules(ingress)):
        shared, http = HostOptions() if host is None else hosts[host], rule.get("http") or {}
        extended = shared.extend_options(options)
        for entry in http.get("paths") or default_paths:
            if (backend := _parse_backend(entry.get("backend"), namespace, http2)) is None:
                continue
            path = entry.get("path") or "/"
            pattern = compile_path(path) if http and extended.is_regex(entry) else None
            path_rule = PathRule(
                path,
                entry.get("pathType") == EXACT,
                backend,
                extended,
                cors,
                tls_hosts | shared.tls_hosts,
                pattern=None if isinstance(pattern, str) else pattern,
                matches_any_suffix=options.is_denied and entry.get("pathType") == "ImplementationSpecific",
                matches_literally=not (http and options.is_regex(entry)),
            )
            yield host, path_rule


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


def is_acme_challenge(path: str) -> bool:
    """Whether a normalized path is that of an HTTP-01 challenge. Some backends resolve ``..;`` or decode twice."""
    return path.startswith(ACME_PREFIX) and ".." not in path and "%" not in path


def parse_host_header(header: str) -> str:
    """The host of a ``Host`` header, without port, in lower case."""
    if header.startswith("["):
        return header.partition("]")[0][1:].lower()
    return header.partition(":")[0].rstrip(".").lower()
