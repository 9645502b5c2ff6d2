"""A waiting pod gets its next attempt within seconds of a change that helps it, or of a failed write."""

import pytest

from podium import Behaviour, Cluster, Rule

SCHEDULER, HOST = "system:kube-scheduler", "kubernetes.io/hostname"
HIGH = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}, "value": 100}
SLOW = {"image": "slow", "terminationGracePeriodSeconds": 3600}
WEB = {"labelSelector": {"matchLabels": {"app": "web"}}, "topologyKey": HOST}
SPREAD = {"topologySpreadConstraints": [{**WEB, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}]}


def start_cluster(nodes=1):
    return Cluster(nodes, cpu="4", clock="virtual", behaviours=[Rule(Behaviour(stop_seconds=3000), image="slow*")])


def build_pod(name, cpu="100m", app="web", image="app", **spec):
    containers = [{"name": "app", "image": image, "resources": {"requests": {"cpu": cpu}}}]
    metadata = {"name": name, "labels": {"app": app}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": containers, **spec}}


def require(side, topology=HOST):
    return {"affinity": {side: {"requiredDuringSchedulingIgnoredDuringExecution": [{**WEB, "topologyKey": topology}]}}}


async def create(cluster, *objects):
    for obj in objects:
        await cluster.apply([obj])
        await cluster.advance(3)


async def read_node(cluster, pod):
    await cluster.advance(12)
    return (await cluster.get(f"pod/{pod}")).spec.get("nodeName")


async def set_labels(cluster, title, **labels):
    await cluster.patch(title, {"metadata": {"labels": labels}})


@pytest.mark.parametrize(
    ("rule", "old_node"),
    [(require("podAntiAffinity"), "node-1"), (SPREAD, "node-1"), (require("podAffinity"), "node-2")],
)
async def test_a_pod_is_placed_when_its_obstacle_is_relabelled(rule, old_node):
    async with start_cluster(2) as cluster:
        await cluster.patch("node/node-2", {"spec": {"unschedulable": True}})
        await create(cluster, build_pod("old", nodeName=old_node), build_pod("new", **rule))
        assert not await read_node(cluster, "new")
        await set_labels(cluster, "pod/old", app="other")
        assert await read_node(cluster, "new") == "node-1"


async def test_a_pod_is_placed_when_an_empty_node_no_longer_counts_for_the_skew():
    async with start_cluster(2) as cluster:
        await cluster.patch("node/node-2", {"spec": {"unschedulable": True}})
        for node in ("node/node-1", "node/node-2"):
            await set_labels(cluster, node, pool="a")
        await create(cluster, *(build_pod(name, nodeSelector={"pool": "a"}, **SPREAD) for name in ("old", "new")))
        assert not await read_node(cluster, "new")
        await set_labels(cluster, "node/node-2", pool="b")
        assert await read_node(cluster, "new") == "node-1"


@pytest.mark.parametrize("is_deleted", [False, True])
async def test_a_pod_is_placed_when_the_node_of_its_obstacle_leaves_the_rack(is_deleted):
    async with start_cluster(2) as cluster:
        for node in ("node/node-1", "node/node-2"):
            await set_labels(cluster, node, rack="a")
        old = build_pod("old", nodeName="node-2", **require("podAntiAffinity", "rack"))
        await create(cluster, old, build_pod("new", **require("podAntiAffinity")))
        assert not await read_node(cluster, "new")
        await (cluster.delete("node/node-2") if is_deleted else set_labels(cluster, "node/node-2", rack="b"))
        assert await read_node(cluster, "new") == "node-1"


@pytest.mark.parametrize("ending", ["deleted", "terminating", "placed elsewhere"])
async def test_the_room_of_a_nominated_pod_goes_to_a_waiting_pod(ending):
    urgent = build_pod("urgent", "3500m", priorityClassName="high")
    urgent["metadata"]["finalizers"] = ["example.com/keep"] if ending == "terminating" else []
    async with start_cluster(2) as cluster:
        await create(cluster, HIGH, build_pod("peer", "3", priorityClassName="high", nodeName="node-2"))
        small = build_pod("small", "1", nodeSelector={HOST: "node-1"})
        await create(cluster, build_pod("victim", "2", **SLOW), urgent, small)
        assert not await read_node(cluster, "small")
        await cluster.delete("pod/peer" if ending == "placed elsewhere" else "pod/urgent")
        assert await read_node(cluster, "small") == "node-1"


async def test_preemption_is_tried_again_when_a_later_filter_allows_it():
    async with start_cluster() as cluster:
        urgent = build_pod("urgent", "3", priorityClassName="high", **require("podAntiAffinity"))
        await create(cluster, HIGH, build_pod("peer", priorityClassName="high"), build_pod("victim", "2"), urgent)
        assert not await read_node(cluster, "urgent")
        await set_labels(cluster, "pod/peer", app="other")
        assert await read_node(cluster, "urgent") == "node-1"


@pytest.mark.parametrize("is_applied", [False, True])
@pytest.mark.parametrize(("verb", "pod"), [("patch", "urgent"), ("patch", "second"), ("delete", "second")])
async def test_a_preemption_is_completed_after_a_failed_write(verb, pod, is_applied):
    async with start_cluster() as cluster:
        await create(cluster, HIGH, build_pod("first", "2", **SLOW), build_pod("second", "1", **SLOW))
        matching = {"who": SCHEDULER, "verb": verb, "path": f"*{pod}*", "times": 1}
        faults = cluster.faults
        await (faults.time_out(1, applied=True, **matching) if is_applied else faults.refuse(500, **matching))
        await create(cluster, build_pod("urgent", "3500m", priorityClassName="high"))
        await cluster.advance(12)
        status = (await cluster.get("pod/urgent")).status
        assert (status.nominatedNodeName, status.conditions[0].reason) == ("node-1", "Unschedulable")
        for name in ("pod/first", "pod/second"):
            victim = await cluster.get(name)
            assert victim.metadata.deletionTimestamp
            assert "PreemptionByScheduler" in [condition.get("reason") for condition in victim.status.conditions]


async def test_the_condition_of_an_unschedulable_pod_is_written_after_failures():
    async with start_cluster() as cluster:
        await cluster.faults.refuse(500, SCHEDULER, verb="patch", path="pods*", times=2)
        await create(cluster, build_pod("large", "9"))
        await cluster.advance(5)
        assert (await cluster.get("pod/large")).status.conditions[0].reason == "Unschedulable"


DEVICES = """
{apiVersion: resource.k8s.io/v1, kind: DeviceClass, metadata: {name: card}, spec: {}}
---
{apiVersion: resource.k8s.io/v1, kind: ResourceSlice, metadata: {name: cards},
 spec: {driver: cards.example.com, allNodes: true, pool: {name: all, resourceSliceCount: 1}, devices: [{name: a}]}}
---
{apiVersion: resource.k8s.io/v1, kind: ResourceClaim, metadata: {name: card},
 spec: {devices: {requests: [{name: a, exactly: {deviceClassName: card}}]}}}
"""


async def test_a_pod_is_not_bound_to_a_node_that_was_deleted_during_the_allocation_of_its_device():
    async with start_cluster(2) as cluster:
        await cluster.apply(DEVICES)
        await cluster.faults.refuse(500, SCHEDULER, verb="update", path="resourceclaims*")
        await create(cluster, build_pod("user", resourceClaims=[{"name": "a", "resourceClaimName": "card"}]))
        await cluster.delete("node", (await cluster.get("pod/user")).status.nominatedNodeName)
        await cluster.faults.heal()
        assert [await read_node(cluster, "user")] == [node.metadata.name for node in await cluster.list("nodes")]


STORAGE = """
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: late}, provisioner: kubernetes.io/no-provisioner,
 volumeBindingMode: WaitForFirstConsumer}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data},
 spec: {storageClassName: late, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
"""
VOLUME = """
{apiVersion: v1, kind: PersistentVolume, metadata: {name: %s},
 spec: {storageClassName: late, accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /data}}}
"""


@pytest.mark.parametrize("lost", ["node", "volume"])
async def test_a_pod_that_waits_for_its_volume_is_scheduled_again_after_a_loss(lost):
    async with start_cluster(2) as cluster:
        await cluster.apply(STORAGE + "---" + VOLUME % "first")
        await cluster.advance(1)
        await cluster.faults.refuse(500, "system:serviceaccount:*", verb="patch,update", path="persistentvolume*")
        await cluster.faults.refuse(500, SCHEDULER, verb="patch", path="pods*", times=1)
        await create(cluster, build_pod("db", volumes=[{"name": "a", "persistentVolumeClaim": {"claimName": "data"}}]))
        expected_node = (await cluster.get("pod/db")).status.nominatedNodeName
        if lost == "node":
            await cluster.delete(f"node/{expected_node}")
        else:
            await cluster.patch("pv/first", {"metadata": {"finalizers": None}})
            await cluster.delete("pv/first")
            await cluster.apply(VOLUME % "second")
        await cluster.faults.heal()
        assert await read_node(cluster, "db") in [node.metadata.name for node in await cluster.list("nodes")]


async def test_a_pod_stops_waiting_for_a_provisioner_when_its_bound_claim_is_deleted():
    bound = {"storageClassName": "late", "volumeName": "first", "accessModes": ["ReadWriteOnce"]}
    bound["resources"] = {"requests": {"storage": "1Gi"}}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "logs"}, "spec": bound}
    volumes = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in ("data", "logs")]
    async with start_cluster() as cluster:
        await cluster.apply(STORAGE.replace("kubernetes.io/no-provisioner", "example.com/absent"))
        await cluster.apply(VOLUME % "first")
        await create(cluster, claim, build_pod("db", volumes=volumes))
        assert (await cluster.get("pod/db")).status.nominatedNodeName == "node-1"
        await cluster.delete("pvc/logs")
        await cluster.advance(5)
        assert "nominatedNodeName" not in (await cluster.get("pod/db")).status
