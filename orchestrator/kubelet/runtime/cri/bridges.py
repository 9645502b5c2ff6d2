"""The bridges of Podium's CNI configuration. Blocking.

The plugin ``bridge`` refuses a bridge that has another IPv4 range. So a new range gets a new bridge, and the pods that
still run keep their addresses on the former bridge.
"""

import errno
import hashlib
import socket
from ipaddress import IPv4Network, IPv6Network
from pathlib import Path

from orchestrator.kubelet.runtime.process.bridge import add_ipv6
from orchestrator.kubelet.runtime.process.firewall import enable_ipv4_forwarding, remove_egress
from orchestrator.machine_network.netlink import read_interface_networks

MAX_BRIDGES = 4


def bridge_name(folder: str) -> str:
    """The runtimes of one machine have a bridge each, named by the directory of their configuration."""
    return f"pdc{hashlib.sha256(folder.encode()).hexdigest()[:8]}"


def choose_bridge(folder: Path, network: IPv4Network) -> str:
    """The bridge that has ``network``, or else an unused name. Raises ``OSError``."""
    networks = _read_bridge_networks(folder)
    for wanted in (network, None):
        for name, current in networks.items():
            if current == wanted:
                return name
    raise OSError(errno.EBUSY, f"pods still run in {MAX_BRIDGES} former ranges")


def prepare_bridge(name: str, ipv4: IPv4Network, ipv6: IPv6Network | None) -> None:
    """Do what the plugin does for the first pod. A node without pods also forwards the traffic of Services, and its
    IPv6 address is that of the bridge. Raises ``OSError``."""
    from pyroute2 import IPRoute
    from pyroute2.netlink.exceptions import NetlinkError

    enable_ipv4_forwarding()
    if name in dict(socket.if_nameindex()).values():
        return
    try:
        with IPRoute() as netlink:
            # Without its own MAC address, a bridge changes that address when pods come and go.
            netlink.link("add", ifname=name, kind="bridge", address=f"0a:70:{ipv4[1].packed.hex(':')}", state="up")
            index = socket.if_nametoindex(name)
            netlink.addr("add", index=index, address=str(ipv4[1]), prefixlen=ipv4.prefixlen)
            if ipv6 is not None:
                add_ipv6(netlink, index, str(ipv6[1]), ipv6.prefixlen)
    except NetlinkError as error:
        if error.code != errno.EEXIST:  # The plugin has been faster.
            raise OSError(error.code, f"bridge {name}: {error}") from error


def remove_former_bridges(folder: Path, current: str) -> list[IPv4Network]:
    """Remove the former bridges that have no pods, and return the ranges of the others. Raises ``OSError``."""
    return [
        network
        for name, network in _read_bridge_networks(folder).items()
        if network and name != current and not _remove_if_empty(name, network)
    ]


def _read_bridge_networks(folder: Path) -> dict[str, IPv4Network | None]:
    interfaces = dict(socket.if_nameindex())
    networks = {interfaces.get(index): network for network, index in reversed(list(read_interface_networks()))}
    names = (bridge_name(f"{folder}{'+' * number}") for number in range(MAX_BRIDGES))
    return {name: networks.get(name) for name in names}


def _remove_if_empty(name: str, network: IPv4Network) -> bool:
    from pyroute2 import IPRoute
    from pyroute2.netlink.exceptions import NetlinkError

    index = socket.if_nametoindex(name)
    try:
        with IPRoute() as netlink:
            if index in [link.get_attr("IFLA_MASTER") for link in netlink.get_links()]:
                return False
            remove_egress(name, str(network))
            netlink.link("del", index=index)
    except NetlinkError as error:
        raise OSError(error.code, f"bridge {name}: {error}") from error
    return True
