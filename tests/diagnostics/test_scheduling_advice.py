"""The advice for a pod that can run on only some nodes concerns those nodes."""

from orchestrator import Cluster
from orchestrator.client.kinds import NODES
from tests.diagnostics.situations import pod, workload

LOCAL_VOLUME = """
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  local: {path: /disk}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node-2]}]}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {storageClassName: "", accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
"""


async def test_a_cordon_on_the_node_of_a_volume_is_not_blamed_on_the_claim() -> None:
    async with Cluster(nodes=3, clock="virtual") as cluster:
        await cluster.client.patch(NODES, "node-2", "", {"spec": {"unschedulable": True}})
        await cluster.apply(LOCAL_VOLUME)
        await cluster.apply(pod(spec="volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]"))
        await cluster.advance(seconds=20)
        answer = await cluster.why("pod/web")
        assert "node/node-2 accepts no pods" in answer
        assert "spec.nodeAffinity of persistentvolume/disk" in answer
        assert "Next: kubectl uncordon node-2" in answer


async def test_a_surge_pod_that_waits_for_its_host_port_needs_another_strategy() -> None:
    strategy = "updateStrategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}"
    ports = "ports: [{containerPort: 80, hostPort: 9000}]"
    async with Cluster(nodes=2, clock="virtual") as cluster:
        for image in ("app:1", "app:2"):
            await cluster.apply(workload("DaemonSet", strategy, image=image, container=ports))
            await cluster.advance(seconds=20)
        answer = await cluster.why("daemonset/web")
        assert "set maxSurge to 0" in answer
        assert "add a node" not in answer


async def test_the_advice_names_a_node_that_meets_the_other_constraints() -> None:
    taint = {"taints": [{"key": "gpu", "effect": "NoSchedule"}]}
    async with Cluster(nodes=2, clock="virtual") as cluster:
        await cluster.client.patch(NODES, "node-1", "", {"spec": taint})
        await cluster.apply(pod(spec="nodeSelector: {disk: ssd}"))
        await cluster.advance(seconds=20)
        assert "kubectl label node node-2 disk=ssd" in await cluster.why("pod/web")
        for name in ("node-1", "node-2"):
            await cluster.client.patch(NODES, name, "", {"spec": {"unschedulable": True}})
        await cluster.apply(pod("plain"))
        await cluster.advance(seconds=20)
        assert "kubectl uncordon node-2" in await cluster.why("pod/plain")
        assert "That alone is not enough" in await cluster.why("pod/web")
