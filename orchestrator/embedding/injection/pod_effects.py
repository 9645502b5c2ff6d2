"""What a ``FailPod`` does to a pod, to its node or to its streams."""

import math
from collections import Counter
from typing import Protocol
from uuid import UUID

from actors import Ref, System
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.apiserver.frontend_messages import ServerRequest
from orchestrator.client.client import Client
from orchestrator.client.kinds import EVENTS, PODS
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.client.protocol import PatchType
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.identities import ADMIN_IDENTITY, build_node_identity
from orchestrator.cluster.membership import get_kubelet_ref
from orchestrator.cluster.nodes.shutdown import shut_down_nodes
from orchestrator.cluster.nodes.stopping import PodStopOptions
from orchestrator.embedding.faults import (
    NODE_EFFECTS,
    STREAM_EFFECTS,
    FailPod,
    Fault,
    Outage,
    Partition,
    PowerOff,
    PowerOn,
)
from orchestrator.embedding.injection.links import SimulatedLinks
from orchestrator.embedding.injection.node_taint import set_out_of_service
from orchestrator.kubelet.messages import DisruptPod, ShutDown
from orchestrator.scheduler.pod_info import POD_PREEMPTED
from orchestrator.scheduler.writes import build_condition

KUBELET_SECONDS = 60.0


class InjectingCluster(Protocol):
    system: System
    config: ClusterConfig
    links: SimulatedLinks
    counts: Counter[str]
    off: set[str]

    @property
    def api(self) -> Ref[ServerRequest]: ...

    async def inject(self, fault: Fault) -> bool: ...

    def record_fault(self, description: str) -> None: ...

    async def let_clients_poll(self) -> None: ...


class PodEffects:
    """Its requests pass no link, so other faults do not hit them."""

    def __init__(self, cluster: InjectingCluster) -> None:
        self._cluster = cluster
        self.client = Client(MailboxTransport(cluster.api, ADMIN_IDENTITY))
        self._nodes_shutting_down: set[str] = set()

    async def apply_effect(self, fault: FailPod, pod: Object) -> bool:
        """Returns False if the effect is not possible now. Raises the errors of requests."""
        metadata = pod["metadata"]
        if was_hit := await self._dispatch_effect(fault, pod):
            self._cluster.counts[fault.effect] += 1
            self._cluster.record_fault(f"{fault.effect} has hit pod {metadata['namespace']}/{metadata['name']}")
        return was_hit

    async def _dispatch_effect(self, fault: FailPod, pod: Object) -> bool:
        cluster, effect, node = self._cluster, fault.effect, pod["spec"].get("nodeName", "")
        name, namespace, uid = (pod["metadata"][key] for key in ("name", "namespace", "uid"))
        if effect in STREAM_EFFECTS:
            return self._fail_streams(effect, namespace, name)
        if effect == "outage":
            return await cluster.inject(Outage(fault.seconds))
        if not node and effect != "delete":
            return False
        if effect == "shut-down-node":
            return await self._begin_shutdown(node)
        if effect in NODE_EFFECTS:
            return await self._fail_node(effect, node)
        if effect in ("evict", "oom-kill"):
            container = (fault.container or pod["spec"]["containers"][0]["name"]) if effect == "oom-kill" else ""
            kubelet = get_kubelet_ref(cluster.system, cluster.config, node)
            return await kubelet.ask(DisruptPod(uid, container), KUBELET_SECONDS)
        if effect == "drain":
            eviction = {"metadata": {"name": name}, "deleteOptions": {"preconditions": {"uid": uid}}}
            await self.client.create_sub(PODS, name, namespace, "eviction", eviction)
            return True
        if effect == "preempt":
            await self._mark_as_preempted(pod)
        await self.client.delete(PODS, name, namespace, uid=uid)
        return True

    def _fail_streams(self, effect: str, namespace: str, name: str) -> bool:
        was_hit = False
        for stream in self._cluster.links.list_flowing_streams():
            target = stream.target
            if (target.resource, target.namespace, target.name) != ("pods", namespace, name):
                continue
            if effect == "cut-streams":
                stream.end()
            elif effect == "stall-streams":
                stream.silence()
            elif target.subresource == "log" and stream.hang_up is not None:
                stream.hang_up()
                stream.hang_up = None
            else:
                continue
            was_hit = True
        return was_hit

    async def _fail_node(self, effect: str, node: str) -> bool:
        await self._cluster.inject(Partition((node,)) if effect == "partition" else PowerOff(node))
        if effect == "kill-node":
            await set_out_of_service(self.client, node, is_tainted=True)
        return True

    async def _begin_shutdown(self, node: str) -> bool:
        if node in self._nodes_shutting_down or node in self._cluster.off:
            return False
        await get_kubelet_ref(self._cluster.system, self._cluster.config, node).ask(ShutDown(), KUBELET_SECONDS)
        self._nodes_shutting_down.add(node)
        return True

    async def complete_effect(self, pod: Object) -> None:
        """If the effect has begun a shutdown, wait until the kubelet has ended its pods, and then cut the power."""
        cluster, node = self._cluster, pod["spec"].get("nodeName", "")
        if node in self._nodes_shutting_down:
            kubelet = get_kubelet_ref(cluster.system, cluster.config, node)
            await shut_down_nodes([kubelet], PodStopOptions(math.inf), cluster.system.clock)
            await cluster.inject(PowerOff(node))
            self._nodes_shutting_down.discard(node)

    async def restore_node(self, fault: FailPod, pod: Object) -> None:
        node = pod["spec"].get("nodeName", "")
        if fault.effect in NODE_EFFECTS:
            await self._cluster.let_clients_poll()
        if fault.effect == "partition":
            self._cluster.links.restore(build_node_identity(node).user)
            self._cluster.record_fault(f"reconnect {node}")
        elif fault.effect in NODE_EFFECTS and node in self._cluster.off:
            await self._cluster.inject(PowerOn(node))
            await set_out_of_service(self.client, node, is_tainted=False)

    async def _mark_as_preempted(self, pod: Object) -> None:
        """Write the condition and the Event that the scheduler gives its victim."""
        system, scheduler = self._cluster.system, pod["spec"]["schedulerName"]
        reference = {key: pod["metadata"][key] for key in ("name", "namespace", "uid")}
        name, namespace, uid = reference.values()
        now, text = rfc3339(system.clock.time()), f"{scheduler}: preempting to accommodate a higher priority pod"
        generation = pod["metadata"].get("generation", 0)
        condition = build_condition("DisruptionTarget", "True", POD_PREEMPTED, text, now, generation)
        patch = {"metadata": {"uid": uid}, "status": {"conditions": [condition]}}
        await self.client.patch(PODS, name, namespace, patch, patch_type=PatchType.STRATEGIC, subresource="status")
        preemptor = UUID(int=system.random_for(f"preemptor of {uid}").getrandbits(128), version=4)
        event = {
            "metadata": {"generateName": f"{name}."},
            "involvedObject": {"apiVersion": "v1", "kind": "Pod", **reference},
            "type": "Normal",
            "reason": "Preempted",
            "message": f"Preempted by pod {preemptor} on node {pod['spec']['nodeName']}",
            "source": {"component": scheduler},
            "firstTimestamp": now,
            "lastTimestamp": now,
            "count": 1,
        }
        await self.client.create(EVENTS, event, namespace)
