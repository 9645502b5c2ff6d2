"""What one route adds to the listeners of its Gateways, and the tables of a Gateway's ports. Pure."""

from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.view import View
from orchestrator.network.gateway_api.attachment import attach_route, find_unresolved_backend, parent_gateway_key
from orchestrator.network.gateway_api.cluster_info import ClusterInfo
from orchestrator.network.gateway_api.listeners import GatewayListener
from orchestrator.network.gateway_api.matching import ListenerTable, RouteEntry, RouteTable, build_route_entries
from orchestrator.network.gateway_api.status import CONTROLLER, build_route_status


class ValidatedGateway(NamedTuple):
    view: View
    listeners: Sequence[GatewayListener]


class ListenerRoutes(NamedTuple):
    """The entries that one route adds to one listener. ``gateway`` is the Gateway's key."""

    gateway: str
    listener: str
    entries: Sequence[RouteEntry]
    is_accepted: bool


def read_route(
    route: Object, find_gateway: Callable[[str], ValidatedGateway | None], info: ClusterInfo, now: float
) -> tuple[list[ListenerRoutes], Object | None]:
    """Attach a route to its Gateways. Returns its entries, and its status unless the route concerns only others."""
    attachments, routes = [], list[ListenerRoutes]()
    for parent in (route.get("spec") or {}).get("parentRefs") or ():
        key = "/".join(parent_gateway_key(parent, route["metadata"]["namespace"]) or ())
        if (gateway := find_gateway(key)) is not None:
            attachment = attach_route(route, parent, gateway.view.object, gateway.listeners, info)
            attachments.append(attachment)
            routes += (
                ListenerRoutes(
                    key,
                    listener.name,
                    build_route_entries(route, hosts, info) if listener.is_served else (),
                    attachment.rejection is None,
                )
                for listener, hosts in attachment.listeners
            )
    parent_statuses = (route.get("status") or {}).get("parents") or ()
    if attachments or any(parent_status["controllerName"] == CONTROLLER for parent_status in parent_statuses):
        return routes, build_route_status(route, attachments, find_unresolved_backend(route, info), now)
    return routes, None


class AttachedRoutes:
    """The entries of each route, and the tables of the listeners to which they belong."""

    def __init__(self) -> None:
        self._routes: dict[str, Sequence[ListenerRoutes]] = {}
        self._tables: dict[tuple[str, str], ListenerTable] = {}

    def replace_route(self, key: str, attachments: Sequence[ListenerRoutes]) -> list[str]:
        """Returns the keys of the Gateways that had or have the route."""
        previous = self._routes.pop(key, ())
        if attachments:
            self._routes[key] = attachments
        for gateway, listener, entries, is_accepted in attachments:
            self._tables.setdefault((gateway, listener), ListenerTable()).add_route(entries, is_accepted=is_accepted)
        for gateway, listener, entries, is_accepted in previous:
            self._tables[gateway, listener].remove_route(entries, is_accepted=is_accepted)
            if not self._tables[gateway, listener].route_count:
                del self._tables[gateway, listener]
        return [attachment.gateway for attachment in (*previous, *attachments)]

    def build_port_tables(self, gateway: str, listeners: Iterable[GatewayListener]) -> dict[int, RouteTable]:
        """The routing table of each port of a Gateway that has a served listener."""
        hosts_by_port: dict[int, dict[str, ListenerTable]] = {}
        for listener in listeners:
            if listener.is_served:
                hosts_by_port.setdefault(listener.port, {})[listener.hostname] = self._get_table(gateway, listener)
        return {port: RouteTable(hosts) for port, hosts in hosts_by_port.items()}

    def count_routes(self, gateway: str, listeners: Iterable[GatewayListener]) -> dict[str, int]:
        """The number of accepted routes of each listener."""
        return {listener.name: self._get_table(gateway, listener).accepted_count for listener in listeners}

    def _get_table(self, gateway: str, listener: GatewayListener) -> ListenerTable:
        return self._tables.get((gateway, listener.name)) or ListenerTable()
