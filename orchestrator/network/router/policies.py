"""Executes the rules of NetworkPolicies in the router.

The tables are those of a daemon with root, with two additions. Traffic with the machine is forwarded here, so the
rules must allow it explicitly. And Podman masquerades packets for other networks while they cross its bridge, before
the router sees them, so only the hardware address tells which pod has sent them.

On a rootless engine, the Ingresses listen in the router (``entrance``). Egress policies apply to that traffic too.
"""

from __future__ import annotations

import asyncio
import re
import socket
import struct
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from dataclasses import replace
from ipaddress import IPv4Address, IPv4Network

from orchestrator.machine_network.address_changes import read_machine_addresses, watch_machine_addresses
from orchestrator.machine_network.pod_routes import RouterAddresses
from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.nftables.ruleset import ChainHook, NftLookup, Ruleset
from orchestrator.network.proxy.nftables.union import RulesUpdate
from orchestrator.network.router.client import RouterClient, is_router_down
from orchestrator.network.router.program import LOAD_POLICIES
from orchestrator.network.router.table import RouterTable

BY_ADDRESS, BY_HARDWARE, HARDWARE_TYPE = "egress4", "egress4/hardware", "ether_addr : verdict"
SIOCDARP, SIOCGARP, ATF_COM, DISCARD_PORT = 0x8953, 0x8954, 0x2, 9
ARP_REQUEST = struct.Struct("H2x4s10x6s8xi16x16s")
"""``struct arpreq``: family, address, hardware address, flags and interface."""
ARP_DELAYS = (0, 0.01, 0.05, 0.2)
"""The kernel answers for a pod at once. An address that stays silent belongs to a pod that has ended."""
DESTINATION_BLOCKS = re.compile(r"^ip daddr \{ ([^}]*) \}")
"""Matches the rule of an ``ipBlock`` for egress."""


class RouterPodFilter:
    def __init__(self, client: RouterClient) -> None:
        self._client = client
        self._table = RouterTable("podium-policies", client, LOAD_POLICIES)
        self._starting: Collection[str] = ()
        self._machine: Collection[str] = ()
        with suppress(OSError):
            self._machine = read_machine_addresses()

    async def watch_addresses(self, on_change: Callable[[], object]) -> None:
        """Call ``on_change`` when the rules are outdated, because the machine has other addresses."""

        def follow_addresses(addresses: Collection[str]) -> None:
            if addresses != self._machine:
                self._machine = addresses
                on_change()

        await watch_machine_addresses(follow_addresses)

    async def watch_restarts(self, on_started: Callable[[], object]) -> None:
        await self._client.sockets.watch_restarts(on_started)

    def follow_container(self) -> None:
        self._table.follow_router()

    def expect_pod(self, addresses: Collection[str]) -> None:
        """Say that a pod has just got these addresses, and waits for the next update."""
        self._starting = addresses

    async def install_rules(self, update: RulesUpdate | None, pods: Iterable[str]) -> None:
        fragments, is_complete = update or RulesUpdate({})
        isolated = {address for part in fragments.values() if part is not None for address in _get_jumps(part)}
        starting, self._starting = isolated.intersection(self._starting), ()
        hardware, addresses = await self._resolve_addresses(isolated, starting), self._client.get_addresses()
        adapted = {
            key: None if part is None else adapt_fragment(part, addresses, hardware, self._machine)
            for key, part in fragments.items()
        }
        await self._table.update_rules(RulesUpdate(adapted, is_complete))

    async def check_rules(self, rules: Ruleset | None, pods: Iterable[str]) -> None:
        await self._table.check_rules(rules or Ruleset())

    async def _resolve_addresses(self, addresses: set[str], starting: set[str]) -> dict[str, str]:
        """The hardware addresses of the pods that answer."""
        found: dict[str, str] = {}
        if not addresses or not self._table.is_active:
            return found
        try:
            with await self._client.sockets.create(socket.SOCK_DGRAM) as probe:
                found |= _ask_neighbours_afresh(probe, starting)
                for delay in ARP_DELAYS:
                    if missing := addresses - found.keys():
                        await asyncio.sleep(delay)
                        found |= _ask_neighbours(probe, missing)
                        found |= _ask_neighbours_afresh(probe, starting - found.keys())
        except OSError as error:
            if not is_router_down(error):
                raise RulesError(f"the router does not answer: {error}") from error
        return found


def _ask_neighbours_afresh(probe: socket.socket, addresses: Collection[str]) -> dict[str, str]:
    """Delete the addresses from the ARP cache first, which only root and the user of a rootless engine may do.

    An entry can name the previous owner of its address. If the entry is unanswered, the kernel asks only once a second.
    """
    for address in addresses:
        with suppress(OSError):
            _send_arp_command(probe, SIOCDARP, address)
    return _ask_neighbours(probe, addresses)


def _ask_neighbours(probe: socket.socket, addresses: Collection[str]) -> dict[str, str]:
    found = {}
    for address in addresses:
        with suppress(OSError):  # Packets for silent addresses can fill the socket's buffer.
            probe.sendto(b"", (address, DISCARD_PORT))
        with suppress(OSError):
            _, _, hardware, flags, _ = ARP_REQUEST.unpack(_send_arp_command(probe, SIOCGARP, address))
            if flags & ATF_COM:
                found[address] = hardware.hex(":")
    return found


def _send_arp_command(probe: socket.socket, command: int, address: str) -> bytes:
    import fcntl

    return fcntl.ioctl(probe, command, ARP_REQUEST.pack(socket.AF_INET, socket.inet_aton(address), b"", 0, b"eth0"))


def _get_jumps(fragment: Ruleset) -> Mapping[str, str]:
    return fragment.lookups[BY_ADDRESS].elements if BY_ADDRESS in fragment.lookups else {}


def adapt_fragment(
    fragment: Ruleset, addresses: RouterAddresses, hardware: Mapping[str, str], machine: Collection[str] = ()
) -> Ruleset:
    """``machine`` has the machine's addresses."""
    node = addresses.node_alias and addresses.translate_address(addresses.node_alias)
    if BY_ADDRESS not in fragment.lookups:
        return _add_node_to_blocks(fragment, IPv4Address(addresses.node_alias), node) if node else fragment
    jumps = {hardware[address]: jump for address, jump in _get_jumps(fragment).items() if address in hardware}
    fragment = replace(fragment, lookups={**fragment.lookups, BY_HARDWARE: NftLookup(HARDWARE_TYPE, jumps)})
    if not fragment.hooks:
        return fragment
    gateway = addresses.gateway
    own = {str(gateway), *(address for address in machine if ":" not in address)}
    to_machine = f"ip daddr {{ {', '.join(sorted(own))} }} accept"
    egress = to_machine, *fragment.chains["egress"], f"ip saddr {gateway} ether saddr vmap @{BY_HARDWARE}"
    ingress = (
        to_machine,
        f"ip saddr {gateway} ct original ip daddr {addresses.services} accept",
        # This is the reply of an isolated pod to a client that has bypassed the router.
        "ct state invalid ip saddr . ip saddr @ingress4/self drop",
        *fragment.chains["ingress"],
    )
    if not node:
        return replace(fragment, chains={"egress": egress, "ingress": ingress})
    entrance = (f"ip daddr {node} ct state new meta l4proto tcp ip saddr vmap @{BY_ADDRESS}",)
    hooks = {**fragment.hooks, "entrance": ChainHook("filter", "input", fragment.hooks["egress"].priority)}
    return Ruleset(hooks, {"egress": egress, "ingress": ingress, "entrance": entrance}, fragment.lookups)


def _add_node_to_blocks(fragment: Ruleset, alias: IPv4Address, node: str) -> Ruleset:
    """Let each ``ipBlock`` that has the nodes' ``alias`` match ``node``, which the router sees instead."""

    def extend_blocks(match: re.Match[str]) -> str:
        blocks = list(map(IPv4Network, match[1].split(", ")))
        has_alias, has_node = (any(address in block for block in blocks) for address in (alias, IPv4Address(node)))
        return f"ip daddr {{ {match[1]}, {node} }}" if has_alias and not has_node else match[0]

    chains = {
        name: tuple(DESTINATION_BLOCKS.sub(extend_blocks, rule) for rule in rules)
        for name, rules in fragment.chains.items()
    }
    return replace(fragment, chains=chains)
