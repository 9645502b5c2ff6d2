"""Executes the rules of NetworkPolicies in the router.

The tables are those of a daemon with root, with two additions. Traffic with the machine is forwarded here, so the
rules must allow it explicitly. And Podman masquerades packets for other networks while they cross its bridge, before
the router sees them, so only the hardware address tells which pod has sent them. The engine reports that
address.

On a rootless engine, the Ingresses listen in the router (``entrance``). Egress policies apply to that traffic too.
"""

import re
from collections.abc import Awaitable, Callable, Collection, Hashable, Iterable, Mapping
from contextlib import suppress
from dataclasses import replace
from ipaddress import IPv4Address, IPv4Network

from orchestrator.machine_network.address_changes import read_machine_addresses, watch_machine_addresses
from orchestrator.machine_network.pod_routes import RouterAddresses
from orchestrator.machine_network.router_state import RouterMode, read_router_state
from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.nftables.ruleset import ChainHook, NftLookup, Ruleset
from orchestrator.network.proxy.nftables.union import Fragments, RulesUpdate
from orchestrator.network.proxy.policy.rules import format_address_key
from orchestrator.network.router.broadcasts import STOP_REPEATING, build_repeat_commands
from orchestrator.network.router.client import RouterClient
from orchestrator.network.router.program import LOAD_POLICIES
from orchestrator.network.router.table import RouterTable

BY_ADDRESS, BY_HARDWARE, HARDWARE_TYPE = "egress4", "egress4/hardware", "ether_addr : verdict"
DESTINATION_BLOCKS = re.compile(r"^ip daddr \{ ([^}]*) \}")
"""Matches the rule of an ``ipBlock`` for egress."""


class RouterPodFilter:
    """``list_hardware`` returns the running pods' hardware addresses by IP address, and raises ``RulesError``."""

    def __init__(self, client: RouterClient, list_hardware: Callable[[], Awaitable[Mapping[str, str]]]) -> None:
        self._client = client
        self._table = RouterTable("podium-policies", client, LOAD_POLICIES)
        self._list_hardware = list_hardware
        self._has_listed = False
        """Whether ``_hardware`` has the pods of earlier daemons. Each later pod is announced by ``expect_pod``."""
        self._hardware: dict[str, str] = {}
        self._announced: set[str] = set()
        """The addresses that have been announced since the last update."""
        self._isolating: dict[Hashable, Ruleset] = {}
        """The fragments of the addresses that are isolated for egress."""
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

    def expect_pod(self, address: str, hardware_address: str) -> None:
        """Say that a pod has this address now. The next update has the pod's hardware address."""
        if self._hardware.get(address) != hardware_address:
            self._hardware[address] = hardware_address
            self._announced.add(address)

    def explain_delay(self) -> str | None:
        """Why the last update is not in force yet; None if it is, or if this machine cannot have a router."""
        if self._table.is_loading or read_router_state(self._client.folder).mode is RouterMode.UNAVAILABLE:
            return None
        return "the pods' router is not ready"

    async def install_rules(self, update: RulesUpdate | None, pods: Iterable[str]) -> None:
        addresses = self._client.get_addresses()
        fragments, is_complete = update or RulesUpdate({})
        fragments = self._add_announced_fragments(fragments, is_complete=is_complete)
        if is_complete and fragments:
            await self._table.load_other_table(STOP_REPEATING)
        if self._isolating and self._table.is_loading and not self._has_listed:
            self._hardware |= await self._list_hardware()
            self._has_listed = True
        adapted = {
            key: None if part is None else adapt_fragment(part, addresses, self._hardware, self._machine)
            for key, part in fragments.items()
        }
        await self._table.update_rules(RulesUpdate(adapted, is_complete))
        if update is None:
            with suppress(RulesError):  # A kernel without nft_dup_ipv4 can still route everything else.
                await self._table.load_other_table(build_repeat_commands(addresses))

    async def check_rules(self, rules: Ruleset | None, pods: Iterable[str]) -> None:
        await self._table.check_rules(rules or Ruleset())

    def _add_announced_fragments(self, changed: Fragments, *, is_complete: bool) -> Fragments:
        """An address can pass to another sandbox while its fragment stays the same."""
        if is_complete:
            self._isolating = {}
        for key, part in changed.items():
            self._isolating.pop(key, None)
            if part is not None and _get_jumps(part):
                self._isolating[key] = part
        keys, self._announced = {format_address_key(address) for address in self._announced}, set()
        return {**{key: self._isolating[key] for key in keys if key in self._isolating}, **changed}


def _get_jumps(fragment: Ruleset) -> Mapping[str, str]:
    return fragment.lookups[BY_ADDRESS].elements if BY_ADDRESS in fragment.lookups else {}


def adapt_fragment(
    fragment: Ruleset, addresses: RouterAddresses, hardware: Mapping[str, str], machine: Collection[str] = ()
) -> Ruleset:
    """``machine`` has the machine's addresses."""
    node = addresses.node_alias and addresses.translate_address(addresses.node_alias)
    if BY_ADDRESS not in fragment.lookups:
        return _add_node_to_blocks(fragment, IPv4Address(addresses.node_alias), node) if node else fragment
    jumps = {hardware[address]: jump for address, jump in _get_jumps(fragment).items() if hardware.get(address)}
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
