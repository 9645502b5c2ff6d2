"""Pods with ResourceClaims in a whole cluster: the controllers, the scheduler and simulated nodes."""

import subprocess
import sys
from collections.abc import AsyncIterator
from typing import Any

import pytest

from orchestrator import Cluster
from orchestrator.api.groups.devices.allocation import EXTENDED_CLAIM, FINALIZER, allocation_results, device_id
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.meta import owner_reference
from orchestrator.client.kinds import DEVICETAINTRULES, EVENTS, PODS, RESOURCECLAIMS
from tests.scheduler.devices.objects import (
    DRIVER,
    claim,
    device,
    device_class,
    exact_request,
    gpus,
    pod,
    resource_slice,
    subrequest,
    taint_rule,
    template,
)

pytestmark = pytest.mark.slow

SCHEDULER = "system:kube-scheduler"
ONE = ("one",)


@pytest.fixture
async def c() -> AsyncIterator[Cluster]:
    async with Cluster(nodes=3, clock="virtual", seed=1) as cluster:
        await apply_and_advance(cluster, device_class(), template())
        yield cluster


async def apply_and_advance(cluster: Cluster, *objects: Object) -> None:
    """Apply the objects, then wait for less than the time after which an unschedulable pod is tried again without an
    event."""
    await cluster.apply(list(objects))
    await cluster.advance(seconds=15)


async def list_claims(cluster: Cluster) -> list[Object]:
    return (await cluster.client.list(RESOURCECLAIMS)).objects()


async def get_running_pod_nodes(cluster: Cluster) -> dict[str, str]:
    pods = (await cluster.client.list(PODS, "default")).objects()
    return {item["metadata"]["name"]: item["spec"]["nodeName"] for item in pods if item["status"]["phase"] == "Running"}


async def get_scheduling_error(cluster: Cluster, name: str) -> str:
    (condition,) = (await cluster.client.get(PODS, name, "default"))["status"]["conditions"]
    return f"{condition['reason']}: {condition['message'].partition(' preemption:')[0]}"


async def list_event_messages(cluster: Cluster, reason: str) -> list[str]:
    return [event["message"] for event in (await cluster.client.list(EVENTS)).objects() if event["reason"] == reason]


async def delete_and_advance(cluster: Cluster, reference: str) -> None:
    await cluster.delete(reference)
    await cluster.advance(seconds=45)


async def list_allocated_devices(cluster: Cluster) -> list[tuple[str, str, str]]:
    return [
        device_id(result)
        for stored_claim in await list_claims(cluster)
        for result in allocation_results(stored_claim["status"].get("allocation"))
    ]


async def test_devices_are_allocated_in_a_version_whose_roles_lack_the_rules_of_later_gates() -> None:
    async with Cluster(nodes=3, clock="virtual", seed=1, version="1.34") as cluster:
        role = await cluster.get(f"clusterrole/{SCHEDULER}")
        assert not any("resourceclaims/binding" in rule["resources"] for rule in role["rules"])
        objects = (device_class(), template(), resource_slice("node-2", gpus(1)), pod("first", templates=ONE))
        await apply_and_advance(cluster, *objects)
        assert await get_running_pod_nodes(cluster) == {"first": "node-2"}
        await delete_and_advance(cluster, "pod/first")
        assert await list_claims(cluster) == []


async def test_a_pod_gets_a_claim_from_its_template_and_the_next_pod_gets_its_device(c: Cluster) -> None:
    await apply_and_advance(c, resource_slice("node-2", gpus(1)), pod("first", templates=ONE))
    (generated_claim,) = await list_claims(c)
    first = await c.client.get(PODS, "first", "default")
    assert first["status"]["resourceClaimStatuses"] == [
        {"name": "one", "resourceClaimName": generated_claim["metadata"]["name"]}
    ]
    assert generated_claim["status"]["reservedFor"] == [
        {"resource": "pods", "name": "first", "uid": first["metadata"]["uid"]}
    ]
    assert generated_claim["metadata"]["finalizers"] == [FINALIZER]
    assert await list_event_messages(c, "FailedScheduling") == []
    await apply_and_advance(c, pod("second", templates=ONE))
    assert await get_running_pod_nodes(c) == {"first": "node-2"}
    assert (
        await get_scheduling_error(c, "second")
        == "Unschedulable: 0/3 nodes are available: 3 cannot allocate all claims."
    )
    await delete_and_advance(c, "pod/first")
    assert await get_running_pod_nodes(c) == {"second": "node-2"}
    assert len(await list_claims(c)) == 1


async def test_the_claim_of_a_finished_pod_is_deleted(c: Cluster) -> None:
    await apply_and_advance(c, resource_slice("node-2", gpus(1)), pod("job", templates=ONE, activeDeadlineSeconds=30))
    assert len(await list_allocated_devices(c)) == 1
    await c.advance(seconds=90)
    assert (await c.client.get(PODS, "job", "default"))["status"]["phase"] == "Failed"
    assert await list_claims(c) == []


async def test_a_waiting_pod_reports_what_is_missing_and_is_tried_again_when_it_comes(c: Cluster) -> None:
    await apply_and_advance(c, pod("p", "mine", templates=("late",)))
    assert 'pod "default/p": ResourceClaim not created yet' in await get_scheduling_error(c, "p")
    assert 'resource claim template "late"' in (await list_event_messages(c, "FailedResourceClaimCreation"))[0]
    for added, message in (
        (template("late"), 'could not find ResourceClaim "default/mine"'),
        (claim("mine", exact_request(deviceClassName="new")), "request gpu: device class new does not exist"),
        (device_class("new"), "3 cannot allocate all claims"),
    ):
        await apply_and_advance(c, added)
        assert message in await get_scheduling_error(c, "p")
    await apply_and_advance(c, resource_slice("node-1", gpus(2)))
    assert await get_running_pod_nodes(c) == {"p": "node-1"}


async def test_a_shared_claim_is_allocated_until_its_last_pod_ends(c: Cluster) -> None:
    slices = [resource_slice(node, gpus(1)) for node in ("node-1", "node-2")]
    await apply_and_advance(c, *slices, claim("shared"), pod("a", "shared", schedulingGates=[{"name": "wait"}]))
    await apply_and_advance(c, pod("b", "shared"), pod("c", "shared"))
    (node,) = set((await get_running_pod_nodes(c)).values())
    await apply_and_advance(c, pod("by-hand", "shared", nodeName=node))
    await delete_and_advance(c, "pod/b")
    assert [consumer["name"] for consumer in (await list_claims(c))[0]["status"]["reservedFor"]] == ["c", "by-hand"]
    await delete_and_advance(c, "pod/c")
    await delete_and_advance(c, "pod/by-hand")
    (remaining_claim,) = await list_claims(c)
    assert not remaining_claim["status"]
    assert "finalizers" not in remaining_claim["metadata"]
    assert await list_event_messages(c, "FailedScheduling") == []


async def test_a_deleted_claim_stays_while_a_pod_uses_it(c: Cluster) -> None:
    await apply_and_advance(c, resource_slice("node-1", gpus(1)), claim("mine"), pod("a", "mine"))
    await delete_and_advance(c, "resourceclaim/mine")
    await apply_and_advance(c, pod("b", "mine"))
    assert 'resourceclaim "mine" is being deleted' in await get_scheduling_error(c, "b")
    await delete_and_advance(c, "pod/a")
    assert await list_claims(c) == []


async def test_an_unused_allocation_on_the_wrong_node_is_given_up(c: Cluster) -> None:
    await apply_and_advance(c, resource_slice("node-1", gpus(1)), claim("mine"))
    missing_node_selector = {
        "nodeSelectorTerms": [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["gone"]}]}]
    }
    result = {"request": "gpu", "driver": DRIVER, "pool": "gone", "device": "gpu-0"}
    status = {"allocation": {"devices": {"results": [result]}, "nodeSelector": missing_node_selector}}
    await c.client.patch(RESOURCECLAIMS, "mine", "default", {"status": status}, subresource="status")
    await apply_and_advance(c, pod("p", "mine"))
    assert await get_running_pod_nodes(c) == {"p": "node-1"}
    assert "not available on the node. deallocation of" in (await list_event_messages(c, "FailedScheduling"))[0]


async def test_the_node_with_the_preferred_alternative_wins(c: Cluster) -> None:
    slices = [resource_slice(f"node-{number}", gpus(count)) for number, count in ((1, 1), (2, 8), (3, 1))]
    either = {"name": "gpu", "firstAvailable": [subrequest("two", count=2), subrequest("one")]}
    await apply_and_advance(
        c, *slices, template("either", either), *(pod(f"p{i}", templates=("either",)) for i in range(4))
    )
    assert list((await get_running_pod_nodes(c)).values()) == ["node-2"] * 4


async def test_a_failing_selector_is_an_error_of_the_pod(c: Cluster) -> None:
    slices = [resource_slice("node-1", [device("a", model="x")]), resource_slice("node-2", gpus(1))]
    await apply_and_advance(
        c, *slices, claim("mine", exact_request("gpu", f'device.attributes["{DRIVER}"].model == "x"'))
    )
    await apply_and_advance(c, pod("p", "mine"))
    assert (await get_scheduling_error(c, "p")).startswith(
        'SchedulerError: running "DynamicResources" filter plugin: claim default/'
    )
    await apply_and_advance(c, pod("q", "mine", nodeSelector={"kubernetes.io/hostname": "node-1"}))
    assert await get_running_pod_nodes(c) == {"p": "node-1", "q": "node-1"}


@pytest.mark.parametrize("trouble", ["none", "lost answers", "restarts"])
async def test_no_device_is_given_twice_in_a_burst(c: Cluster, trouble: str) -> None:
    await apply_and_advance(c, *(resource_slice(f"node-{number}", gpus(5)) for number in (1, 2, 3)))
    if trouble == "lost answers":
        await c.faults.drop(0.3, SCHEDULER)
    if trouble != "none":
        await c.faults.delay(0.4, SCHEDULER)
    await c.apply([pod(f"p{index}", templates=ONE) for index in range(20)])
    for step in range(40):
        await c.advance(seconds=0.5)
        if trouble == "restarts" and step in (3, 9, 14):
            assert await c.faults.kill(next(path for path in c.system.cells if path.endswith("/scheduler")))
        assert len(await list_allocated_devices(c)) == len(set(await list_allocated_devices(c)))
    await c.faults.heal()
    await c.advance(seconds=60)
    placed = await get_running_pod_nodes(c)
    allocated = [stored_claim["status"] for stored_claim in await list_claims(c) if stored_claim["status"]]
    assert {
        status["reservedFor"][0]["name"]: allocation_results(status["allocation"])[0]["pool"] for status in allocated
    } == placed
    assert len(placed) == len(set(await list_allocated_devices(c))) == 15


async def test_a_new_scheduler_fences_the_allocation_that_the_old_one_has_sent(c: Cluster) -> None:
    doubtful = claim("old")
    doubtful["metadata"]["finalizers"] = [FINALIZER]
    await apply_and_advance(c, resource_slice("node-1", gpus(1)), doubtful)
    (sent,) = await list_claims(c)
    await apply_and_advance(c, pod("p", templates=ONE))
    result = {"request": "gpu", "driver": DRIVER, "pool": "node-1", "device": "gpu-0"}
    with pytest.raises(StatusError) as late:
        await c.client.update_status(
            RESOURCECLAIMS, {**sent, "status": {"allocation": {"devices": {"results": [result]}}}}
        )
    assert late.value.code == 409


async def test_other_pods_are_scheduled_while_claims_cannot_be_written(c: Cluster) -> None:
    doubtful = claim("old")
    doubtful["metadata"]["finalizers"] = [FINALIZER]
    await c.faults.refuse(500, SCHEDULER, verb="patch", path="*resourceclaims*")
    await apply_and_advance(c, resource_slice("node-1", gpus(1)), doubtful, pod("p", "old"))
    await apply_and_advance(c, pod("plain"))
    assert set(await get_running_pod_nodes(c)) == {"plain"}
    assert "earlier scheduler" in await get_scheduling_error(c, "p")
    await c.faults.heal()
    await c.advance(seconds=15)
    assert set(await get_running_pod_nodes(c)) == {"plain", "p"}


async def test_a_pod_whose_binding_is_refused_backs_off(c: Cluster) -> None:
    await c.faults.refuse(403, SCHEDULER, path="*/binding", times=50)
    await apply_and_advance(c, resource_slice("node-1", gpus(1)), pod("p", templates=ONE))
    assert await get_running_pod_nodes(c) == {}
    assert await list_allocated_devices(c) == []
    await c.faults.heal()
    await c.advance(seconds=30)
    assert await get_running_pod_nodes(c) == {"p": "node-1"}


async def test_a_refused_allocation_frees_its_device(c: Cluster) -> None:
    await c.faults.refuse(403, SCHEDULER, path="*resourceclaims*/status", times=1, message="no")
    await apply_and_advance(c, resource_slice("node-1", gpus(1)), pod("p", templates=ONE))
    assert await list_event_messages(c, "FailedScheduling") == ['running PreBind plugin "DynamicResources": no']
    assert await get_running_pod_nodes(c) == {"p": "node-1"}


@pytest.mark.parametrize("outcome", ["Attached", "Broken", "timeout"])
async def test_a_pod_is_bound_after_the_binding_conditions_of_its_device(c: Cluster, outcome: str) -> None:
    fields = {"bindingConditions": ["Attached"], "bindingFailureConditions": ["Broken"]}
    await apply_and_advance(c, resource_slice("node-1", [device("a", fields)]), claim("mine"), pod("p", "mine"))
    assert await get_running_pod_nodes(c) == {}
    assert await list_event_messages(c, "BindingConditionsPending") == [
        "waiting for binding conditions for device on node node-1"
    ]
    first = (await list_claims(c))[0]["status"]["allocation"]["allocationTimestamp"]
    condition = {"type": outcome, "status": "True", "reason": "R", "message": "m", "lastTransitionTime": first}
    status = {"devices": [{"driver": DRIVER, "pool": "node-1", "device": "a", "conditions": [condition]}]}
    await c.client.patch(RESOURCECLAIMS, "mine", "default", {"status": status}, subresource="status")
    await c.advance(seconds=610 if outcome == "timeout" else 15)
    if outcome == "Attached":
        assert await get_running_pod_nodes(c) == {"p": "node-1"}
    else:
        detail = "timeout" if outcome == "timeout" else 'failed: claim=mine, reason=R, message="m"'
        assert f"device binding {detail}" in (await list_event_messages(c, "FailedScheduling"))[0]
        assert (await list_claims(c))[0]["status"]["allocation"]["allocationTimestamp"] > first


async def test_a_pod_waits_for_its_volume_and_its_device(c: Cluster) -> None:
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    volume = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": spec}
    both = pod("p", templates=ONE, volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}])
    await c.faults.refuse(503, SCHEDULER, path="*resourceclaims*/status")
    await apply_and_advance(c, resource_slice("node-3", gpus(1)), volume, both)
    assert (await c.get("pvc/data"))["status"]["phase"] == "Bound"
    assert "still trying to write claim" in (await list_event_messages(c, "FailedScheduling"))[-1]
    assert await get_running_pod_nodes(c) == {}
    await c.faults.heal()
    await c.advance(seconds=15)
    assert await get_running_pod_nodes(c) == {"p": "node-3"}


def pod_with_limit(name: str, resource: str, count: int) -> Object:
    return pod(name, containers=[{"name": "main", "image": "app", "resources": {"limits": {resource: count}}}])


async def test_a_class_provides_an_extended_resource(c: Cluster) -> None:
    await apply_and_advance(c, resource_slice("node-2", gpus(3)), pod_with_limit("a", "example.com/gpu", 2))
    assert "3 Insufficient example.com/gpu" in await get_scheduling_error(c, "a")
    await c.faults.refuse(403, SCHEDULER, path="*/binding", times=1)
    await apply_and_advance(c, device_class(extendedResourceName="example.com/gpu"))
    (generated_claim,) = await list_claims(c)
    assert (await c.client.get(PODS, "a", "default"))["status"]["extendedResourceClaimStatus"] == {
        "resourceClaimName": generated_claim["metadata"]["name"],
        "requestMappings": [
            {"containerName": "main", "resourceName": "example.com/gpu", "requestName": "container-0-request-0"}
        ],
    }
    await apply_and_advance(c, pod_with_limit("b", "deviceclass.resource.kubernetes.io/gpu", 2))
    assert await get_running_pod_nodes(c) == {"a": "node-2"}
    await delete_and_advance(c, "pod/a")
    assert await get_running_pod_nodes(c) == {"b": "node-2"}


async def test_a_rule_evicts_pods_when_their_tolerations_end(c: Cluster) -> None:
    def tolerating_claim(name: str, **limit: Any) -> Object:
        return claim(name, exact_request(tolerations=[{"key": "broken", "effect": "NoExecute", **limit}]))

    async def get_rule_progress() -> str:
        (condition,) = (await c.client.get(DEVICETAINTRULES, "all"))["status"]["conditions"]
        return f"{condition['reason']}: {condition['message']}"

    new_claims = [claim("now"), tolerating_claim("later", tolerationSeconds=100), tolerating_claim("never")]
    await apply_and_advance(
        c, resource_slice("node-1", gpus(3)), *new_claims, *(pod(name, name) for name in ("now", "later", "never"))
    )
    await apply_and_advance(c, taint_rule("all", "None", driver=DRIVER))
    assert "3 allocated devices selected. 2 pods would be evicted in 1 namespace" in await get_rule_progress()
    await apply_and_advance(c, taint_rule("all", "NoExecute", driver=DRIVER))
    await c.advance(seconds=45)
    assert set(await get_running_pod_nodes(c)) == {"later", "never"}
    assert (await get_rule_progress()).startswith(
        "PodsPendingEviction: 1 pod needs to be evicted in 1 namespace. 1 pod evicted"
    )
    await c.advance(seconds=100)
    assert set(await get_running_pod_nodes(c)) == {"never"}
    assert await get_rule_progress() == "Completed: 2 pods evicted since starting the controller."


async def test_a_taint_of_a_driver_evicts_the_pod_of_the_device(c: Cluster) -> None:
    await apply_and_advance(c, resource_slice("node-1", gpus(2)), pod("a", templates=ONE))
    await apply_and_advance(c, pod("b", templates=ONE))
    tainted = device("gpu-0", {"taints": [{"key": "hot", "effect": "NoExecute"}]})
    (stored,) = await c.apply([resource_slice("node-1", [tainted, device("gpu-1")], generation=2)])
    assert stored["spec"]["devices"][0]["taints"][0]["timeAdded"]
    await c.advance(seconds=45)
    assert set(await get_running_pod_nodes(c)) == {"b"}


async def test_a_quota_limits_the_devices_of_a_class(c: Cluster) -> None:
    name = "gpu.deviceclass.resource.k8s.io/devices"
    await apply_and_advance(
        c, {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "q"}, "spec": {"hard": {name: 4}}}
    )
    await apply_and_advance(c, claim("a", {"name": "r", "firstAvailable": [subrequest("x", count=3), subrequest("y")]}))
    with pytest.raises(StatusError, match=f"requested: {name}=2, used: {name}=3"):
        await c.apply([claim("b", exact_request(count=2))])
    await delete_and_advance(c, "resourceclaim/a")
    assert (await c.get("resourcequota/q"))["status"]["used"] == {name: "0"}


async def test_admin_access_needs_the_label_of_the_namespace(c: Cluster) -> None:
    admin = exact_request(adminAccess=True)
    for obj in (claim("a", admin), template("a", admin)):
        with pytest.raises(StatusError, match="admin access to devices requires the"):
            await c.apply([obj])
    metadata = {"name": "default", "labels": {"resource.kubernetes.io/admin-access": "true"}}
    await apply_and_advance(
        c, {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}, resource_slice("node-1", gpus(1))
    )
    await apply_and_advance(c, pod("user", templates=ONE))
    await apply_and_advance(c, claim("a", admin), pod("admin", "a"))
    assert set(await get_running_pod_nodes(c)) == {"user", "admin"}


async def test_the_status_of_a_claim_is_validated(c: Cluster) -> None:
    async def write(**status: Any) -> None:
        await c.client.patch(RESOURCECLAIMS, "mine", "default", {"status": status}, subresource="status")

    def allocation(**changed: Any) -> Object:
        return {"devices": {"results": [{"request": "gpu", "driver": DRIVER, "pool": "p", "device": "a", **changed}]}}

    await c.apply([claim("mine")])
    for status, message in (
        ({"reservedFor": [{"resource": "pods", "name": "p", "uid": "u"}]}, "may not be specified when"),
        ({"allocation": allocation(request="other")}, "must be the name of a request"),
        ({"allocation": allocation(adminAccess=True)}, "admin access to devices requires"),
        ({"devices": [{"driver": DRIVER, "pool": "p", "device": "a"}]}, "must be an allocated device"),
    ):
        with pytest.raises(StatusError, match=message):
            await write(**status)
    await write(allocation=allocation())
    with pytest.raises(StatusError, match="field is immutable"):
        await write(allocation=allocation(device="b"))


def test_a_cluster_without_claims_does_not_import_the_allocator() -> None:
    program = """
import asyncio, sys
from orchestrator import Cluster

async def main():
    async with Cluster(nodes=1) as cluster:
        spec = {"containers": [{"name": "main", "image": "app"}]}
        await cluster.apply([{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": spec}])
        await cluster.wait("pod/p")

asyncio.run(main())
sys.exit("orchestrator.scheduler.devices" in sys.modules)
"""
    subprocess.run([sys.executable, "-c", program], check=True)


GPU, IMPLICIT_GPU = "example.com/gpu", "deviceclass.resource.kubernetes.io/gpu"
GPU_QUOTA = {
    "apiVersion": "v1",
    "kind": "ResourceQuota",
    "metadata": {"name": "q"},
    "spec": {"hard": {f"requests.{GPU}": "3", f"requests.{IMPLICIT_GPU}": "3"}},
}


async def list_used_amounts(cluster):
    return list((await cluster.get("resourcequota/q"))["status"]["used"].values())


@pytest.mark.parametrize("resource", [GPU, IMPLICIT_GPU])
async def test_a_device_counts_once_against_each_extended_resource_of_its_class(c, resource):
    await apply_and_advance(c, GPU_QUOTA, resource_slice("node-2", gpus(8)), claim("own"))
    assert await list_used_amounts(c) == ["0", "0"]
    await apply_and_advance(c, device_class(extendedResourceName=GPU))
    assert await list_used_amounts(c) == ["1", "1"]
    await c.faults.refuse(403, SCHEDULER, path="*/binding", times=1)
    await apply_and_advance(c, pod_with_limit("a", resource, 2))
    assert (await get_running_pod_nodes(c), await list_used_amounts(c)) == ({"a": "node-2"}, ["3", "3"])
    with pytest.raises(StatusError, match="exceeded quota"):
        await c.apply([claim("further")])
    await delete_and_advance(c, "pod/a")
    assert await list_used_amounts(c) == ["1", "1"]


@pytest.mark.parametrize("is_scheduled", [True, False])
async def test_the_charge_of_a_pod_covers_only_one_claim(c, is_scheduled):
    quota = GPU_QUOTA | {"spec": {"hard": {f"requests.{GPU}": "1"}}}
    await apply_and_advance(c, quota, device_class(extendedResourceName=GPU), resource_slice("node-2", gpus(1)))
    owner = pod_with_limit("a", GPU, 1)
    owner["spec"]["schedulerName"] = "default-scheduler" if is_scheduled else "absent"
    await apply_and_advance(c, owner)
    metadata = {"annotations": {EXTENDED_CLAIM: "true"}, "ownerReferences": [owner_reference(await c.get("pod/a"))]}
    if not is_scheduled:
        await apply_and_advance(c, claim("") | {"metadata": metadata | {"name": "first"}})
    with pytest.raises(StatusError, match="exceeded quota"):
        await c.apply([claim("") | {"metadata": metadata | {"name": "second"}}])
    assert await list_used_amounts(c) == ["1"]


async def test_extended_resources_are_counted_while_the_api_of_claims_is_off():
    async with Cluster(clock="virtual", runtime_config={"resource.k8s.io/v1": False}) as cluster:
        await apply_and_advance(cluster, GPU_QUOTA, pod_with_limit("a", GPU, 2))
        await delete_and_advance(cluster, "pod/a")
        assert await list_used_amounts(cluster) == ["0", "0"]
