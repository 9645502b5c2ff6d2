"""A plan that does not proceed names the deciding field, and the object that it waits for."""

import pytest

from actors.testing.loop import EPOCH
from orchestrator.controllers.jobs.accounting import tally_ended_pods
from orchestrator.controllers.jobs.backoff import JobBackoff
from orchestrator.controllers.jobs.members import JobMembers
from orchestrator.controllers.jobs.plan import JobSnapshot, plan_job
from orchestrator.controllers.jobs.pod import read_job_info
from orchestrator.controllers.volumes.matching import explain_unusable_volume
from orchestrator.controllers.workloads.autoscaler_behavior import explain_limit
from orchestrator.controllers.workloads.daemonset_plan import explain_waiting, take_snapshot
from orchestrator.controllers.workloads.daemonset_pod import read_daemonset_info
from orchestrator.controllers.workloads.deployment_plan import plan_deployment
from orchestrator.controllers.workloads.disruption import explain_no_disruption
from orchestrator.controllers.workloads.statefulset_members import StatefulSetMembers
from orchestrator.controllers.workloads.statefulset_plan import StatefulSetSnapshot, plan_statefulset
from orchestrator.controllers.workloads.statefulset_pod import read_statefulset_info
from tests.controllers.reconciles.objects import build_view

READY = {"conditions": {"Ready": True}}
UPDATED = READY | {"labels.controller-revision-hash": "new"}
ON_DELETE = {"spec.updateStrategy.type": "OnDelete"}
REQUIRED_TERMS = "affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms"


def check_reason(reason, expected):
    if expected is None:
        assert reason is None
    else:
        assert expected in f"{reason.text} [{reason.field}] {reason.owner}{reason.awaited}."


def build_pods(*descriptions):
    return [build_view(f"pod web-{n}", {"spec.nodeName": f"n{n}"}, pod) for n, pod in enumerate(descriptions)]


@pytest.mark.parametrize(
    ("spec", "old", "new", "expected"),
    [
        ({}, 0, 1, None),
        ({}, 0, 0, None),
        ({}, 1, 1, "has not finished its rollout (maxUnavailable keeps 1 available"),
        ({"paused": True}, 1, 1, "[spec.paused]"),
        ({"strategy": {"type": "Recreate"}}, 0, 0, "[spec.strategy.type]"),
    ],
)
def test_a_deployment_explains_an_unfinished_rollout(spec, old, new, expected):
    size = {"annotations": {"deployment.kubernetes.io/desired-replicas": "1"}}
    replicasets = [
        build_view("rs old", size, {"spec.replicas": old, "spec.template.spec.hostname": "old"}),
        build_view("rs new", size, {"spec.replicas": new, "status.readyReplicas": new}),
    ]
    planned = plan_deployment(build_view("deployment web", {"spec": spec}), replicasets, old_pods_run=True, now=EPOCH)
    check_reason(planned.reason, expected)


@pytest.mark.parametrize(
    ("field", "value", "expected"),
    [
        ("nodeName", "n0", "[spec.taints] node/n0."),
        ("nodeName", "gone", "node/gone does not exist"),
        ("nodeSelector.disk", "ssd", "nodeSelector disk=ssd"),
        (REQUIRED_TERMS, [{"matchExpressions": [{"key": "a", "operator": "Exists"}]}], "[affinity.nodeAffinity]"),
    ],
)
def test_a_daemonset_explains_why_no_node_fits(field, value, expected):
    nodes = [build_view("node n0", {"spec.taints": [{"key": "k", "effect": "NoSchedule"}]}), build_view("node n1")]
    wanted = read_daemonset_info(build_view("daemonset web", {f"spec.template.spec.{field}": value}))
    check_reason(explain_waiting(take_snapshot(wanted, nodes, [], "new", EPOCH), nodes), expected)


@pytest.mark.parametrize(
    ("fields", "pods", "expected"),
    [({}, [UPDATED], None), (ON_DELETE, [READY], "is OnDelete"), ({}, [READY, {}], "maxUnavailable] pod/web-1.")],
)
def test_a_daemonset_explains_outdated_pods(fields, pods, expected):
    nodes = [build_view("node n0"), build_view("node n1")]
    wanted = read_daemonset_info(build_view("daemonset web", fields))
    check_reason(explain_waiting(take_snapshot(wanted, nodes, build_pods(*pods), "new", EPOCH), nodes), expected)


@pytest.mark.parametrize(
    ("fields", "pod", "expected"),
    [
        ({}, UPDATED, None),
        (ON_DELETE, READY, "is OnDelete"),
        ({"spec.updateStrategy.rollingUpdate.partition": 1}, READY, "keeps the pods below number 1"),
    ],
)
def test_a_statefulset_explains_outdated_pods(fields, pod, expected):
    wanted = read_statefulset_info(build_view("statefulset web", fields))
    pods = StatefulSetMembers("web", wanted.selector, 0).load(build_pods(pod), EPOCH)
    check_reason(plan_statefulset(StatefulSetSnapshot(wanted, pods, "old", "new", EPOCH)).reason, expected)


@pytest.mark.parametrize(
    ("fields", "pods", "expected"),
    [
        ({}, [{}, {"deleting": True}], None),
        ({"spec.parallelism": 0}, [], "[spec.parallelism]"),
        ({"spec.podReplacementPolicy": "Failed"}, [{"deleting": True}], "[spec.podReplacementPolicy] pod/web-0."),
        ({"spec.backoffLimit": 2, "status.failed": 3}, [], "more than 2 times [spec.backoffLimit]"),
        ({"conditions": {"FailureTarget": {"reason": "Custom"}}}, [], "failed because Custom []"),
    ],
)
def test_a_job_explains_why_it_creates_no_pod(fields, pods, expected):
    job = build_view("job web", fields)
    wanted = read_job_info(job)
    members = JobMembers(*wanted.member_settings).load(build_pods(*pods), EPOCH)
    snapshot = JobSnapshot(job, wanted, members, tally_ended_pods(job, wanted, members), EPOCH)
    check_reason(plan_job(snapshot, JobBackoff()).reason, expected)


@pytest.mark.parametrize(
    ("fields", "pods", "replicas", "expected"),
    [
        ({"spec.minAvailable": 0}, [READY], 1, None),
        ({"spec.minAvailable": 1}, [], 0, "protects nothing"),
        ({}, [READY], 1, "sets neither"),
        ({"spec.maxUnavailable": 1}, [READY], 0, "pod/web-0 has no workload"),
        ({"spec.maxUnavailable": 0}, [READY], 1, "no eviction at all"),
        ({"spec.maxUnavailable": 1}, [READY, {}], 2, "needs 1 [maxUnavailable] pod/web-1."),
        ({"spec.minAvailable": 0, "status.disruptedPods.web-0": "now"}, [READY], 1, "pod/web-0 was just evicted"),
    ],
)
def test_a_budget_explains_why_it_allows_no_eviction(fields, pods, replicas, expected):
    check_reason(explain_no_disruption(build_view("pdb web", fields), build_pods(*pods), replicas, EPOCH), expected)


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({"labels.disk": "ssd"}, None),
        ({"spec.claimRef": {"namespace": "default", "name": "c"}}, None),
        ({"spec.claimRef": {"namespace": "default", "name": "other"}}, "belongs to persistentvolumeclaim/other"),
        ({"deleting": True}, "is being deleted"),
        ({"spec.capacity.storage": "1Mi"}, "has 1Mi, not 1Gi"),
        ({}, "lacks the labels disk=ssd"),
    ],
)
def test_a_claim_explains_why_it_cannot_use_a_volume(fields, expected):
    claim = build_view("pvc c", {"spec.selector.matchLabels.disk": "ssd"})
    check_reason(explain_unusable_volume(build_view("pv v", fields), claim), expected)


@pytest.mark.parametrize(
    ("reason", "expected"),
    [
        ("DesiredWithinRange", None),
        ("TooManyReplicas", "[spec.maxReplicas]"),
        ("TooFewReplicas", "[spec.minReplicas]"),
        ("ScaleUpLimit", "scaling up is disabled"),
        ("ScaleDownLimit", "[spec.behavior.scaleDown.policies]"),
        ("ScaleDownStabilized", "scaling down waits 300 s"),
    ],
)
def test_an_autoscaler_explains_its_limit(reason, expected):
    check_reason(explain_limit({"behavior": {"scaleUp": {"selectPolicy": "Disabled"}}}, reason), expected)
