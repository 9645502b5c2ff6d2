"""Computes only the routes that a change of Ingresses affects. Pure.

A route depends on the Ingresses that name its host and path, and on the *influences* on its host, such as a
certificate or regular expressions. The Ingresses of a host have few distinct influences. So the table of a route's own
Ingresses, and of one Ingress for each influence, has the same rules for that route as the table of all Ingresses.
"""

from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping
from typing import NamedTuple

from orchestrator.api.ingress import read_options
from orchestrator.apimachinery.encoded import Object
from orchestrator.network.changes import Relation, replace_entries, select_entries
from orchestrator.network.ingress.host_options import collect_host_options, list_rules
from orchestrator.network.ingress.routing import IngressRouting, compute_routing
from orchestrator.network.ingress.table import IngressTable, toggle_www

DEFAULT_BACKEND = "/default"
"""Stands in for the host of the default backend."""

Route = tuple[str, str]
"""A host, and a path without its final slashes."""


class Influence(NamedTuple):
    """What an Ingress does to a whole host."""

    host: str
    effect: Hashable = None
    owner: str = ""
    """The key of the Ingress if the effect depends on all its details. Each change then affects the whole host."""


class TableUpdate(NamedTuple):
    routing: IngressRouting
    hosts: Collection[str]
    """The hosts that are replaced as a whole."""
    routes: Collection[Route]
    """The routes of other hosts that are replaced."""

    def apply_to(self, table: IngressTable) -> None:
        source, hosts = self.routing.table, self.hosts
        replace_entries(table.hosts, select_entries(source.hosts, hosts), hosts)
        replace_entries(table.redirected_hosts, select_entries(source.redirected_hosts, hosts), hosts)
        replace_entries(table.root_redirects, select_entries(source.root_redirects, hosts), hosts)
        if DEFAULT_BACKEND in hosts:
            table.default = source.default
        for host, path in self.routes:
            table.hosts[host].copy_path(path, source.hosts[host])


class TablePlanner:
    """Knows the Ingresses of one table. After an exception, the planner must be discarded."""

    def __init__(self) -> None:
        self._ingresses: dict[str, Object] = {}
        self._routes = Relation[str, Route]()
        self._influences = Relation[str, Influence]()
        self._hosts = Relation[Influence, str]()

    def plan_update(self, changes: Mapping[str, Object | None]) -> TableUpdate:
        """``changes`` has Ingresses by their keys. None removes an Ingress."""
        routes, influences = set[Route](), set[Influence]()
        for key, ingress in changes.items():
            routes.update(self._routes.set_values(key, _iter_routes(ingress) if ingress else ()))
            influences.update(self._influences.set_values(key, _iter_influences(key, ingress) if ingress else ()))
            replace_entries(self._ingresses, {key: ingress} if ingress else {}, [key])
        hosts = self._update_hosts(influences)
        keys = {key for key, ingress in changes.items() if ingress}
        keys.update(key for route in routes for key in self._routes.get_keys(route))
        keys.update(key for influence in self._list_influences(hosts) for key in self._influences.get_keys(influence))
        keys |= self._choose_representatives({*(host for host, _ in routes), *self._list_hosts(keys)})
        routing = compute_routing(select_entries(self._ingresses, sorted(keys)))
        return TableUpdate(routing, hosts, [route for route in routes if route[0] not in hosts])

    def _update_hosts(self, influences: Collection[Influence]) -> set[str]:
        """Record which of the influences still exist. Returns the hosts that change as a whole."""
        hosts = set()
        for influence in influences:
            wanted = (influence.host,) if influence in self._influences.values else ()
            if wanted != self._hosts.get_values(influence):
                self._hosts.set_values(influence, wanted)
                hosts.add(influence.host)
        # The options of one host can make a denied Ingress deny its other hosts.
        neighbours = self._list_influences({influence.host for influence in influences})
        return hosts.union(self._list_hosts(influence.owner for influence in neighbours if influence.owner))

    def _choose_representatives(self, hosts: set[str]) -> set[str]:
        """One Ingress for each influence on the hosts, and on the further hosts of the chosen Ingresses."""
        chosen, visited = set[str](), set[str]()
        while hosts:
            visited |= hosts
            keys = {next(iter(self._influences.get_keys(influence))) for influence in self._list_influences(hosts)}
            chosen |= keys
            hosts = self._list_hosts(keys) - visited
        return chosen

    def _list_influences(self, hosts: Iterable[str]) -> list[Influence]:
        return [influence for host in hosts for influence in self._hosts.get_keys(host)]

    def _list_hosts(self, keys: Iterable[str]) -> set[str]:
        return {influence.host for key in keys for influence in self._influences.get_values(key)}


def _iter_routes(ingress: Object) -> Iterator[Route]:
    for host, rule in list_rules(ingress):
        for entry in (rule.get("http") or {}).get("paths") or [{}]:
            yield host, (entry.get("path") or "").rstrip("/")


def _iter_influences(key: str, ingress: Object) -> Iterator[Influence]:
    options = read_options(ingress)
    if ingress["spec"].get("defaultBackend"):
        yield Influence(DEFAULT_BACKEND, owner=key)
    for (namespace, host), shared in collect_host_options([ingress]).items():
        yield Influence(host, (namespace, frozenset(shared.values), shared.tls_hosts))
        if options.is_denied or "app-root" in options.values:
            yield Influence(host, owner=key)
        if options.is_on("from-to-www-redirect"):
            yield Influence(toggle_www(host), owner=key)
