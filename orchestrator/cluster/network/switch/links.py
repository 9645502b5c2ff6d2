"""Creates the interfaces and routes of the switch and of pods. Blocking. Functions raise ``OSError``.

The daemon's user owns the user namespaces of both, and so may connect their networks.
"""

import os
import socket
import struct
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from ipaddress import IPv4Address, IPv4Network
from typing import TYPE_CHECKING, NamedTuple

from orchestrator.cluster.network.switch.processes import MACHINE_ADDRESS, TAP_INTERFACE
from orchestrator.cluster.network.switch.rules import build_pod_table
from orchestrator.kubelet.runtime.process.bridge import IFF_UP, INTERFACE
from orchestrator.kubelet.runtime.process.namespace_sockets import create_sockets_in_network
from orchestrator.machine_network.netlink import LOCAL_TABLE, MESSAGE_HEADER, NETLINK_NETFILTER, NETLINK_ROUTE
from orchestrator.machine_network.nftables_messages import pack_batch
from orchestrator.machine_network.pod_routes import find_balancer_range

if TYPE_CHECKING:
    from pyroute2 import IPRoute

LOOPBACK_INDEX, BRIDGE_INDEX = 1, 1000
NEW_LINK, CREATE_FLAGS = 16, 0x405
"""RTM_NEWLINK; NLM_F_REQUEST, NLM_F_ACK and NLM_F_CREATE."""
TAP_MTU = 65520
"""Pasta passes on data and not packets, so the MTU of the machine's uplink does not apply."""


type Attributes = Sequence[tuple[str, str | int]]


class Namespace(NamedTuple):
    """The netlink sockets in the network of process ``pid``. They take a while to open."""

    pid: int
    netlink: IPRoute
    netfilter: socket.socket | None


def get_pod_range(services: IPv4Network) -> IPv4Network:
    """Services have the first half of a range, and pods the second."""
    return list(services.supernet().subnets())[1]


def create_bridge(switch_pid: int, services: IPv4Network, gateway: IPv4Address) -> None:
    pods = get_pod_range(services)
    with open_namespace(switch_pid) as (_, netlink, _):
        netlink.link("set", index=LOOPBACK_INDEX, state="up")
        netlink.link("add", ifname="pods", kind="bridge", index=BRIDGE_INDEX, address=_derive_mac(gateway), state="up")
        netlink.addr("add", index=BRIDGE_INDEX, address=str(gateway), prefixlen=pods.prefixlen)
        netlink.route("add", dst=str(services), oif=LOOPBACK_INDEX, type="local", scope="host", table=LOCAL_TABLE)


def link_switches(pid: int, gateway: IPv4Address, other_pid: int, other_gateway: IPv4Address) -> None:
    """Connect two bridges, in place of the links to earlier switches with these addresses.

    A bridge passes no frame between two isolated ports. So each pair of switches can have a link without a loop.
    """
    name, other_name = (f"to-{address.packed.hex()}" for address in (other_gateway, gateway))
    with open_namespace(pid) as own, open_namespace(other_pid) as other:
        ends = (own.netlink, name), (other.netlink, other_name)
        for netlink, interface in ends:
            _delete_interface(netlink, interface)
        _create_veth(own, [("IFLA_IFNAME", name)], [("IFLA_IFNAME", other_name), ("IFLA_NET_NS_PID", other_pid)])
        for netlink, interface in ends:
            index = _find_interface(netlink, interface)
            netlink.link("set", index=index, master=BRIDGE_INDEX)
            netlink.brport("set", index=index, isolated=1)
            netlink.link("set", index=index, state="up")


def connect_pod(pod: Namespace, ip: str, switch_pid: int, services: IPv4Network, gateway: IPv4Address) -> None:
    """Lead the cluster's addresses, also those of load balancers, to the switch, in place of an earlier switch."""
    pods = get_pod_range(services)
    netlink = pod.netlink
    netlink.link("set", index=LOOPBACK_INDEX, state="up")
    # While the switch is missing, pasta must not look for the cluster's addresses in the machine's networks.
    netlink.route("replace", dst=str(services.supernet()), type="unreachable")
    _delete_interface(netlink, INTERFACE)
    end: Attributes = [
        ("IFLA_IFNAME", INTERFACE),
        ("IFLA_NET_NS_PID", pod.pid),
        ("IFLA_ADDRESS", _derive_mac(IPv4Address(ip))),
    ]
    _create_veth(pod, [("IFLA_NET_NS_PID", switch_pid), ("IFLA_MASTER", BRIDGE_INDEX)], end, IFF_UP)
    _add_address(netlink, INTERFACE, ip, pods.prefixlen)
    netlink.route("add", dst=str(services), gateway=str(gateway))
    if _load_rules(pod.netfilter, services) and (balancers := find_balancer_range(services)):
        # This route makes the pod's own address the source.
        netlink.route("replace", dst=str(balancers), gateway=str(gateway), table=LOCAL_TABLE)


def _load_rules(netfilter: socket.socket | None, services: IPv4Network) -> bool:
    """False if the kernel lacks NAT with nftables. ``trial`` finds out whether pasta is safe without the rules."""
    if netfilter is None:
        return False
    netfilter.send(pack_batch(build_pod_table(services))[NETLINK_NETFILTER])
    with suppress(BlockingIOError):  # The kernel has carried the message out by now, and replies only with an error.
        return not netfilter.recv(4096, socket.MSG_DONTWAIT)
    return True


def _create_veth(namespace: Namespace, attributes: Attributes, peer: Attributes, flags: int = 0) -> None:
    """Create a pair of interfaces, of which one is outside ``namespace``.

    The netlink socket has rights only in that namespace. The kernel considers the sender's rights instead if a message
    names its destination, which those of pyroute2 do not.
    """
    from pyroute2.netlink.rtnl.ifinfmsg import ifinfmsg

    kind = [("IFLA_INFO_KIND", "veth"), ("IFLA_INFO_DATA", {"attrs": [("VETH_INFO_PEER", {"attrs": peer})]})]
    message = ifinfmsg()
    message["header"].update(type=NEW_LINK, flags=CREATE_FLAGS)
    message["flags"] = message["change"] = flags
    message["attrs"] = [*attributes, ("IFLA_LINKINFO", {"attrs": kind})]
    message.encode()
    with socket.socket(fileno=os.dup(namespace.netlink.fileno())) as netlink:
        netlink.sendto(message.data, (0, 0))
        if code := -struct.unpack_from("i", netlink.recv(4096), MESSAGE_HEADER.size)[0]:
            raise OSError(code, f"the interface to the switch cannot be created: {os.strerror(code)}")


def route_to_pasta(pod: Namespace, ip: str) -> None:
    netlink = pod.netlink
    index = _add_address(netlink, TAP_INTERFACE, ip, 32)
    netlink.link("set", index=index, mtu=TAP_MTU)
    netlink.route("add", dst=f"{MACHINE_ADDRESS}/32", oif=index, scope="link")
    netlink.route("add", dst="default", gateway=MACHINE_ADDRESS)


def _add_address(netlink: IPRoute, interface: str, ip: str, prefix_length: int) -> int:
    """Bring an interface up with an address, and return its index."""
    index = _find_interface(netlink, interface)
    netlink.addr("add", index=index, address=ip, prefixlen=prefix_length)
    netlink.link("set", index=index, state="up")
    return index


def _find_interface(netlink: IPRoute, interface: str) -> int:
    for index in netlink.link_lookup(ifname=interface):
        return int(index)
    raise OSError(f"the interface {interface} has disappeared")


def _delete_interface(netlink: IPRoute, interface: str) -> None:
    for index in netlink.link_lookup(ifname=interface):
        netlink.link("del", index=index)


def _derive_mac(address: IPv4Address) -> str:
    """An address keeps its MAC address in a new namespace, so that the caches of its neighbours stay right."""
    return f"0a:70:{address.packed.hex(':')}"


@contextmanager
def open_namespace(pid: int) -> Iterator[Namespace]:
    from pyroute2 import IPRoute
    from pyroute2.netlink.exceptions import NetlinkError

    sockets = create_sockets_in_network(pid, socket.AF_NETLINK, socket.SOCK_RAW, [NETLINK_ROUTE, NETLINK_NETFILTER])
    try:
        with ExitStack() as stack:
            for sock in sockets.values():
                stack.enter_context(sock)
            netlink = stack.enter_context(IPRoute(fileno=sockets[NETLINK_ROUTE].detach()))
            yield Namespace(pid, netlink, sockets.get(NETLINK_NETFILTER))
    except NetlinkError as error:
        raise OSError(error.code, str(error)) from error
