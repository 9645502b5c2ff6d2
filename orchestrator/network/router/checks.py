"""Finds out whether the router can load all kinds of rules. Some kernels have nftables without its modules."""

from dataclasses import replace

from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.dnat_installer import SAMPLE_PORT
from orchestrator.network.proxy.entry_rules import DnatPlan, PodOrigin, build_service_ruleset
from orchestrator.network.proxy.nftables.ruleset import build_replace_commands
from orchestrator.network.proxy.nftables.worker import DRY_RUN, LIBRARY_NAME
from orchestrator.network.proxy.policy.rules import build_base_fragment
from orchestrator.network.router.client import RouterClient
from orchestrator.network.router.policies import adapt_fragment
from orchestrator.network.router.program import LOAD

EGRESS_SAMPLE = """add table netdev sample
add chain netdev sample egress { type filter hook egress device eth0 priority 0; }
add rule netdev sample egress ip daddr 192.0.2.0/25 ether daddr set 02:00:00:00:00:00
"""


async def supports_egress_hook(client: RouterClient) -> bool:
    """Whether pods can have ``Safeguard.EGRESS_HOOK``. Raises ``OSError``.

    It needs Linux 5.16, and recent kernels refuse the rule in a user namespace.
    """
    return not await client.send_request(LOAD, (DRY_RUN + EGRESS_SAMPLE).encode())


async def find_router_problem(client: RouterClient) -> str:
    """Why the container cannot be the router; "" if it can. Raises ``OSError`` if the container does not answer."""
    port = replace(SAMPLE_PORT, endpoints=(*SAMPLE_PORT.endpoints, Endpoint("192.0.2.3", 1)))
    services = build_service_ruleset(DnatPlan([port]), {}, PodOrigin())
    policies = adapt_fragment(build_base_fragment([4]), client.get_addresses(), {})
    commands = build_replace_commands("inet services", services) + build_replace_commands("inet policies", policies)
    error = (await client.send_request(LOAD, (DRY_RUN + commands).encode())).decode(errors="replace")
    if LIBRARY_NAME in error:
        return f"this machine lacks {LIBRARY_NAME}, which the package nftables provides"
    return error and f"nftables refuses the router's rules ({error})"
