"""Simulated nodes whose kubelets run in a worker process. Their containers outlast the end of that process.

The daemon's process knows which nodes have been running since their last boot. When the worker starts again, those
nodes resume their containers from the pods' statuses.
"""

import asyncio
from contextlib import suppress

import msgspec

from actors import Actor, Ask, Down, System
from actors.processes.placement import Placed
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.kinds import PODS
from orchestrator.cluster.components import ComponentFactory
from orchestrator.cluster.nodes.runtimes.simulated import SimulatedNodeFactory
from orchestrator.cluster.placement import KUBELET_PREFIX, format_worker_node_name

NODE_KEEPER_PATH = "simulated-nodes"
FORGET_SECONDS = 60.0
STAGE_SECONDS = 10.0
"""How long the kubelets of a restarted worker wait for KWOK's Stages."""


class ForgetNode(Ask[None], wire_name="orchestrator.cluster.ForgetNode"):
    name: str


class PlacedKubelet(Placed):
    """Stands in for the kubelet of the simulated node ``name`` in the process ``worker``."""

    def __init__(self, worker: str, name: str, nodes: SimulatedNodeFactory) -> None:
        pod_range = str(nodes.runtimes[name].range or "")
        super().__init__(worker, "orchestrator.daemon.worker:simulated_kubelet", name, name in nodes.booted, pod_range)
        self._name = name
        self._booted = nodes.booted

    async def start(self) -> None:
        await super().start()
        self._booted.add(self._name)


class NodeKeeper(Actor):
    """Drops what a worker process holds for a node that has been deleted."""

    def __init__(self, components: ComponentFactory) -> None:
        self._components = components

    async def receive(self, message: ForgetNode) -> None:
        if message.name in self._components.nodes.simulation.runtimes:
            self._components.forget_factory(f"{KUBELET_PREFIX}{message.name}")
            self._components.nodes.simulation.forget_node(message.name)


async def forget_placed_node(system: System, process: str, name: str) -> None:
    keeper = system.ref(NODE_KEEPER_PATH, format_worker_node_name(system.name, process))
    with suppress(Down):  # A worker process that restarts knows no node.
        await keeper.ask(ForgetNode(name), FORGET_SECONDS)


class _Writer(msgspec.Struct):
    manager: str = ""


class _Metadata(msgspec.Struct, rename="camel"):
    uid: str
    managed_fields: list[_Writer] | None = None


class _Status(msgspec.Struct):
    phase: str = ""
    address: str = msgspec.field(name="podIP", default="")


async def inherit_pods(client: Client, nodes: SimulatedNodeFactory) -> None:
    """Take over the pods of the worker process that has ended. Call it before the first kubelet starts."""
    from orchestrator.controllers.stages.steps import MANAGER

    has_stages = await _wait_for_stages(client, nodes)
    for pod in (await client.list(PODS)).items:
        metadata = msgspec.msgpack.decode(pod.metadata, type=_Metadata)
        status = msgspec.msgpack.decode(pod.status, type=_Status)
        nodes.world.inherit_pod(metadata.uid, "" if status.phase in ("Succeeded", "Failed") else status.address)
        if has_stages and _Writer(MANAGER) in (metadata.managed_fields or ()):
            nodes.claims.uids.add(metadata.uid)


async def _wait_for_stages(client: Client, nodes: SimulatedNodeFactory) -> bool:
    """False if the cluster has no Stages."""
    from orchestrator.controllers.stages.controllers import STAGES

    try:
        if not (await client.list(STAGES)).items:
            return False
    except StatusError as error:
        if error.code != 404:
            raise
        return False
    with suppress(TimeoutError):
        await asyncio.wait_for(nodes.claims.has_loaded.wait(), STAGE_SECONDS)
    return True
