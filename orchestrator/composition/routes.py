"""Maintains the routes between this machine's pods and the pods of other machines that have joined."""

from __future__ import annotations

import asyncio
from collections.abc import Collection
from functools import partial

from actors import ChildSpec
from orchestrator.composition.components import Components
from orchestrator.composition.specs import member_spec
from orchestrator.daemon.config import ClusterConfig
from orchestrator.routing.actor import Router
from orchestrator.routing.kernel import Kernel


def router(components: Components, config: ClusterConfig, own: Collection[str], server: str) -> list[ChildSpec]:
    """The spec of the ``Router`` actor, to which ``own`` and ``server`` are passed.

    The list is empty if the pods have no addresses that other machines could reach.
    """
    kernel = _kernel(components, config)
    if kernel is None:
        return []
    return [member_spec(partial(Router, components.informers, own, server, kernel.replace), "routes")]


async def release_routes(components: Components, config: ClusterConfig) -> None:
    """Remove the routes, unless pods continue to run and need them."""
    kernel = None if components.nodes.keep_containers else _kernel(components, config)
    if kernel is not None:
        await asyncio.to_thread(kernel.replace, {})


def _kernel(components: Components, config: ClusterConfig) -> Kernel | None:
    networks, bridge = components.nodes.pod_networks, components.nodes.pod_bridge
    if not networks or not bridge:
        return None
    second = components.nodes.pod_ipv6_network
    authority = components.server_config.authority
    return Kernel(str(config.data_dir), str(networks[0]), bridge, authority, str(second or ""))
