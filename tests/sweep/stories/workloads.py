"""Stories of the workloads' controllers."""

from tests.sweep.stories.story import (
    build_object,
    build_pod,
    build_template,
    build_workload,
    has_status,
    story,
)


@story()
async def deployment(cluster):
    for image in ("app:1", "app:2"):
        await cluster.apply(build_workload("Deployment", "web", image, revisionHistoryLimit=0))
        await cluster.reach("deployment/web", has_status(replicas=1, updatedReplicas=1, availableReplicas=1))
    await cluster.delete("deployment/web", propagation="Foreground")
    await cluster.reach("deployment/web", "deleted")


@story()
async def stateful_set(cluster):
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    spec = {
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}],
        "persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete"},
        "revisionHistoryLimit": 0,
    }
    for image in ("app:1", "app:2"):
        await cluster.apply(build_workload("StatefulSet", "db", image, **spec))
        await cluster.reach("statefulset/db", has_status(updatedReplicas=1, availableReplicas=1))
    await cluster.patch("statefulset/db", {"spec": {"replicas": 0}})
    await cluster.reach("pvc/data-db-0", "deleted")


@story()
async def daemon_set(cluster):
    for image in ("app:1", "app:2"):
        await cluster.apply(build_workload("DaemonSet", "agent", image, revisionHistoryLimit=0))
        await cluster.reach("daemonset/agent", has_status(updatedNumberScheduled=1, numberAvailable=1))


@story()
async def adoption(cluster):
    kinds = ("Deployment", "ReplicaSet", "StatefulSet", "DaemonSet")
    owners = [build_workload(kind, kind.lower()) for kind in kinds]
    await cluster.set_up(owners)
    for kind in kinds:
        await cluster.delete(kind, kind.lower(), propagation="Orphan")
    await cluster.reach("deployment/deployment", "deleted")
    await cluster.apply(owners)
    await cluster.reach("deployment/deployment", "Available")


@story()
async def replication_controller(cluster):
    await cluster.apply(build_object("v1/ReplicationController", "web", spec={"template": build_template("web")}))
    await cluster.reach("rc/web", has_status(readyReplicas=1))
    [pod] = await cluster.list("pods")
    await cluster.patch(f"pod/{pod.metadata.name}", {"metadata": {"labels": {"app": "released"}}})
    await cluster.reach(f"pod/{pod.metadata.name}", lambda pod: not pod.metadata.get("ownerReferences"))


# Only the reconcile that has scaled the target records that step in the status.
@story(
    allowances={
        "*:horizontal-pod-autoscaler:update *:1:*": ["*.lastScaleTime", "*.desiredReplicas=*", "*.ScaledToZero.*"]
    }
)
async def autoscaler(cluster):
    await cluster.set_up(build_workload("ReplicaSet", "web", replicas=2))
    spec = {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web"}, "maxReplicas": 1}
    await cluster.apply(build_object("autoscaling/v2/HorizontalPodAutoscaler", "web", spec=spec))
    await cluster.reach("replicaset/web", has_status(replicas=1))


@story()
async def budget_and_quota(cluster):
    await cluster.set_up(build_pod("web"))
    budget = {"selector": {"matchLabels": {"app": "web"}}, "minAvailable": 0}
    await cluster.apply(build_object("policy/v1/PodDisruptionBudget", "web", spec=budget))
    await cluster.apply(build_object("v1/ResourceQuota", "web", spec={"hard": {"pods": "1"}}))
    await cluster.reach("pdb/web", has_status(disruptionsAllowed=1))
    condition = {"type": "DisruptionTarget", "status": "True", "lastTransitionTime": "2000-01-01T00:00:00Z"}
    await cluster.patch("pod/web", {"status": {"conditions": [condition]}}, subresource="status")
    await cluster.reach("pod/web", "DisruptionTarget=False")
    await cluster.delete("pod/web")
    await cluster.reach("resourcequota/web", has_status(used={"pods": "0"}))
