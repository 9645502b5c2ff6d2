"""Plays a scenario on Podium in virtual time."""

from datetime import UTC, datetime

from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.kinds import EVENTS, LEASES, NODES, Kind
from orchestrator.embedding import Cluster
from tests.differential.play import Player
from tests.differential.scenario import Object, Scenario
from tests.differential.state import State

TURN_SECONDS = 6.0
"""The virtual time that Podium gets for each turn."""
WAIT_FACTOR = 1.3
"""A wait on the real control plane lasts longer than requested, because it ends with an idle turn."""
HEARTBEAT_SECONDS = 30.0


class PodiumPlane:
    def __init__(self, cluster: Cluster, namespace: str) -> None:
        self.cluster = cluster
        self.client = cluster.client
        self.namespace = namespace
        self.heartbeat_at = cluster.system.clock.time()
        self.objects: dict[Kind, list[Object]] = {}
        """The lists that were read since the last turn."""

    async def list_objects(self, kind: Kind) -> list[Object]:
        namespace = self.namespace if kind.namespaced and kind != EVENTS else None
        if kind not in self.objects:
            self.objects[kind] = (await self.client.list(kind, namespace)).objects()
        return self.objects[kind]

    async def settle(self) -> None:
        now = self.cluster.system.clock.time()
        if now >= self.heartbeat_at + HEARTBEAT_SECONDS - TURN_SECONDS:
            self.heartbeat_at = now
            await self.renew_leases(now)
        await self.cluster.advance(TURN_SECONDS)
        self.objects.clear()

    async def wait(self, seconds: float) -> None:
        deadline = self.cluster.system.clock.time() + seconds * WAIT_FACTOR
        while self.cluster.system.clock.time() < deadline:
            await self.settle()

    async def renew_leases(self, now: float) -> None:
        for node in await self.list_objects(NODES):
            metadata = {"name": node["metadata"]["name"], "namespace": "kube-node-lease"}
            spec = {"renewTime": rfc3339(now).replace("Z", ".000000Z")}
            lease = {"apiVersion": LEASES.api_version, "kind": LEASES.kind, "metadata": metadata, "spec": spec}
            await self.client.apply(LEASES, lease)


async def play_on_podium(scenario: Scenario, began: float, version: str = "", cluster_type=Cluster) -> list[State]:
    begin = datetime.fromtimestamp(began, UTC)
    async with cluster_type(nodes=0, clock="virtual", begin=begin, version=version) as cluster:
        await cluster.system.stop_actor(cluster.system.ref("fleet"))  # This actor would start a kubelet for each node.
        return [state async for state in Player(scenario, PodiumPlane(cluster, scenario.namespace), began).play()]
