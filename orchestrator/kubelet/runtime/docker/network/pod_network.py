"""A Docker network of the cluster's own, whose address range other machines can have a route to.

Docker's default network has the same range on every machine, and one IP family. The network outlives the daemon, with
the pods in it.
"""

import asyncio
import ipaddress
import socket
from typing import TYPE_CHECKING, Any, NamedTuple

from actors.log import Log
from orchestrator.kubelet.runtime.docker.engine import DockerEngine, disconnect, translate_engine_errors
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.bridge import IFA_F_NODAD, choose_pod_range
from orchestrator.kubelet.runtime.process.firewall import allow_egress, allow_service_clients, remove_egress

if TYPE_CHECKING:
    import aiodocker

log = Log(name="orchestrator.network")

DOCKER_BRIDGE = "docker0"
"""The interface of Docker's default network."""
BRIDGE_OPTION_PREFIX = "com.docker.network.bridge"
Network = ipaddress.IPv4Network | ipaddress.IPv6Network
TENTATIVE = 0x40
"""IFA_F_TENTATIVE: the kernel has not yet found out whether another machine has the address."""
ROUTABLE_SINCE = 28
"""From this version on, Docker drops packets from other machines unless a network allows them."""


class DockerNetwork(NamedTuple):
    """The Docker network of a cluster. ``bridge`` is the interface of this machine to the pods."""

    name: str
    bridge: str
    range: ipaddress.IPv4Network
    ipv6: ipaddress.IPv6Network | None = None
    pods: ipaddress.IPv4Network | None = None
    """The part of ``range`` that is for pods. None: all of it."""
    local_pods: ipaddress.IPv4Network | None = None
    """The part of ``pods`` from which this engine gives out addresses. None: all of it."""

    @property
    def gateway(self) -> ipaddress.IPv4Address:
        return (self.pods or self.range)[1]


def network_name(owner: str) -> str:
    return f"podium-{owner}"


def network_for_service_range(owner: str, services: ipaddress.IPv4Network) -> DockerNetwork:
    """Pure: a network of which Services have one half and pods the other."""
    supernet = services.supernet()
    [pods] = supernet.address_exclude(services)
    return DockerNetwork(network_name(owner), format_docker_bridge_name(owner), supernet, pods=pods)


def format_docker_bridge_name(owner: str) -> str:
    return f"pd{owner[:10]}"


async def ensure_network(docker: aiodocker.Docker, wanted: DockerNetwork) -> None:
    """Create the network unless it exists with this range. Raises ``RuntimeFailure``."""
    with translate_engine_errors("NetworkFailed"):
        existing = await _find_network(docker, wanted.name)
        if existing is not None and existing.range != wanted.range:
            await (await docker.networks.get(wanted.name)).delete()
        if existing is None or existing.range != wanted.range:
            await _create_network(docker, wanted)


async def _create_network(docker: aiodocker.Docker, network: DockerNetwork) -> None:
    version = str((await docker.version())["Version"])
    await docker.networks.create(network_spec(network, int(version.partition(".")[0])))


async def open_network(
    docker_engine: DockerEngine,
    owner: str,
    wanted: ipaddress.IPv4Network | None,
    ipv6: ipaddress.IPv6Network | None = None,
) -> DockerNetwork:
    """Find or create the network of ``owner``. If ``wanted`` is None, a new network gets an unused range.

    ``ipv6`` is the IPv6 pod range of a dual-stack cluster. Raises ``RuntimeFailure``.
    """
    docker, name = docker_engine.connect(), network_name(owner)
    try:
        with translate_engine_errors("NetworkFailed"):
            network = await _find_network(docker, name)
            if network is not None and (wanted not in (None, network.range) or ipv6 not in (None, network.ipv6)):
                await (await docker.networks.get(name)).delete()
                network = None
            if network is None:
                address_range = await asyncio.to_thread(_find_free_range, owner) if wanted is None else wanted
                network = DockerNetwork(name, format_docker_bridge_name(owner), address_range, ipv6)
                await _create_network(docker, network)
    finally:
        await disconnect(docker)
    error = await asyncio.to_thread(allow_service_clients, network.bridge, str(network.range))
    if error:
        log.warning("other machines do not reach the Services", network=str(network.range), reason=error)
    if network.ipv6 is not None:  # Older engines do not add the egress rules for IPv6.
        error = await asyncio.to_thread(allow_egress, network.bridge, str(network.ipv6))
        if error:
            log.warning("pods reach this machine only", network=str(network.ipv6), reason=error)
        await asyncio.to_thread(_prepare_gateway, network.bridge, network.ipv6)
    return network


async def remove_network(docker_engine: DockerEngine, owner: str) -> None:
    """Remove the network, if there is one and no container is left in it."""
    docker = docker_engine.connect()
    try:
        with translate_engine_errors("NetworkFailed", ignore_missing=True):
            existing = await _find_network(docker, network_name(owner))
            if existing is not None:
                await (await docker.networks.get(network_name(owner))).delete()
                for network in (existing.range, existing.ipv6):
                    if network is not None:
                        await asyncio.to_thread(remove_egress, existing.bridge, str(network))
    finally:
        await disconnect(docker)


def network_spec(network: DockerNetwork, version: int) -> dict[str, Any]:
    """Pure: the request that creates a network. ``version`` is the engine's major one."""
    options = {f"{BRIDGE_OPTION_PREFIX}.name": network.bridge}
    ranges: list[Network] = [subnet for subnet in (network.range, network.ipv6) if subnet]
    ipam_configs = [{"Subnet": str(subnet), "Gateway": str(subnet[1])} for subnet in ranges]
    if network.pods is not None:
        ipam_configs[0] |= {"IPRange": str(network.local_pods or network.pods), "Gateway": str(network.gateway)}
    elif version >= ROUTABLE_SINCE:
        options |= {f"{BRIDGE_OPTION_PREFIX}.gateway_mode_ipv{subnet.version}": "nat-unprotected" for subnet in ranges}
    return {
        "Name": network.name,
        "Driver": "bridge",
        "CheckDuplicate": True,
        "IPAM": {"Config": ipam_configs},
        "Options": options,
        **({"EnableIPv6": True} if network.ipv6 else {}),
    }


async def _find_network(docker: aiodocker.Docker, name: str) -> DockerNetwork | None:
    for entry in await docker.networks.list(filters={"name": [name]}):
        if entry["Name"] == name:
            ranges = [ipaddress.ip_network(ipam_config["Subnet"]) for ipam_config in entry["IPAM"]["Config"]]
            [ipv4] = [subnet for subnet in ranges if isinstance(subnet, ipaddress.IPv4Network)]
            ipv6 = next((subnet for subnet in ranges if isinstance(subnet, ipaddress.IPv6Network)), None)
            bridge = (entry["Options"] or {}).get(
                f"{BRIDGE_OPTION_PREFIX}.name", ""
            )  # Podman does not report the name of the bridge.
            return DockerNetwork(name, bridge, ipv4, ipv6)
    return None


def _prepare_gateway(bridge: str, network: ipaddress.IPv6Network) -> None:
    from pyroute2 import IPRoute
    from pyroute2.netlink.exceptions import NetlinkError

    try:
        with IPRoute() as netlink:
            skip_duplicate_address_detection(netlink, bridge, network)
    except (NetlinkError, OSError) as error:
        log.warning("host ports may not answer by IPv6", network=str(network), reason=str(error))


def skip_duplicate_address_detection(netlink: Any, bridge: str, network: ipaddress.IPv6Network) -> None:
    """Make the bridge's IPv6 address usable at once, by skipping duplicate address detection.

    A joined node uses this address as its own. While it is tentative, Docker cannot bind a pod's host ports to it.
    """
    for index in netlink.link_lookup(ifname=bridge):
        for address in netlink.get_addr(family=socket.AF_INET6, index=index):
            if address["flags"] & TENTATIVE and address.get_attr("IFA_ADDRESS") == str(network[1]):
                arguments = {"index": index, "address": str(network[1]), "prefixlen": network.prefixlen}
                netlink.addr("del", **arguments)
                netlink.addr("add", **arguments, flags=IFA_F_NODAD)


def _find_free_range(owner: str) -> ipaddress.IPv4Network:
    """Raises ``RuntimeFailure``."""
    try:
        return choose_pod_range(owner)
    except OSError as failure:
        raise RuntimeFailure("NetworkFailed", str(failure)) from failure
