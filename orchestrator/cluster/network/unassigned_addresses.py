"""Refuses what pods send to addresses of the Service range that no Service has, as kube-proxy's nftables mode does.

Such packets would follow the default route, and a pod that dials a Service a moment too early would wait for a timeout.
"""

import asyncio
from collections.abc import Iterable
from ipaddress import IPv4Network, collapse_addresses
from pathlib import Path

from orchestrator.apimachinery.addresses import parse_networks
from orchestrator.cluster.network.nftables_rules import UNASSIGNED_RULES
from orchestrator.cluster.owner_labels import compute_owner_hash
from orchestrator.health import BackgroundWork
from orchestrator.machine_network.usage import Usage, UsedNetwork, read_used_networks
from orchestrator.network.proxy.nftables.kernel import NftablesTable
from orchestrator.network.proxy.nftables.ruleset import ChainHook, Ruleset
from orchestrator.network.restorer import RestoreStep

CNI_BRIDGES = "pdc*"
REFUSALS = BackgroundWork(
    "unassigned-addresses",
    "pods that connect to a missing Service wait for a timeout",
    "check that `nft list ruleset` works, and that the kernel has the module nft_reject_inet",
)


def build_refusal_step(data_dir: Path, bridge: str, service_cidr: str) -> RestoreStep:
    """The step that keeps the rules up to date. ``bridge`` is "" on the cri runtime."""
    table = NftablesTable(f"{UNASSIGNED_RULES}{compute_owner_hash(data_dir)}", data_dir)

    async def update_rules() -> None:
        used = await asyncio.to_thread(read_used_networks)
        await table.set_rules(build_refusal_rules(bridge or CNI_BRIDGES, service_cidr, used))
        await table.restore_if_removed()

    return RestoreStep(REFUSALS, update_rules)


def build_refusal_rules(bridge: str, service_cidr: str, used: Iterable[UsedNetwork]) -> Ruleset:
    """The addresses of Services need no exception: their packets are translated, or are local and not forwarded."""
    reached = [entry.network for entry in used if entry.usage is Usage.REACHED]
    rules = [f'iifname != "{bridge}" accept', "ct status dnat accept", "ct direction reply accept"]
    for services in parse_networks(service_cidr):
        if isinstance(services, IPv4Network):
            rules += (
                f"ip daddr {network} accept" for network in collapse_addresses(filter(services.overlaps, reached))
            )
        match = f'oifname != "{bridge}" {"ip" if services.version == 4 else "ip6"} daddr {services}'
        # The kernel limits the rate of ICMP errors, but not of resets.
        rules += (f"{match} meta l4proto tcp reject with tcp reset", f"{match} reject")
    return Ruleset({"refuse": ChainHook("filter", "forward", -10)}, {"refuse": tuple(rules)})
