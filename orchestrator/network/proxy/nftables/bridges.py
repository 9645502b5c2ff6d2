"""Makes packets between two ports of a bridge pass the rules, which by default see only routed packets.

The kernel module ``br_netfilter`` does that, for all bridges or for single ones. Podium turns it on for the bridges of
its pods, together with hairpin mode; other bridges stay as they are.

Blocking, but only for the time of a few small files.
"""

import ipaddress
import socket
import subprocess
from collections.abc import Iterable
from pathlib import Path

from orchestrator.health import BackgroundWork
from orchestrator.machine_network.netlink import read_interface_networks
from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.nftables.hairpin import enable_hairpin_mode

INTERFACES_DIR = Path("/sys/class/net")
BRIDGE_SYSCTL_DIR = Path("/proc/sys/net/bridge")
NETFILTER_CALLS = ("iptables", "ip6tables", "arptables")
MODPROBE_COMMAND = ("modprobe", "br_netfilter")
MODPROBE_SECONDS = 10.0
HAIRPIN_MODE = BackgroundWork(
    "hairpin-mode", "pods may not reach themselves through a Service", "give the daemon the capability CAP_NET_ADMIN"
)


class BridgeNetfilter:
    """The bridges whose packets pass the rules."""

    def __init__(self) -> None:
        self._pods: set[str] = set()
        """The addresses whose interfaces have been found and prepared."""
        self._interfaces: set[str] = set()
        self.pod_bridges: set[str] = set()
        """The bridges to which pods are connected. The other interfaces lead to the pods of other machines."""

    def enable_for_pods(self, pods: Iterable[str]) -> list[str]:
        """Make these pods' bridged traffic pass the rules. Returns the addresses that no local interface leads to.

        Raises ``RulesError`` if the kernel does not allow it.
        """
        wanted = set(pods)
        new = wanted - self._pods
        self._pods &= wanted
        if not new:
            return []
        routes = read_routes()
        interface_by_address = {address: find_interface(address, routes) for address in sorted(new)}
        for interface in set(interface_by_address.values()) - self._interfaces - {""}:
            if (INTERFACES_DIR / interface / "bridge").exists():
                _enable_bridge_netfilter(interface)
            self._interfaces.add(interface)
        self._enable_hairpin_mode()
        for address, interface in interface_by_address.items():
            if interface not in self.pod_bridges and _is_on_bridge(address, interface):
                self.pod_bridges.add(interface)
        self._pods |= {address for address, interface in interface_by_address.items() if interface}
        return [address for address, interface in interface_by_address.items() if not interface]

    def restore(self) -> None:
        """Turn the setting on again for bridges that have lost it. Raises ``RulesError``."""
        for interface in self._interfaces:
            if (INTERFACES_DIR / interface / "bridge").exists():
                _enable_bridge_netfilter(interface)

    async def restore_hairpin_mode(self) -> None:
        """Raises ``OSError``."""
        if self._interfaces:
            enable_hairpin_mode(self._interfaces)

    def _enable_hairpin_mode(self) -> None:
        try:
            if self._interfaces:
                enable_hairpin_mode(self._interfaces)
        except OSError as error:
            HAIRPIN_MODE.report_failure(error)
        else:
            HAIRPIN_MODE.report_success()


def _is_on_bridge(address: str, interface: str) -> bool:
    if not interface or not (INTERFACES_DIR / interface / "bridge").exists():
        return False
    try:
        networks, index = read_interface_networks(), socket.if_nametoindex(interface)
    except OSError as error:
        raise RulesError(f"the addresses of {interface} cannot be read: {error}") from error
    return any(ipaddress.ip_address(address) in network for network, found in networks if found == index)


def _enable_bridge_netfilter(bridge: str) -> None:
    if not BRIDGE_SYSCTL_DIR.exists():
        _load_br_netfilter()
    for call in NETFILTER_CALLS[:2]:
        # Set even if the setting for all bridges is on, because a reload of the sysctls may turn that off unannounced.
        own_setting = INTERFACES_DIR / bridge / "bridge" / f"nf_call_{call}"
        try:
            if own_setting.read_text().strip() != "1":
                own_setting.write_text("1")
        except OSError as error:
            if (BRIDGE_SYSCTL_DIR / f"bridge-nf-call-{call}").read_text().strip() != "1":
                raise RulesError(f"the bridge {bridge} hides its packets from the rules: {error.strerror}") from error


def _load_br_netfilter() -> None:
    """Load ``br_netfilter``, and turn off its default of filtering the traffic of every bridge on the machine."""
    try:
        subprocess.run(MODPROBE_COMMAND, capture_output=True, check=True, timeout=MODPROBE_SECONDS)
        for call in NETFILTER_CALLS:
            (BRIDGE_SYSCTL_DIR / f"bridge-nf-call-{call}").write_text("0")
    except (OSError, subprocess.SubprocessError) as error:
        raise RulesError("the kernel module br_netfilter cannot be loaded") from error


Route = tuple[ipaddress.IPv4Network | ipaddress.IPv6Network, str]


def read_routes() -> list[Route]:
    """The routes of this machine, as ``parse_routes`` returns them."""
    return parse_routes(_read_lines("/proc/net/route"), _read_lines("/proc/net/ipv6_route"))


def parse_routes(ipv4: list[str], ipv6: list[str]) -> list[Route]:
    """The routes in the lines of ``/proc/net/route`` and ``/proc/net/ipv6_route``, with their interfaces.

    The most specific ones are first. Default routes are left out.
    """
    routes: list[Route] = []
    for line in ipv4[1:]:
        name, destination, _, _, _, _, _, mask, *_ = line.split()
        address = ipaddress.IPv4Address(int.from_bytes(bytes.fromhex(destination), "little"))
        routes.append((ipaddress.IPv4Network((address, int(mask, 16).bit_count())), name))
    for line in ipv6:
        destination, bits, *_, name = line.split()
        routes.append((ipaddress.IPv6Network((int(destination, 16), int(bits, 16))), name))
    return sorted((route for route in routes if route[0].prefixlen), key=lambda route: -route[0].prefixlen)


def find_interface(address: str, routes: list[Route]) -> str:
    """The interface that leads to an address; "" if only the default route does, or if the address is the machine's."""
    target = ipaddress.ip_address(address)
    interface = next((name for network, name in routes if network.version == target.version and target in network), "")
    return "" if interface == "lo" else interface


def _read_lines(path: str) -> list[str]:
    file = Path(path)
    return file.read_text().splitlines() if file.exists() else []
