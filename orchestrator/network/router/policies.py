"""Executes the rules of NetworkPolicies in the router.

The tables are those of a daemon with root, with two additions. Traffic with the machine is forwarded here, so the
rules must allow it explicitly. And Podman masquerades packets for other networks while they cross its bridge, before
the router sees them, so only the hardware address tells which pod has sent them.
"""

from __future__ import annotations

import asyncio
import socket
import struct
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from dataclasses import replace

from orchestrator.machine_network.netlink import read_interface_addresses
from orchestrator.machine_network.pod_routes import RouterAddresses
from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.nftables.ruleset import NftLookup, Ruleset
from orchestrator.network.proxy.nftables.union import RulesUpdate
from orchestrator.network.router.client import RouterClient, is_router_down
from orchestrator.network.router.program import LOAD_POLICIES
from orchestrator.network.router.table import RouterTable

BY_ADDRESS, BY_HARDWARE, HARDWARE_TYPE = "egress4", "egress4/hardware", "ether_addr : verdict"
SIOCGARP, ATF_COM, DISCARD_PORT = 0x8954, 0x2, 9
ARP_REQUEST = struct.Struct("H2x4s10x6s8xi16x16s")
"""``struct arpreq``: family, address, hardware address, flags and interface."""
ARP_DELAYS = (0, 0.01, 0.05, 0.2)
"""The kernel answers for a pod at once. An address that stays silent belongs to a pod that has ended."""


class RouterPodFilter:
    def __init__(self, client: RouterClient) -> None:
        self._client = client
        self._table = RouterTable("podium-policies", client, LOAD_POLICIES)

    async def watch_restarts(self, on_started: Callable[[], object]) -> None:
        await self._client.sockets.watch_restarts(on_started)

    def follow_container(self) -> None:
        self._table.follow_router()

    async def install_rules(self, update: RulesUpdate | None, pods: Iterable[str]) -> None:
        fragments, is_complete = update or RulesUpdate({})
        isolated = {address for part in fragments.values() if part is not None for address in _get_jumps(part)}
        hardware, addresses = await self._resolve_addresses(isolated), self._client.get_addresses()
        adapted = {
            key: None if part is None else adapt_fragment(part, addresses, hardware) for key, part in fragments.items()
        }
        await self._table.update_rules(RulesUpdate(adapted, is_complete))

    async def check_rules(self, rules: Ruleset | None, pods: Iterable[str]) -> None:
        await self._table.check_rules(rules or Ruleset())

    async def _resolve_addresses(self, addresses: set[str]) -> dict[str, str]:
        """The hardware addresses of the pods that answer."""
        found: dict[str, str] = {}
        if not addresses or not self._table.is_active:
            return found
        try:
            with await self._client.sockets.create(socket.SOCK_DGRAM) as probe:
                for delay in ARP_DELAYS:
                    if missing := addresses - found.keys():
                        await asyncio.sleep(delay)
                        found |= _ask_neighbours(probe, missing)
        except OSError as error:
            if not is_router_down(error):
                raise RulesError(f"the router does not answer: {error}") from error
        return found


def _ask_neighbours(probe: socket.socket, addresses: Collection[str]) -> dict[str, str]:
    import fcntl

    found = {}
    for address in addresses:
        with suppress(OSError):
            probe.sendto(b"", (address, DISCARD_PORT))
            request = ARP_REQUEST.pack(socket.AF_INET, socket.inet_aton(address), b"", 0, b"eth0")
            _, _, hardware, flags, _ = ARP_REQUEST.unpack(fcntl.ioctl(probe, SIOCGARP, request))
            if flags & ATF_COM:
                found[address] = hardware.hex(":")
    return found


def _get_jumps(fragment: Ruleset) -> Mapping[str, str]:
    return fragment.lookups[BY_ADDRESS].elements if BY_ADDRESS in fragment.lookups else {}


def adapt_fragment(fragment: Ruleset, addresses: RouterAddresses, hardware: Mapping[str, str]) -> Ruleset:
    if BY_ADDRESS not in fragment.lookups:
        return fragment
    jumps = {hardware[address]: jump for address, jump in _get_jumps(fragment).items() if address in hardware}
    fragment = replace(fragment, lookups={**fragment.lookups, BY_HARDWARE: NftLookup(HARDWARE_TYPE, jumps)})
    if not fragment.hooks:
        return fragment
    gateway, machine = addresses.gateway, {str(addresses.gateway)}
    with suppress(OSError):
        machine.update(address for address in read_interface_addresses() if ":" not in address)
    to_machine = f"ip daddr {{ {', '.join(sorted(machine))} }} accept"
    egress = to_machine, *fragment.chains["egress"], f"ip saddr {gateway} ether saddr vmap @{BY_HARDWARE}"
    ingress = (
        to_machine,
        f"ip saddr {gateway} ct original ip daddr {addresses.services} accept",
        # This is the reply of an isolated pod to a client that has bypassed the router.
        "ct state invalid ip saddr . ip saddr @ingress4/self drop",
        *fragment.chains["ingress"],
    )
    return replace(fragment, chains={"egress": egress, "ingress": ingress})
