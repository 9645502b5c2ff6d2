"""A warning counts only while its cause lasts."""

import pytest

from orchestrator import Behaviour, Rule
from orchestrator.api.load_balancers import DEFERRED_REASON
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.kinds import EVENTS, PODS
from orchestrator.client.reporters import ENFORCER_START, PROXY_START
from orchestrator.diagnostics.containers import explain_not_running
from orchestrator.diagnostics.service import explain_missing_address
from tests.diagnostics.parts import object_, storage_class
from tests.diagnostics.situations import pod, service

pytestmark = pytest.mark.cluster(nodes=2)
POLICY = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "deny"}, "spec": {}}


async def record_event(cluster, title, reason, message, host=""):
    obj = await cluster.get(title)
    uid = obj.metadata.name if obj.kind == "Node" else obj.metadata.uid
    event = {
        "metadata": {"generateName": "event-"},
        "involvedObject": {"kind": obj.kind, "namespace": obj.metadata.get("namespace", ""), "uid": uid},
        "type": "Normal" if reason in ("Starting", "Enforced") else "Warning",
        "source": {"host": host},
        "lastTimestamp": rfc3339(cluster.system.clock.time()),
    }
    await cluster.client.create(EVENTS, event | {"reason": reason, "message": message}, "default")
    await cluster.advance(2)


@pytest.mark.parametrize("end", ["recovery", "restart", "silence"])
async def test_only_its_own_machine_ends_the_failure_of_a_policy(cluster, end):
    await cluster.apply(POLICY)
    await cluster.advance(2)
    await record_event(cluster, "networkpolicy/deny", "NotEnforced", "no nft", "node-2")
    for host in "", "node-1":
        await record_event(cluster, "networkpolicy/deny", "Enforced", "enforced", host)
    await record_event(cluster, "node/node-1", "Starting", ENFORCER_START, "node-1")
    await record_event(cluster, "node/node-2", "Starting", PROXY_START, "node-2")
    assert "has no effect on the machine of node/node-2: no nft" in await cluster.why("networkpolicy/deny")
    if end == "recovery":
        await record_event(cluster, "networkpolicy/deny", "Enforced", "enforced", "node-2")
    elif end == "restart":
        await record_event(cluster, "node/node-2", "Starting", ENFORCER_START, "node-2")
    else:
        await cluster.advance(700)
    assert "no effect" not in await cluster.why("networkpolicy/deny")


async def test_a_closed_port_is_no_problem_after_a_start_that_has_not_reported_it(cluster):
    for manifest in pod(), service():
        await cluster.apply(manifest)
    await cluster.advance(60)
    failure = "ListenFailed", "cannot listen on TCP 127.1.0.1:80: Address already in use", "node-1"
    await record_event(cluster, "service/web", *failure)
    await record_event(cluster, "node/node-1", "Starting", PROXY_START, "node-1")
    assert await cluster.why("service/web") == ""
    await record_event(cluster, "service/web", *failure)
    assert "does not answer at 127.1.0.1:80" in await cluster.why("service/web")


@pytest.mark.parametrize("reason", ["FailedKillPod", "FailedPreStopHook"])
async def test_a_failure_of_an_earlier_restart_does_not_explain_a_deletion(cluster, reason):
    cluster.behave(Rule(Behaviour(stop_seconds=999), image="app:1"))
    await cluster.apply(pod())
    await cluster.advance(60)
    await record_event(cluster, "pod/web", reason, "permission denied")
    await cluster.client.delete(PODS, "web", "default")
    assert "its containers have 30 s to end" in await cluster.why("pod/web")


def answer_with_events(search, *events):
    """Run a diagnosis whose reads all return these Events, each given as reason and minute."""
    response = [
        {"reason": reason, "message": "text", "lastTimestamp": f"2027-01-01T00:0{minute}:00Z"}
        for reason, minute in events
    ]
    with pytest.raises(StopIteration) as end:  # noqa: PT012
        next(search)
        while True:
            search.send(response)
    return end.value.value


@pytest.mark.parametrize(("minute", "is_cause"), [(1, False), (3, True)])
def test_a_failed_mount_before_the_last_run_does_not_explain_a_pod_that_starts_again(minute, is_cause):
    last_run = {"terminated": {"startedAt": "2027-01-01T00:02:00Z"}}
    status = {"name": "app", "state": {"waiting": {"reason": "ContainerCreating"}}, "lastState": last_run}
    waiting = {
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"containers": [{"name": "app"}]},
        "status": {"containerStatuses": [status]},
    }
    assert (answer_with_events(explain_not_running(waiting), ("FailedMount", minute)) is not None) is is_cause


def test_a_sandbox_that_cannot_be_replaced_explains_a_pod_whose_containers_were_killed():
    ended = {"terminated": {"exitCode": 137, "finishedAt": "2027-01-01T00:02:00Z"}}
    conditions = [{"type": "PodReadyToStartContainers", "status": "False"}]
    killed = {
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"containers": [{"name": "app"}]},
        "status": {"conditions": conditions, "containerStatuses": [{"name": "app", "state": ended}]},
    }
    cause = answer_with_events(explain_not_running(killed), ("FailedCreatePodSandBox", 3))
    assert "its node tries again after" in cause.sentence


def test_the_newest_event_explains_a_load_balancer_without_an_address():
    search = explain_missing_address("web", {"metadata": {}, "spec": {"type": "LoadBalancer"}})
    assert "are in use" in answer_with_events(search, (DEFERRED_REASON, 1), ("NoAddress", 2)).sentence


async def test_a_provisioner_that_has_reported_a_failure_is_not_suspected_of_missing(cluster):
    spec = "spec: {storageClassName: ebs, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}"
    for manifest in storage_class("ebs"), object_("PersistentVolumeClaim", "data", spec):
        await cluster.apply(manifest)
    await cluster.advance(60)
    assert "Check that the provisioner" in await cluster.why("pvc/data")
    await record_event(cluster, "pvc/data", "ProvisioningFailed", "unknown parameter")
    answer = await cluster.why("pvc/data")
    assert "unknown parameter" in answer
    assert "Remove the cause that the provisioner reports." in answer
