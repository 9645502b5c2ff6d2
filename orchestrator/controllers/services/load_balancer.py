"""Gives Services of type LoadBalancer an address.

The address comes from ``pool``, and other machines of the network reach the Service at it. Without a pool it is the
cluster address, which programs on this machine and pods reach: two Services may both use port 80, and the address
survives restarts. A Service with a ``loadBalancerClass`` belongs to another controller.

Without privileges the address can be in 127.0.0.0/8, where the lowest ports are reserved for root. Higher ports then
replace the reserved ones, and the status lists all ports in the order of the spec.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from datetime import datetime, timedelta
from ipaddress import IPv4Address, IPv4Network
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import SERVICES
from orchestrator.client.view import View
from orchestrator.controllers.machinery.actions import Action, Emit, RequeueAfter, SetStatus
from orchestrator.controllers.machinery.controller import Controller

RETRY = timedelta(seconds=30)
"""How often a Service without an address looks for a free one."""
LOOPBACK = "127."
SHIFT = 8000
"""Added to a reserved port that has no node port: 80 becomes 8080, and 443 becomes 8443."""


class LoadBalancers(Controller, kind=SERVICES):
    def __init__(
        self,
        *args: Any,
        pool: Sequence[IPv4Network] = (),
        on_loopback: bool = False,
        first_port: Callable[[], int] = lambda: 0,
        **options: Any,
    ) -> None:
        """Set ``on_loopback`` if this machine cannot reach cluster IPs: 127 then replaces their first octet.

        ``first_port`` returns the lowest port that the proxy may bind on loopback addresses.
        """
        super().__init__(*args, **options)
        self._on_loopback = on_loopback
        self._first_port = first_port
        self._pool = pool
        self._given: dict[str, str] = {}
        """The address of each Service by its uid. The cache may not show the newest ones yet."""

    def plan(self, obj: View, observed: Any, now: datetime) -> tuple[Action, ...] | None:
        if obj.spec.get("loadBalancerClass"):
            return None
        self._given.pop(obj.uid, None)
        wanted = cluster = addresses(obj.spec)
        if self._pool:
            wanted = [found for one in cluster if (found := one if ":" in one else self._choose(obj))]
        elif self._on_loopback:
            wanted = [LOOPBACK + one.partition(".")[2] for one in cluster]
        made: list[Action] = []
        ports = usable_ports(obj.spec, self._first_port()) if wanted and wanted[0].startswith(LOOPBACK) else []
        if held(obj) != wanted or _held_ports(obj) != ports:
            ingress = [{"ip": address, **({"ports": ports} if ports else {})} for address in wanted]
            made.append(SetStatus({"loadBalancer": {"ingress": ingress or None}}))
            made += _replacements(obj.spec, wanted[0], ports) if ports else ()
        if len(wanted) < len(cluster):
            asked = obj.spec.get("loadBalancerIP")
            text = f"expected a free address of loadBalancerAddresses, found {asked or 'none'}"
            made += [Emit("NoAddress", text, warning=True), RequeueAfter(RETRY)]
        return tuple(made)

    def _choose(self, obj: View) -> str:
        """The address that the Service asks for, or has, or else the first free one of the pool; "" for none."""
        others = {view.uid: held(view) for view in self.cache(SERVICES).list() if view.uid != obj.uid}
        self._given = {uid: address for uid, address in self._given.items() if uid in others}
        used = {*self._given.values(), *(address for found in others.values() for address in found)}
        asked = obj.spec.get("loadBalancerIP")
        usable = (one for one in ([asked] if asked else self._candidates(obj)) if one not in used)
        chosen = next(filter(self._has, usable), "")
        if chosen:
            self._given[obj.uid] = chosen
        return chosen

    def _candidates(self, obj: View) -> Iterator[str]:
        yield from held(obj)
        for network in self._pool:
            yield from (str(one) for one in network if _is_plain(one))

    def _has(self, address: str) -> bool:
        try:
            found = IPv4Address(address)
        except ValueError:
            return False
        return any(found in network for network in self._pool)


def addresses(spec: Object) -> list[str]:
    """The cluster addresses of a load balancer; none for Services of other types."""
    return list(spec.get("clusterIPs") or ()) if spec.get("type") == "LoadBalancer" else []


def usable_ports(spec: Object, first: int) -> list[Object]:
    """The ports for the status, where those under ``first`` are replaced; none if there is nothing to replace.

    The replacement is the node port, because ``kubectl get service`` shows it.
    """
    ports = spec.get("ports") or ()
    if all(port["port"] >= first for port in ports):
        return []
    taken = {port["port"] for port in ports}
    found: list[Object] = []
    for port in ports:
        number = port["port"]
        if number < first:
            number = port.get("nodePort") or number + SHIFT
            while number in taken:
                number += SHIFT
        found.append({"port": number, "protocol": port.get("protocol", "TCP")})
    return found


def _replacements(spec: Object, address: str, ports: Sequence[Object]) -> list[Action]:
    pairs = ((own["port"], used["port"]) for own, used in zip(spec["ports"], ports, strict=True))
    text = "; ".join(f"port {own} needs root, served at {address}:{used}" for own, used in pairs if own != used)
    return [Emit("PortReplaced", text)]


def held(view: View) -> list[str]:
    return [one.get("ip") or "" for one in _ingress(view)]


def _held_ports(view: View) -> list[Object]:
    return [port for one in _ingress(view) for port in one.get("ports") or ()]


def _ingress(view: View) -> Iterable[Object]:
    return (view.status.get("loadBalancer") or {}).get("ingress") or ()


def _is_plain(address: IPv4Address) -> bool:
    """False for an address that ends in 0 or 255, which some devices mistake for a network or broadcast address."""
    return int(address) & 0xFF not in (0, 0xFF)
