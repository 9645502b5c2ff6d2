"""Makes the routes to other machines with netlink. Blocking: call it in a thread.

The routes have a protocol number and the owner's metric, by which the next start finds them.
"""

import hashlib
import ipaddress
import socket
import threading
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from orchestrator.kubelet.runtime.process.bridge import IFF_UP, add_ipv6
from orchestrator.kubelet.runtime.process.firewall import allow_cluster_machines
from orchestrator.machine_network.netlink import MACHINES_PROTOCOL, Route, read_marked_routes
from orchestrator.network.routes.plan import Machine, Routes, tunnel_link_local_address, tunnel_mac_address

if TYPE_CHECKING:
    from pyroute2 import IPRoute

HEADER_BYTES = 50
"""The number of bytes that a tunnel adds to each packet."""
TUNNEL_PORT = 4789
"""The UDP port of VXLAN. Firewalls between the networks have to let it pass."""
NTF_SELF = 2
"""NTF_SELF: the entry is for the interface itself, not for its bridge."""
NUD_PERMANENT = 0x80
"""NUD_PERMANENT"""
RTNH_F_ONLINK = 4
"""RTNH_F_ONLINK"""


class KernelRoutes:
    """Installs the routes and the VXLAN tunnel to other machines in the kernel.

    ``pods`` has the addresses of this machine's pods, attached to ``bridge``. Without ``pods``, this class can only
    remove the routes of an earlier start. ``ipv6`` has the pods' IPv6 addresses, if they have any.

    IPv6 packets always take the tunnel, because the machines themselves may have only IPv4.
    """

    def __init__(
        self,
        owner: str,
        pods: str = "",
        bridge: str = "",
        cluster: str = "",
        ipv6: str = "",
        *,
        is_needed: Callable[[], bool] = lambda: True,
    ) -> None:
        """Derive the route metric and the tunnel's name from ``owner``, and the tunnel's ID from ``cluster``.

        ``cluster`` identifies the cluster: it is equal on all its machines and differs between clusters. While
        ``is_needed`` returns False, the kernel has none of the routes.
        """
        digest = hashlib.sha256(owner.encode()).hexdigest()
        self._metric = int(digest[:6], 16)
        self._tunnel = f"pdt{digest[:8]}"
        self._tunnel_id = int(hashlib.sha256(cluster.encode()).hexdigest()[:6], 16)
        self._pods = pods
        self._bridge = bridge
        self._ipv6 = ipv6
        self._is_needed = is_needed
        self._installed: Routes = {}
        """The routes of the last ``replace``; empty if it failed."""
        self._lock = threading.Lock()

    def replace(self, wanted: Routes) -> None:
        """Make ``wanted`` the only routes to other machines. Raises ``OSError``."""
        with self._lock:
            self._installed = {}
            self._install(wanted)
            self._installed = wanted

    def restore(self) -> None:
        """Add what another program has removed of the routes, the tunnel and their rules. Raises ``OSError``."""
        with self._lock:
            if self._installed:
                self._install(self._installed)

    def read_installed_routes(self) -> dict[str, Route]:
        return read_marked_routes(MACHINES_PROTOCOL, self._metric)

    def _install(self, wanted: Routes) -> None:
        from pyroute2 import IPRoute
        from pyroute2.netlink.exceptions import NetlinkError

        if not self._is_needed():
            wanted = {}
        if not self._ipv6:
            wanted = {network: machine for network, machine in wanted.items() if ":" not in network}
        try:
            with IPRoute() as netlink:
                self._replace_routes(netlink, wanted)
        except NetlinkError as error:
            raise OSError(error.code, str(error)) from error
        if self._bridge:
            machines = sorted({machine.address for machine in wanted.values()})
            ipv4_ranges, ipv6_ranges = (
                [network for network in wanted if (":" in network) is is_ipv6] for is_ipv6 in (False, True)
            )
            firewall_error = allow_cluster_machines(self._bridge, self._pods, ipv4_ranges, machines)
            if self._ipv6:
                firewall_error = firewall_error or allow_cluster_machines(self._bridge, self._ipv6, ipv6_ranges, ())
            if firewall_error:
                raise OSError(firewall_error)

    def _replace_routes(self, netlink: IPRoute, wanted: Routes) -> None:
        installed = self.read_installed_routes()
        tunnelled = {machine: _is_behind_router(netlink, machine) for machine in set(wanted.values())}
        for network in installed.keys() - wanted.keys():
            netlink.route("del", dst=network, proto=MACHINES_PROTOCOL, priority=self._metric)
        tunnel_peer = next(
            (machine for network, machine in wanted.items() if tunnelled[machine] or ":" in network), None
        )
        tunnel_index = 0 if tunnel_peer is None else self._open_tunnel(netlink, tunnel_peer)
        for network, machine in wanted.items():
            route: dict[str, Any] = {"dst": network, "proto": MACHINES_PROTOCOL, "priority": self._metric}
            if tunnelled[machine] or ":" in network:
                gateway = tunnel_link_local_address(machine.pod_cidr) if ":" in network else network.partition("/")[0]
                mac = tunnel_mac_address(machine.pod_cidr)
                netlink.neigh("replace", dst=gateway, lladdr=mac, ifindex=tunnel_index, state=NUD_PERMANENT)
                netlink.fdb(
                    "replace",
                    ifindex=tunnel_index,
                    lladdr=mac,
                    dst=machine.address,
                    state=NUD_PERMANENT,
                    flags=NTF_SELF,
                )
                route |= {"gateway": gateway, "oif": tunnel_index, "flags": 0 if ":" in network else RTNH_F_ONLINK}
            else:
                route["gateway"] = machine.address
            if network not in installed or installed[network].gateway != route["gateway"]:
                netlink.route("replace", **route)
        if tunnel_peer is None:
            for index in netlink.link_lookup(ifname=self._tunnel):
                netlink.link("del", index=index)

    def _open_tunnel(self, netlink: IPRoute, peer: Machine) -> int:
        """Set up the VXLAN interface and return its index.

        Its address makes other machines reply through the tunnel.
        """
        indexes = netlink.link_lookup(ifname=self._tunnel)
        if not indexes:
            kind = {"kind": "vxlan", "vxlan_id": self._tunnel_id, "vxlan_port": TUNNEL_PORT, "vxlan_learning": 0}
            netlink.link("add", ifname=self._tunnel, address=tunnel_mac_address(self._pods), **kind)
            indexes = netlink.link_lookup(ifname=self._tunnel)
        if not list(netlink.get_addr(family=socket.AF_INET, index=indexes[0])):
            netlink.addr("add", index=indexes[0], address=str(ipaddress.IPv4Network(self._pods)[0]), prefixlen=32)
        if not netlink.get_links(indexes[0])[0]["flags"] & IFF_UP:
            netlink.link("set", index=indexes[0], state="up", mtu=_read_mtu(netlink, peer) - HEADER_BYTES)
        if self._ipv6:
            add_ipv6(netlink, indexes[0], str(ipaddress.IPv6Network(self._ipv6)[-1]), 128)
        return int(indexes[0])


def _is_behind_router(netlink: IPRoute, machine: Machine) -> bool:
    [route, *_] = netlink.route("get", dst=machine.address)
    return route.get_attr("RTA_GATEWAY") is not None


def _read_mtu(netlink: IPRoute, machine: Machine) -> int:
    """The MTU of the local interface that leads to another machine."""
    [route, *_] = netlink.route("get", dst=machine.address)
    [link] = netlink.get_links(route.get_attr("RTA_OIF"))
    return int(link.get_attr("IFLA_MTU"))
