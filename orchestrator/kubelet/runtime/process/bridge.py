"""A network namespace for each pod, connected to a bridge by a pair of virtual interfaces. Needs root.

Each data directory has its own bridge, whose name is derived from it, so that the next start finds it. The kernel
removes a pod's namespace and interfaces with its last process. A pod also has its own host name and
``/etc/resolv.conf``. Pods reach each other, the node and its Services over the bridge; traffic that leaves the machine
is masqueraded (``firewall``).
"""

import asyncio
import errno
import hashlib
import ipaddress
import shutil
import socket
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TYPE_CHECKING, Any

from actors.log import Log
from orchestrator.kubelet.runtime.process import firewall
from orchestrator.kubelet.runtime.process.addresses import AddressAllocator
from orchestrator.kubelet.runtime.runtime import SandboxConfig
from orchestrator.machine_network.netlink import MAIN_TABLE, read_bridge_ports, read_routes
from orchestrator.machine_network.ranges import POD_POOLS, choose_range, derive_owner_number, list_candidates
from orchestrator.machine_network.usage import MIN_PREFIX_LENGTH, read_used_networks

if TYPE_CHECKING:
    from pyroute2 import IPRoute

INTERFACE = "eth0"
ETHERNET_MTU = 1500
MIN_IPV6_MTU = 1280
IPV6_SYSCTL_FOLDER = Path(f"/proc/sys/net/ipv6/conf/{INTERFACE}")
SINGLE_STACK_SYSCTLS = {"disable_ipv6": "1"}
"""Disables IPv6 in single-stack pods. They could otherwise use link-local addresses, which no NetworkPolicy covers."""
DUAL_STACK_SYSCTLS = {"disable_ipv6": "0", "addr_gen_mode": "1", "accept_ra": "0"}
"""A dual-stack pod has only its assigned addresses. ``addr_gen_mode`` 1 turns off the link-local address."""
UNPRIVILEGED_PORT_START = Path("/proc/sys/net/ipv4/ip_unprivileged_port_start")
IFF_UP = 1
IFA_F_NODAD = 2
"""IFA_F_NODAD: the address is usable at once, without the second that duplicate address detection takes."""
REQUIRED_PROGRAMS = ("unshare", "nsenter", "mount", "sh")
"""The required commands; all are in essential packages of Debian."""
ENTER_SCRIPT = (
    'if [ -n "$1" ]; then echo "$1" >/proc/sys/kernel/hostname || exit 1; '
    # As with container engines, any user may listen on port 80 and ping. A mapped root has no such capabilities.
    "echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start; "
    "echo 0 2147483647 >/proc/sys/net/ipv4/ping_group_range; fi; "
    'if [ -s "$2/resolv.conf" ]; then mount --bind "$2/resolv.conf" /etc/resolv.conf; fi && '
    'if [ -e /etc/hosts ]; then mount --bind "$2/hosts" /etc/hosts; fi || exit 1; shift 2; exec "$@"'
)
"""The script that runs in the new namespaces. Arguments: host name, the pod's directory, the command of the shim."""

log = Log(name="orchestrator.network")


def format_bridge_name(owner: str) -> str:
    """The name of the bridge of the data directory ``owner``."""
    return f"pd{hashlib.sha256(owner.encode()).hexdigest()[:8]}"


class BridgeNetwork:
    """The pod network of one data directory: a bridge, and a network namespace for each pod.

    If ``network`` is None, an unused network of ``POD_POOLS`` is chosen, the same at each start if possible.
    ``ipv6`` is the IPv6 pod range of a dual-stack cluster.
    """

    shared = False

    def __init__(
        self, owner: str, network: ipaddress.IPv4Network | None = None, ipv6: ipaddress.IPv6Network | None = None
    ) -> None:
        self._owner = owner
        self.name = format_bridge_name(owner)
        self._wanted = network
        self.ipv6 = ipv6
        self._number = derive_owner_number(owner)
        self._mtu = ETHERNET_MTU
        self._thread = ThreadPoolExecutor(1, thread_name_prefix="netlink")
        """A separate thread for netlink calls, because it enters the namespaces of pods."""
        self.addresses = AddressAllocator(network or ipaddress.IPv4Network(POD_POOLS[0].network))
        self._ports: set[str] = set()
        """The names of the interfaces that lead to pods."""

    async def prepare(self) -> None:
        """Create the bridge, or find the existing one. Raises ``OSError`` if this machine does not allow it."""
        missing = [name for name in REQUIRED_PROGRAMS if shutil.which(name) is None]
        if missing:
            raise FileNotFoundError(errno.ENOENT, f"no program {', '.join(missing)}")
        network = self._wanted = await self._run_in_netlink_thread(self._make_bridge)
        self.addresses = AddressAllocator(network, self._number)
        for subnet in filter(None, (network, self.ipv6)):
            error = await self._run_in_netlink_thread(firewall.allow_egress, self.name, str(subnet))
            if error:
                log.warning("pods reach this machine only", network=str(subnet), reason=error)

    async def restore(self) -> None:
        """Put back the bridge with its addresses, route and ports. Call it after ``prepare``. Raises ``OSError``."""
        await self._run_in_netlink_thread(self._make_bridge)

    def ipv6_of(self, ip: str) -> str:
        if self.ipv6 is None:
            return ""
        return str(self.ipv6[int(ipaddress.IPv4Address(ip)) - int(self.addresses.network.network_address)])

    async def release(self, *, keep: bool) -> None:
        """Release the network. With ``keep`` the bridge remains for running pods."""
        if not keep:
            await self._run_in_netlink_thread(self._remove_bridge)
        self._thread.shutdown(wait=False)

    def wrap_command(self, config: SandboxConfig, folder: Path, command: list[str]) -> list[str]:
        (folder / "resolv.conf").write_text(format_resolv_conf(config))
        own_namespaces = [] if config.host_network else ["--net", "--uts"]
        unshare = ["unshare", *own_namespaces, "--mount", "--propagation", "slave", "--"]
        hostname = "" if config.host_network else config.kernel_hostname
        return [*unshare, "sh", "-c", ENTER_SCRIPT, "sh", hostname, str(folder), *command]

    async def attach(self, sandbox_id: str, ip: str, pid: int) -> None:
        await self._run_in_netlink_thread(
            self._attach_veth, f"pd{hashlib.sha256(sandbox_id.encode()).hexdigest()[:12]}", ip, pid
        )

    async def detach(self, ip: str) -> None:
        """The kernel removes the interfaces with the pod's namespace."""

    async def _run_in_netlink_thread(self, call: Callable[..., Any], *arguments: Any) -> Any:
        return await asyncio.get_running_loop().run_in_executor(self._thread, _call_translating_errors, call, arguments)

    def _make_bridge(self) -> ipaddress.IPv4Network:
        from pyroute2 import IPRoute

        with IPRoute() as netlink:
            self._mtu = find_pod_mtu(netlink)
            indexes = netlink.link_lookup(ifname=self.name)
            network = self._wanted or (_interface_ipv4_network(netlink, indexes[0]) if indexes else None)
            network = network or choose_pod_range(self._owner)
            if not indexes:
                # Without its own MAC address a bridge takes that of a port. Whenever it changed, pods would have to
                # resolve the gateway again.
                mac = "0a:70:" + ":".join(f"{self._number:08x}"[offset : offset + 2] for offset in (0, 2, 4, 6))
                netlink.link("add", ifname=self.name, kind="bridge", address=mac)
                indexes = netlink.link_lookup(ifname=self.name)
            if _interface_ipv4_network(netlink, indexes[0]) != network:
                netlink.addr("add", index=indexes[0], address=str(network[1]), prefixlen=network.prefixlen)
            if self.ipv6 is not None:
                add_ipv6(netlink, indexes[0], str(self.ipv6[1]), self.ipv6.prefixlen)
            self._connect_bridge(netlink, indexes[0], network)
        return network

    def _connect_bridge(self, netlink: IPRoute, bridge: int, network: ipaddress.IPv4Network) -> None:
        """Bring the bridge up, and add its routes and the interfaces of pods if they are missing."""
        if not netlink.get_links(bridge)[0]["flags"] & IFF_UP:
            netlink.link("set", index=bridge, state="up")
        for family, subnet in ((socket.AF_INET, network), (socket.AF_INET6, self.ipv6)):
            if subnet is None:
                continue
            routes = (route for route in read_routes(family) if route.table == MAIN_TABLE)
            if (str(subnet), bridge) not in {(route.destination, route.interface_index) for route in routes}:
                netlink.route("append", dst=str(subnet), oif=bridge, scope="link")
        attached = set(read_bridge_ports([bridge])) - {self.name}  # The bridge is listed as its own port.
        indexes = {name: index for index, name in socket.if_nameindex()}
        self._ports = (self._ports | attached) & indexes.keys()
        for name in self._ports - attached:
            netlink.link("set", index=indexes[name], master=bridge, state="up")

    def _remove_bridge(self) -> None:
        from pyroute2 import IPRoute

        with IPRoute() as netlink:
            for index in netlink.link_lookup(ifname=self.name):
                for network in _interface_networks(netlink, index):
                    firewall.remove_egress(self.name, str(network))
                netlink.link("del", index=index)

    def _attach_veth(self, name: str, ip: str, pid: int) -> None:
        from pyroute2 import IPRoute, netns

        with IPRoute() as netlink:
            peer = {"ifname": INTERFACE, "net_ns_pid": pid, "mtu": self._mtu}
            netlink.link("add", ifname=name, kind="veth", mtu=self._mtu, peer=peer)
            [bridge] = netlink.link_lookup(ifname=self.name)
            [index] = netlink.link_lookup(ifname=name)
            netlink.link("set", index=index, master=bridge, state="up")
        self._ports.add(name)
        network = self.addresses.network
        netns.pushns(f"/proc/{pid}/ns/net")
        try:
            with IPRoute() as netlink:
                for loopback in netlink.link_lookup(ifname="lo"):
                    netlink.link("set", index=loopback, state="up")
                [index] = netlink.link_lookup(ifname=INTERFACE)
                if IPV6_SYSCTL_FOLDER.exists():
                    for name, value in (SINGLE_STACK_SYSCTLS if self.ipv6 is None else DUAL_STACK_SYSCTLS).items():
                        (IPV6_SYSCTL_FOLDER / name).write_text(value)
                # As on container engines, any user may listen on low ports. A root with mapped IDs needs that too.
                UNPRIVILEGED_PORT_START.write_text("0")
                netlink.addr("add", index=index, address=ip, prefixlen=network.prefixlen)
                netlink.link("set", index=index, state="up")
                netlink.route("add", dst="default", gateway=str(network[1]))
                if self.ipv6 is not None:
                    add_ipv6(netlink, index, self.ipv6_of(ip), self.ipv6.prefixlen)
                    netlink.route("add", dst="::/0", gateway=str(self.ipv6[1]))
        finally:
            netns.popns()


def add_ipv6(netlink: IPRoute, index: int, address: str, length: int) -> None:
    """Add an IPv6 address to an interface, unless the interface already has it."""
    existing = {entry.get_attr("IFA_ADDRESS") for entry in netlink.get_addr(family=socket.AF_INET6, index=index)}
    if address not in existing:
        netlink.addr("add", index=index, address=address, prefixlen=length, flags=IFA_F_NODAD)


def _call_translating_errors(call: Callable[..., Any], arguments: tuple[Any, ...]) -> Any:
    """Call a function and turn netlink errors into ``OSError``."""
    from pyroute2.netlink.exceptions import NetlinkError

    try:
        return call(*arguments)
    except NetlinkError as error:
        raise OSError(error.code, str(error)) from error


def _interface_ipv4_network(netlink: IPRoute, index: int) -> ipaddress.IPv4Network | None:
    return next(
        (network for network in _interface_networks(netlink, index) if isinstance(network, ipaddress.IPv4Network)), None
    )


def _interface_networks(netlink: IPRoute, index: int) -> list[ipaddress.IPv4Network | ipaddress.IPv6Network]:
    """The networks in which an interface has addresses, without the link-local one."""
    networks = [
        ipaddress.ip_network(f"{address.get_attr('IFA_ADDRESS')}/{address['prefixlen']}", strict=False)
        for address in netlink.get_addr(index=index)
    ]
    return [network for network in networks if not network.is_link_local]


def choose_pod_range(owner: str) -> ipaddress.IPv4Network:
    """A range that this machine does not use. Blocking. Raises ``OSError``."""
    return choose_range(list_candidates(POD_POOLS, owner), read_used_networks())


def find_pod_mtu(netlink: IPRoute) -> int:
    """The MTU for pods: the smallest MTU of the interfaces with a default route, between 1280 and 1500.

    With a larger MTU than the uplink, connections hang wherever a firewall drops ICMP, as in many VPNs and clouds.
    """
    default_routes = (route for route in read_routes() if int(route.destination.partition("/")[2]) < MIN_PREFIX_LENGTH)
    indexes = {route.interface_index for route in default_routes} - {0}
    uplink_mtus = [link.get_attr("IFLA_MTU") for index in indexes for link in netlink.get_links(index)]
    return int(max(min([ETHERNET_MTU, *uplink_mtus]), MIN_IPV6_MTU))


def format_resolv_conf(config: SandboxConfig) -> str:
    """The contents of the pod's resolv.conf. Empty: it uses that of the machine."""
    if not config.dns_servers:
        return ""
    lines = [f"nameserver {server}" for server in config.dns_servers]
    if config.dns_searches:
        lines.append(f"search {' '.join(config.dns_searches)}")
    if config.dns_options:
        lines.append(f"options {' '.join(config.dns_options)}")
    return "\n".join(lines) + "\n"
