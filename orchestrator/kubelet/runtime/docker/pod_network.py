"""A Docker network of the cluster's own, whose address range other machines can have a route to.

Docker's default network has the same range on every machine, and one IP family. The network outlives the daemon, with
the pods in it.
"""

from __future__ import annotations

import asyncio
import hashlib
import ipaddress
import socket
from typing import TYPE_CHECKING, Any, NamedTuple

from actors.log import Log
from orchestrator.kubelet.runtime.docker.engine import Engine, disconnect, engine
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.bridge import AT_ONCE
from orchestrator.kubelet.runtime.process.firewall import allow_clients, allow_egress, remove_egress

if TYPE_CHECKING:
    import aiodocker

log = Log(name="orchestrator.network")

OPTION = "com.docker.network.bridge"
Network = ipaddress.IPv4Network | ipaddress.IPv6Network
TENTATIVE = 0x40
"""IFA_F_TENTATIVE: the kernel has not yet found out whether another machine has the address."""
ROUTABLE_SINCE = 28
"""From this version on, Docker drops packets from other machines unless a network allows them."""


class DockerNetwork(NamedTuple):
    """``bridge`` is the interface of this machine to the pods."""

    name: str
    bridge: str
    range: ipaddress.IPv4Network
    ipv6: ipaddress.IPv6Network | None = None
    pods: ipaddress.IPv4Network | None = None
    """The part of ``range`` from which containers get their addresses. None: all of it."""

    @property
    def gateway(self) -> ipaddress.IPv4Address:
        return (self.pods or self.range)[1]


def named(owner: str) -> str:
    return f"podium-{owner}"


def network_around(owner: str, services: ipaddress.IPv4Network) -> DockerNetwork:
    """Pure: a network of which Services have one half and pods the other."""
    whole = services.supernet()
    [pods] = whole.address_exclude(services)
    return DockerNetwork(named(owner), _bridge(owner), whole, pods=pods)


def _bridge(owner: str) -> str:
    return f"pd{owner[:10]}"


async def ensure_network(docker: aiodocker.Docker, wanted: DockerNetwork) -> None:
    """Create the network unless it exists with this range. Raises ``RuntimeFailure``."""
    with engine("NetworkFailed"):
        held = await _held(docker, wanted.name)
        if held is not None and held.range != wanted.range:
            await (await docker.networks.get(wanted.name)).delete()
        if held is None or held.range != wanted.range:
            await _create(docker, wanted)


async def _create(docker: aiodocker.Docker, network: DockerNetwork) -> None:
    version = str((await docker.version())["Version"])
    await docker.networks.create(specification(network, int(version.partition(".")[0])))


async def open_network(
    used: Engine, owner: str, wanted: ipaddress.IPv4Network | None, ipv6: ipaddress.IPv6Network | None = None
) -> DockerNetwork:
    """Find or create the network of ``owner``. If ``wanted`` is None, a new network gets an unused range.

    ``ipv6`` is the IPv6 pod range of a dual-stack cluster. Raises ``RuntimeFailure``.
    """
    docker, name = used.connect(), named(owner)
    try:
        with engine("NetworkFailed"):
            held = await _held(docker, name)
            if held is not None and (wanted not in (None, held.range) or ipv6 not in (None, held.ipv6)):
                await (await docker.networks.get(name)).delete()
                held = None
            if held is None:
                chosen = await asyncio.to_thread(_free, owner) if wanted is None else wanted
                held = DockerNetwork(name, _bridge(owner), chosen, ipv6)
                await _create(docker, held)
    finally:
        await disconnect(docker)
    problem = await asyncio.to_thread(allow_clients, held.bridge, str(held.range))
    if problem:
        log.warning("other machines do not reach the Services", network=str(held.range), reason=problem)
    if held.ipv6 is not None:  # Older engines do not add the egress rules for IPv6.
        problem = await asyncio.to_thread(allow_egress, held.bridge, str(held.ipv6))
        if problem:
            log.warning("pods reach this machine only", network=str(held.ipv6), reason=problem)
        await asyncio.to_thread(_prepare_gateway, held.bridge, held.ipv6)
    return held


async def remove_network(used: Engine, owner: str) -> None:
    """Remove the network, if there is one and no container is left in it."""
    docker = used.connect()
    try:
        with engine("NetworkFailed", gone_is_fine=True):
            held = await _held(docker, named(owner))
            if held is not None:
                await (await docker.networks.get(named(owner))).delete()
                for network in (held.range, held.ipv6):
                    if network is not None:
                        await asyncio.to_thread(remove_egress, held.bridge, str(network))
    finally:
        await disconnect(docker)


def specification(network: DockerNetwork, version: int) -> dict[str, Any]:
    """Pure: the request that creates a network. ``version`` is the engine's major one."""
    options = {f"{OPTION}.name": network.bridge}
    ranges: list[Network] = [each for each in (network.range, network.ipv6) if each]
    places = [{"Subnet": str(each), "Gateway": str(each[1])} for each in ranges]
    if network.pods is not None:
        places[0] |= {"IPRange": str(network.pods), "Gateway": str(network.gateway)}
    elif version >= ROUTABLE_SINCE:
        options |= {f"{OPTION}.gateway_mode_ipv{each.version}": "nat-unprotected" for each in ranges}
    return {
        "Name": network.name,
        "Driver": "bridge",
        "CheckDuplicate": True,
        "IPAM": {"Config": places},
        "Options": options,
        **({"EnableIPv6": True} if network.ipv6 else {}),
    }


async def _held(docker: aiodocker.Docker, name: str) -> DockerNetwork | None:
    for one in await docker.networks.list(filters={"name": [name]}):
        if one["Name"] == name:
            ranges = [ipaddress.ip_network(place["Subnet"]) for place in one["IPAM"]["Config"]]
            [first] = [each for each in ranges if isinstance(each, ipaddress.IPv4Network)]
            second = next((each for each in ranges if isinstance(each, ipaddress.IPv6Network)), None)
            bridge = (one["Options"] or {}).get(f"{OPTION}.name", "")  # Podman does not report the name of the bridge.
            return DockerNetwork(name, bridge, first, second)
    return None


def _prepare_gateway(bridge: str, network: ipaddress.IPv6Network) -> None:
    from pyroute2 import IPRoute
    from pyroute2.netlink.exceptions import NetlinkError

    try:
        with IPRoute() as netlink:
            settle(netlink, bridge, network)
    except (NetlinkError, OSError) as error:
        log.warning("host ports may not answer by IPv6", network=str(network), reason=str(error))


def settle(netlink: Any, bridge: str, network: ipaddress.IPv6Network) -> None:
    """Make the bridge's IPv6 address usable at once, by skipping duplicate address detection.

    A joined node uses this address as its own. While it is tentative, Docker cannot bind a pod's host ports to it.
    """
    for index in netlink.link_lookup(ifname=bridge):
        for held in netlink.get_addr(family=socket.AF_INET6, index=index):
            if held["flags"] & TENTATIVE and held.get_attr("IFA_ADDRESS") == str(network[1]):
                place = {"index": index, "address": str(network[1]), "prefixlen": network.prefixlen}
                netlink.addr("del", **place)
                netlink.addr("add", **place, flags=AT_ONCE)


def _free(owner: str) -> ipaddress.IPv4Network:
    """A range to which this machine has no route. Raises ``RuntimeFailure``."""
    from pyroute2 import IPRoute

    from orchestrator.kubelet.runtime.process.bridge import POOL, PREFIX, free_network

    try:
        with IPRoute() as netlink:
            return free_network(netlink, POOL, PREFIX, int(hashlib.sha256(owner.encode()).hexdigest()[:8], 16))
    except OSError as failure:
        raise RuntimeFailure("NetworkFailed", str(failure)) from failure
