"""Gives Services of type LoadBalancer an address.

The address comes from ``pool``, and other machines of the network reach the Service at it. Without a pool it is the
cluster address, which programs on this machine and pods reach: two Services may both use port 80, and the address
survives restarts. A Service belongs to another controller if it has a ``loadBalancerClass``, or if that controller has
written its status. Scripts read the first address that appears, so a new Service also waits for an installed balancer.

Without privileges the address can be in 127.0.0.0/8, where the lowest ports are reserved for root. Higher ports then
replace the reserved ones, and the status lists all ports in the order of the spec.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import datetime, timedelta
from heapq import heappop, heappush
from ipaddress import IPv4Address, IPv4Network
from typing import Any

from orchestrator.api.load_balancers import DEFERRED_REASON, has_foreign_balancer
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.cache import Index
from orchestrator.client.kinds import DEPLOYMENTS, INGRESSCLASSES, SERVICES, Kind
from orchestrator.client.protocol import Options
from orchestrator.client.view import View
from orchestrator.controllers.framework.actions import Action, Emit, RequeueAfter, SetStatus
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.services.installed_balancers import (
    CLASSLESS_BALANCERS,
    KIND_PROVIDER,
    index_classless_balancers,
)

RETRY_INTERVAL = timedelta(seconds=30)
"""How often a Service without an address looks for a free one."""
LOOPBACK_PREFIX = "127."
PORT_OFFSET = 8000
"""Added to a reserved port that has no node port: 80 becomes 8080, and 443 becomes 8443."""
BY_INGRESS_IP = "ingress-ip"


class FreeAddressFinder:
    """Finds the first free address of a pool. An address in use is checked again only after ``reconsider``."""

    def __init__(self, pool: Sequence[IPv4Network]) -> None:
        self._unvisited = enumerate(str(host) for network in pool for host in network if _is_usable_host_address(host))
        self._candidates: list[tuple[int, str]] = []
        """A heap of the visited addresses that may be free, with their positions in the pool."""
        self._used_positions: dict[str, int] = {}

    def find_first(self, is_free: Callable[[str], bool]) -> str:
        """Returns "" if all addresses are in use."""
        while candidate := heappop(self._candidates) if self._candidates else next(self._unvisited, None):
            position, address = candidate
            if is_free(address):
                heappush(self._candidates, candidate)
                return address
            self._used_positions.setdefault(address, position)
        return ""

    def reconsider(self, address: str) -> None:
        if address in self._used_positions:
            heappush(self._candidates, (self._used_positions.pop(address), address))


class LoadBalancerController(Controller, kind=SERVICES):
    def __init__(
        self,
        *args: Any,
        pool: Sequence[IPv4Network] = (),
        on_loopback: bool = False,
        first_port: Callable[[], int] = lambda: 0,
        assigns_addresses: bool = True,
        **options: Any,
    ) -> None:
        """Set ``on_loopback`` if this machine cannot reach cluster IPs: 127 then replaces their first octet.

        ``first_port`` returns the lowest port that the proxy may bind on loopback addresses.
        """
        super().__init__(*args, **options)
        self._assigns_addresses = assigns_addresses
        self._on_loopback = on_loopback
        self._first_port = first_port
        self._pool = pool
        self._assigned: dict[str, str] = {}
        """The address of each Service by its uid. The cache may not show the newest ones yet."""
        self._assigned_addresses: set[str] = set()
        self._free_addresses = FreeAddressFinder(pool)

    def watches(self) -> Sequence[WatchedKind]:
        if not self._pool:
            return super().watches()
        return [WatchedKind(SERVICES, self._keys_for_service, {BY_INGRESS_IP: list_ingress_ips})]

    def reads(self) -> Mapping[Kind, Mapping[str, Index]]:
        return {DEPLOYMENTS: {CLASSLESS_BALANCERS: index_classless_balancers}, INGRESSCLASSES: {}}

    def _keys_for_service(self, old: View | None, new: View | None) -> Iterable[str]:
        if old is not None:
            for address in list_ingress_ips(old):
                self._free_addresses.reconsider(address)
            current = self.cache(SERVICES).get_key(old.key)
            if current is None or current.uid != old.uid:
                self._release_address(old.uid)
        return own_keys(old, new)

    def plan(self, obj: View, observed: Any, now: datetime) -> tuple[Action, ...] | None:
        self._release_address(obj.uid)
        if cluster_ips := list_balancer_cluster_ips(obj.spec):
            if has_foreign_balancer(obj.metadata, obj.spec):
                return None
            if not self._assigns_addresses:
                text = "the setting loadBalancerAddresses is none"
                return SetStatus({"loadBalancer": {"ingress": None}}), Emit(DEFERRED_REASON, text)
            if not list_ingress_ips(obj) and (balancer := self._find_installed_balancer()):
                return Emit(DEFERRED_REASON, f"{balancer} is installed"), RequeueAfter(RETRY_INTERVAL)
        return self._plan_addresses(obj, cluster_ips)

    def _find_installed_balancer(self) -> str:
        for view in self.cache(DEPLOYMENTS).by_index(CLASSLESS_BALANCERS, CLASSLESS_BALANCERS):
            return f"deployment/{view.name} in {view.namespace}"
        return f"ingressclass/{KIND_PROVIDER}" if KIND_PROVIDER in self.cache(INGRESSCLASSES) else ""

    async def _send_status_patch(self, view: View, change: Object, options: Options | None = None) -> Object:
        """Another balancer may have written an address that the cache does not show yet."""
        precondition = {"metadata": {"resourceVersion": str(view.revision)}}
        return await super()._send_status_patch(view, change | precondition, options)

    def _plan_addresses(self, obj: View, cluster_ips: list[str]) -> tuple[Action, ...]:
        desired = cluster_ips
        if self._pool:
            desired = [
                assigned
                for cluster_ip in cluster_ips
                if (assigned := cluster_ip if ":" in cluster_ip else self._assign_address(obj))
            ]
        elif self._on_loopback:
            desired = [LOOPBACK_PREFIX + cluster_ip.partition(".")[2] for cluster_ip in cluster_ips]
        actions: list[Action] = []
        ports = (
            compute_usable_ports(obj.spec, self._first_port())
            if desired and desired[0].startswith(LOOPBACK_PREFIX)
            else []
        )
        if list_ingress_ips(obj) != desired or _list_ingress_ports(obj) != ports:
            ingress = [{"ip": address, **({"ports": ports} if ports else {})} for address in desired]
            actions.append(SetStatus({"loadBalancer": {"ingress": ingress or None}}))
            actions += _build_port_replaced_event(obj.spec, desired[0], ports) if ports else ()
        if len(desired) < len(cluster_ips):
            requested = obj.spec.get("loadBalancerIP")
            text = f"expected a free address of loadBalancerAddresses, found {requested or 'none'}"
            actions += [Emit("NoAddress", text, warning=True), RequeueAfter(RETRY_INTERVAL)]
        return tuple(actions)

    def _assign_address(self, obj: View) -> str:
        """The address that the Service asks for, or has, or else the first free one of the pool; "" for none."""
        holders = self.cache(SERVICES).index(BY_INGRESS_IP)

        def is_free(address: str) -> bool:
            return address not in self._assigned_addresses and all(key == obj.key for key in holders.get(address, ()))

        requested = obj.spec.get("loadBalancerIP")
        preferred = [requested] if requested else list_ingress_ips(obj)
        chosen = next((address for address in preferred if is_free(address) and self._is_in_pool(address)), "")
        if not chosen and not requested:
            chosen = self._free_addresses.find_first(is_free)
        if chosen:
            self._assigned[obj.uid] = chosen
            self._assigned_addresses.add(chosen)
        return chosen

    def _release_address(self, uid: str) -> None:
        if address := self._assigned.pop(uid, ""):
            self._assigned_addresses.remove(address)
            self._free_addresses.reconsider(address)

    def _is_in_pool(self, address: str) -> bool:
        try:
            parsed = IPv4Address(address)
        except ValueError:
            return False
        return any(parsed in network for network in self._pool)


def list_balancer_cluster_ips(spec: Object) -> list[str]:
    """The cluster addresses of a load balancer; none for Services of other types."""
    return list(spec.get("clusterIPs") or ()) if spec.get("type") == "LoadBalancer" else []


def compute_usable_ports(spec: Object, first: int) -> list[Object]:
    """The ports for the status, where those under ``first`` are replaced; none if there is nothing to replace.

    The replacement is the node port, because ``kubectl get service`` shows it.
    """
    ports = spec.get("ports") or ()
    if all(port["port"] >= first for port in ports):
        return []
    taken = {port["port"] for port in ports}
    status_ports: list[Object] = []
    for port in ports:
        number = port["port"]
        if number < first:
            number = port.get("nodePort") or number + PORT_OFFSET
            while number in taken:
                number += PORT_OFFSET
        status_ports.append({"port": number, "protocol": port.get("protocol", "TCP")})
    return status_ports


def _build_port_replaced_event(spec: Object, address: str, ports: Sequence[Object]) -> list[Action]:
    pairs = ((declared["port"], used["port"]) for declared, used in zip(spec["ports"], ports, strict=True))
    text = "; ".join(
        f"port {declared} needs root, served at {address}:{used}" for declared, used in pairs if declared != used
    )
    return [Emit("PortReplaced", text)]


def list_ingress_ips(view: View) -> list[str]:
    return [entry.get("ip") or "" for entry in _get_ingress_entries(view)]


def _list_ingress_ports(view: View) -> list[Object]:
    return [port for entry in _get_ingress_entries(view) for port in entry.get("ports") or ()]


def _get_ingress_entries(view: View) -> Iterable[Object]:
    return (view.status.get("loadBalancer") or {}).get("ingress") or ()


def _is_usable_host_address(address: IPv4Address) -> bool:
    """False for an address that ends in 0 or 255, which some devices mistake for a network or broadcast address."""
    return int(address) & 0xFF not in (0, 0xFF)
