"""Makes packets between two ports of a bridge pass the rules, which by default see only routed packets.

The kernel module ``br_netfilter`` does that, for all bridges or for single ones. Podium turns it on for the bridges of
its pods; others stay as they are. Blocking, but only for the time of a few small files.
"""

from __future__ import annotations

import ipaddress
import subprocess
from collections.abc import Iterable
from pathlib import Path

from orchestrator.proxy.errors import RulesError

INTERFACES = Path("/sys/class/net")
SETTINGS = Path("/proc/sys/net/bridge")
CALLS = ("iptables", "ip6tables", "arptables")
MODULE = ("modprobe", "br_netfilter")
MODULE_SECONDS = 10.0


class Bridges:
    """The bridges whose packets pass the rules."""

    def __init__(self) -> None:
        self._pods: set[str] = set()
        """The addresses whose interfaces have been found and prepared."""
        self._interfaces: set[str] = set()

    def expose(self, pods: Iterable[str]) -> list[str]:
        """Make these pods' bridged traffic pass the rules. Returns the addresses that no local interface leads to.

        Raises ``RulesError`` if the kernel does not allow it.
        """
        wanted = set(pods)
        new = wanted - self._pods
        self._pods &= wanted
        if not new:
            return []
        routes = routes_of(_lines("/proc/net/route"), _lines("/proc/net/ipv6_route"))
        found = {address: interface_to(address, routes) for address in sorted(new)}
        for interface in set(found.values()) - self._interfaces - {""}:
            if (INTERFACES / interface / "bridge").exists():
                _expose(interface)
            self._interfaces.add(interface)
        self._pods |= {address for address, interface in found.items() if interface}
        return [address for address, interface in found.items() if not interface]


def _expose(bridge: str) -> None:
    if not SETTINGS.exists():
        _load_module()
    for call in CALLS[:2]:
        if (SETTINGS / f"bridge-nf-call-{call}").read_text().strip() != "1":
            try:
                (INTERFACES / bridge / "bridge" / f"nf_call_{call}").write_text("1")
            except OSError as error:
                raise RulesError(f"the bridge {bridge} hides its packets from the rules: {error.strerror}") from error


def _load_module() -> None:
    """Load ``br_netfilter``, and turn off its default of filtering the traffic of every bridge on the machine."""
    try:
        subprocess.run(MODULE, capture_output=True, check=True, timeout=MODULE_SECONDS)
        for call in CALLS:
            (SETTINGS / f"bridge-nf-call-{call}").write_text("0")
    except (OSError, subprocess.SubprocessError) as error:
        raise RulesError("the kernel module br_netfilter cannot be loaded") from error


Route = tuple[ipaddress.IPv4Network | ipaddress.IPv6Network, str]


def routes_of(ipv4: list[str], ipv6: list[str]) -> list[Route]:
    """The routes in the lines of ``/proc/net/route`` and ``/proc/net/ipv6_route``, with their interfaces.

    The most specific ones are first. Default routes are left out.
    """
    found: list[Route] = []
    for line in ipv4[1:]:
        name, to, _, _, _, _, _, mask, *_ = line.split()
        address = ipaddress.IPv4Address(int.from_bytes(bytes.fromhex(to), "little"))
        found.append((ipaddress.IPv4Network((address, int(mask, 16).bit_count())), name))
    for line in ipv6:
        to, bits, *_, name = line.split()
        found.append((ipaddress.IPv6Network((int(to, 16), int(bits, 16))), name))
    return sorted((one for one in found if one[0].prefixlen), key=lambda one: -one[0].prefixlen)


def interface_to(address: str, routes: list[Route]) -> str:
    """The interface that leads to an address; "" if only the default route does, or if the address is the machine's."""
    wanted = ipaddress.ip_address(address)
    found = next((name for network, name in routes if network.version == wanted.version and wanted in network), "")
    return "" if found == "lo" else found


def _lines(path: str) -> list[str]:
    file = Path(path)
    return file.read_text().splitlines() if file.exists() else []
