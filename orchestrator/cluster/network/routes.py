"""Maintains the routes between this machine's pods and the pods of other machines that have joined."""

import asyncio
from collections.abc import Collection
from functools import partial

from actors import ChildSpec
from orchestrator.client.nodes.joining import POD_POOL
from orchestrator.cluster.components import ComponentFactory
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.specs import build_component_spec
from orchestrator.network.restorer import RestoreStep
from orchestrator.network.routes.actor import MACHINE_ROUTES, NodeRouter
from orchestrator.network.routes.kernel import KernelRoutes
from orchestrator.network.routes.plan import Routes


def build_router_specs(
    components: ComponentFactory, config: ClusterConfig, own_nodes: Collection[str], server: str
) -> list[ChildSpec]:
    """The spec of the ``NodeRouter`` actor, to which ``own_nodes`` and ``server`` are passed.

    The list is empty if the pods have no addresses that other machines could reach.
    """
    kernel = _create_kernel_routes(components, config)
    if kernel is None:
        return []

    async def replace(wanted: Routes) -> None:
        await asyncio.to_thread(kernel.replace, wanted)

    pool = config.pod_pool.network if config.pod_pool else POD_POOL
    restore = partial(asyncio.to_thread, kernel.restore)
    components.network.router_step = RestoreStep(MACHINE_ROUTES, restore, "after a change of the network")
    return [
        build_component_spec(
            partial(NodeRouter, components.informers, own_nodes, server, replace, config.machine_address, pool=pool),
            "routes",
        )
    ]


async def release_routes(components: ComponentFactory, config: ClusterConfig) -> None:
    """Remove the routes, unless pods continue to run and need them."""
    kernel = None if components.nodes.keep_containers else _create_kernel_routes(components, config)
    if kernel is not None:
        await asyncio.to_thread(kernel.replace, {})


def _create_kernel_routes(components: ComponentFactory, config: ClusterConfig) -> KernelRoutes | None:
    if (bridge := components.nodes.pod_bridge) is None:
        return None
    authority = components.founding_authority
    return KernelRoutes(
        str(config.data_dir),
        str(bridge.ipv4),
        bridge.name,
        authority,
        str(bridge.ipv6 or ""),
        is_needed=bridge.is_in_use,
    )
