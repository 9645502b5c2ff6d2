"""Which endpoints serve the clients of which node: traffic policies and the hints of EndpointSlices. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object
from orchestrator.proxy.candidates import Candidate, Endpoint, usable

Near = tuple[tuple[str, tuple[Endpoint, ...]], ...]


@dataclass(frozen=True, slots=True)
class Place:
    """The node that the proxy serves ("": all nodes) and the addresses that NodePorts listen on."""

    node: str = ""
    node_addresses: tuple[str, ...] = ("127.0.0.1",)
    nodes: tuple[tuple[str, str], ...] = ()
    """Name and address of each node of this machine, where the proxy serves several. A node may have two."""


class Inner(NamedTuple):
    """The endpoints behind a ClusterIP. ``near`` overrides ``endpoints`` for the client pods on particular nodes."""

    endpoints: tuple[Endpoint, ...]
    near: Near = ()


def inner(found: Sequence[Candidate], local: bool, place: Place, zones: Mapping[str, str]) -> Inner:
    """The endpoints behind a ClusterIP. With ``local``, a client uses only the endpoints on its own node."""
    names = list(dict.fromkeys(name for name, _ in place.nodes)) or [place.node]
    if local:
        near = tuple((name, _of(found, name)) for name in names)
        mine = usable(one for one in found if one.node in names or names == [""])
    elif any(one.hints for one in found):
        near = tuple((name, _preferred(found, name, zones.get(name, ""))) for name in names)
        mine = usable(found)
    else:
        return Inner(usable(found))
    return Inner(near[0][1]) if len(near) == 1 else Inner(mine, near if {one for _, one in near} != {mine} else ())


def outer(found: Sequence[Candidate], spec: Object, address: str, place: Place) -> tuple[Endpoint, ...]:
    """The endpoints behind a NodePort or external address.

    With ``externalTrafficPolicy: Local``, only the endpoints on the node that has ``address`` count.
    """
    if spec.get("externalTrafficPolicy") != "Local":
        return usable(found)
    return usable(at(found, address, place))


def at(found: Sequence[Candidate], address: str, place: Place) -> list[Candidate]:
    """The endpoints on the node with this address, or on all nodes of this machine if the address is the machine's
    own."""
    names = [name for name, own in place.nodes if own == address] or [name for name, _ in place.nodes] or [place.node]
    return [one for one in found if one.node in names or names == [""]]


def _of(found: Sequence[Candidate], node: str) -> tuple[Endpoint, ...]:
    return usable(one for one in found if node in ("", one.node))


def _preferred(found: Sequence[Candidate], node: str, zone: str) -> tuple[Endpoint, ...]:
    """The endpoints whose hints name the node, or else its zone. Hints count only if all ready endpoints have them."""
    ready = [one for one in found if one.ready]
    for field, name in (("forNodes", node), ("forZones", zone)):
        chosen = [one for one in ready if any(hint["name"] == name for hint in one.hints.get(field) or ())]
        if chosen and all(one.hints.get(field) for one in ready):
            return usable(chosen)
    return usable(found)
