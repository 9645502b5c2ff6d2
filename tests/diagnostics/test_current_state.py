"""``podium why`` speaks about the current state, changes nothing, and admits what it does not know."""

import pytest

from orchestrator import Behaviour, Cluster, Rule
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import CONFIGMAPS, DEPLOYMENTS
from orchestrator.diagnostics.other import explain_conditions
from orchestrator.diagnostics.search import Subject
from orchestrator.ui.reasons import build_why_response
from tests.diagnostics.restricted_user import JANE, READS_PODS
from tests.diagnostics.situations import QUOTA, pod, workload

pytestmark = pytest.mark.cluster(nodes=1)


async def test_a_refusal_is_not_reported_after_its_quota_is_gone(cluster: Cluster) -> None:
    await cluster.apply(QUOTA + "---" + workload(more="replicas: 2"))
    await cluster.advance(seconds=30)
    assert "spec.hard of resourcequota/small" in await cluster.why("deployment/web")
    await cluster.delete("resourcequota/small")
    diagnosis = await cluster.why("deployment/web")
    assert "has 1 of 2 pods ready, and the cause is not known; its conditions are" in diagnosis
    assert len(await cluster.list("pods")) == 1, "the dry run has created no pod"


async def test_other_requests_get_the_unchanged_refusal(cluster: Cluster) -> None:
    with pytest.raises(StatusError) as refusal:
        await cluster.apply(pod(spec="priorityClassName: absent"))
    assert "causes" not in refusal.value.status["details"]


async def test_a_user_who_may_not_create_pods_gets_the_dated_report_of_the_controller(cluster: Cluster) -> None:
    await cluster.apply(READS_PODS.replace('[""]', '["", apps]').replace("[pods,", "[deployments, replicasets, pods,"))
    await cluster.apply(workload(template="priorityClassName: absent"))
    await cluster.advance(seconds=5)
    with cluster._runtime.let_time_pass():
        response = await build_why_response(cluster._runtime.api, JANE, Subject(DEPLOYMENTS, "default", "web"))
    assert "you may not check whether they are still refused" in response["sentence"]
    assert "no PriorityClass with name absent" in response["sentence"]


async def test_a_workload_that_is_ready_between_crashes_is_reported_until_it_recovers(cluster: Cluster) -> None:
    cluster.behave(Rule(Behaviour(run_seconds=20, exit_code=3), image="app:*"))
    await cluster.apply(workload("StatefulSet"))
    await cluster.wait("pod/web-0", "Ready")
    await cluster.advance(seconds=45)
    cluster.behave(Rule(Behaviour(), image="app:*"))
    await cluster.advance(seconds=20)
    assert "is ready now, but container main of pod/web-0 ended" in await cluster.why("statefulset/web")
    await cluster.advance(seconds=120)
    assert await cluster.why("statefulset/web") == await cluster.why("pod/web-0") == ""


async def test_a_recreated_claim_is_told_how_to_free_its_retained_volume(cluster: Cluster) -> None:
    volume = """
        apiVersion: v1
        kind: PersistentVolume
        metadata: {name: disk}
        spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /data}}
    """
    claim = """
        apiVersion: v1
        kind: PersistentVolumeClaim
        metadata: {name: data}
        spec:
          {storageClassName: "", volumeName: disk, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
    """
    await cluster.apply(volume)
    await cluster.apply(claim)
    await cluster.wait("pvc/data", "phase=Bound")
    await cluster.delete("pvc/data")
    await cluster.wait("pv/disk", "phase=Released")
    await cluster.apply(claim)
    diagnosis = await cluster.why("pvc/data")
    assert "persistentvolumeclaim/data in default was deleted" in diagnosis
    assert '{"spec":{"claimRef":null}}' in diagnosis


def test_an_unfamiliar_failure_shows_the_conditions() -> None:
    conditions = [{"type": "Ready", "status": "True"}, {"type": "Degraded", "status": "True", "message": "one copy"}]
    cause = explain_conditions(CONFIGMAPS, {"metadata": {"name": "db"}, "status": {"conditions": conditions}})
    assert cause.sentence.endswith("the cause is not known; its conditions are Ready=True; Degraded=True (one copy)")


async def test_the_first_budget_is_diagnosed_after_its_controller_has_seen_it(cluster):
    await cluster.apply(workload(more="replicas: 2"))
    await cluster.settle()
    budget = {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "web"}}
    await cluster.apply({**budget, "spec": {"minAvailable": 1, "selector": {}}})
    assert await cluster.why("pdb/web") == ""


async def test_a_starting_pod_is_not_blamed_on_the_certificate_that_a_simulated_cluster_lacks(cluster):
    await cluster.faults.partition("node-1")
    await cluster.apply(workload())
    await cluster.advance(1)
    diagnosis = await cluster.why("deployment/web")
    assert diagnosis
    assert "kube-root-ca.crt" not in diagnosis
