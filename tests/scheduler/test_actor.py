"""The scheduler's actor against the fake API server, in virtual time."""

import pytest

from orchestrator.client.kinds import (
    CSIDRIVERS,
    CSISTORAGECAPACITIES,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PODS,
    STORAGECLASSES,
)
from tests.scheduler.harness import start_scheduler


async def test_a_lost_binding_is_not_repeated_after_its_node_was_deleted() -> None:
    async with start_scheduler() as harness:
        harness.lossy.lost, harness.lossy.before = 1, True
        await harness.node("first")
        await harness.pod("web")
        await harness.settle(0.1)
        await harness.client.delete(NODES, "first")
        await harness.node("second")
        await harness.settle(5)
        assert await harness.placements() == {"web": "second"}


async def test_pods_are_bound_and_the_binding_is_reported() -> None:
    async with start_scheduler() as harness:
        for index in range(3):
            await harness.node(f"n{index}")
        for index in range(9):
            await harness.pod(f"p{index}")
        await harness.settle()
        placements = await harness.placements()
        assert set(placements.values()) <= {"n0", "n1", "n2"}
        assert len(placements) == 9
        assert f"Successfully assigned default/p0 to {placements['p0']}" in await harness.events("Scheduled")


async def test_a_pod_that_fits_nowhere_says_why_and_is_bound_when_there_is_room() -> None:
    async with start_scheduler() as harness:
        await harness.node("small", cpu="1")
        await harness.pod("big", cpu="2")
        await harness.settle()
        message = (
            "0/1 nodes are available: 1 Insufficient cpu. preemption: "
            "0/1 nodes are available: 1 Preemption is not helpful for scheduling."
        )
        pod = await harness.client.get(PODS, "big", "default")
        assert pod["status"]["conditions"][0]["message"] == message
        assert pod["status"]["conditions"][0]["reason"] == "Unschedulable"
        assert pod["status"]["conditions"][0]["observedGeneration"] == pod["metadata"].get("generation", 0)
        assert message in await harness.events("FailedScheduling")
        await harness.node("large")
        await harness.settle(3.0)
        assert await harness.placements() == {"big": "large"}


async def test_room_made_by_a_deleted_pod_wakes_the_one_that_waits() -> None:
    async with start_scheduler() as harness:
        await harness.node("n", cpu="1")
        await harness.pod("first", cpu="1")
        await harness.settle()
        await harness.pod("second", cpu="1")
        await harness.settle()
        assert (await harness.placements())["second"] == ""
        await harness.client.delete(PODS, "first", "default", grace_seconds=0)
        await harness.settle(3.0)
        assert await harness.placements() == {"second": "n"}


async def test_a_more_important_pod_preempts_and_takes_the_room() -> None:
    async with start_scheduler() as harness:
        await harness.node("n", cpu="1")
        await harness.pod("low", cpu="1", priority=1)
        await harness.settle()
        await harness.pod("high", cpu="1", priority=100)
        await harness.settle(15.0)
        assert await harness.placements() == {"high": "n"}
        assert await harness.events("Preempted")


@pytest.mark.parametrize("before", [False, True])
async def test_a_binding_without_an_answer_keeps_its_room_until_it_is_known_what_became_of_it(before: bool) -> None:
    async with start_scheduler() as harness:
        await harness.node("only", cpu="1")
        harness.lossy.lost, harness.lossy.before = 3, before
        await harness.pod("first", cpu="1")
        await harness.settle(0.2)
        await harness.pod("second", cpu="1")
        await harness.settle(5.0)
        assert harness.lossy.lost == 0
        assert await harness.placements() == {"first": "only", "second": ""}
        assert await harness.events("Scheduled") == ["Successfully assigned default/first to only"]


async def test_a_pod_that_went_while_its_binding_had_no_answer_gives_its_room_back() -> None:
    async with start_scheduler() as harness:
        await harness.node("only", cpu="1")
        harness.lossy.lost, harness.lossy.before = 2, True
        await harness.pod("first", cpu="1")
        await harness.settle(0.2)
        await harness.client.delete(PODS, "first", "default", grace_seconds=0)
        await harness.pod("second", cpu="1")
        await harness.settle(5.0)
        assert await harness.placements() == {"second": "only"}


async def test_a_restarted_scheduler_goes_on_from_what_is_stored() -> None:
    async with start_scheduler() as harness:
        await harness.node("n", pods="2")
        await harness.pod("p0")
        await harness.settle()
        assert harness.system.kill("scheduler")
        await harness.pod("p1")
        await harness.pod("p2")
        await harness.settle(5.0)
        placements = await harness.placements()
        assert sorted(placements.values()) == ["", "n", "n"]
        assert placements["p0"] == "n"


async def test_a_gated_pod_waits_until_the_gate_is_lifted() -> None:
    async with start_scheduler() as harness:
        await harness.node("n")
        await harness.pod("p", schedulingGates=[{"name": "wait"}])
        await harness.settle()
        assert await harness.placements() == {"p": ""}
        await harness.client.patch(PODS, "p", "default", {"spec": {"schedulingGates": None}})
        await harness.settle()
        assert await harness.placements() == {"p": "n"}


async def test_pods_of_another_scheduler_are_left_alone() -> None:
    async with start_scheduler() as harness:
        await harness.node("n")
        await harness.pod("p", schedulerName="other")
        await harness.pod("q")
        await harness.settle()
        assert await harness.placements() == {"p": "", "q": "n"}


async def test_a_volume_is_made_only_where_its_driver_reports_room() -> None:
    async with start_scheduler() as harness:
        for name in ("full", "free"):
            await harness.node(name)
        group, driver = "storage.k8s.io/v1", "disks.example.com"
        csi_driver = {"apiVersion": group, "kind": "CSIDriver", "metadata": {"name": driver}}
        await harness.client.create(CSIDRIVERS, {**csi_driver, "spec": {"storageCapacity": True}})
        class_fields = {"provisioner": driver, "volumeBindingMode": "WaitForFirstConsumer"}
        await harness.client.create(STORAGECLASSES, {"metadata": {"name": "disks"}, **class_fields})
        spec = {"storageClassName": "disks", "resources": {"requests": {"storage": "5Gi"}}}
        await harness.client.create(PERSISTENTVOLUMECLAIMS, {"metadata": {"name": "data"}, "spec": spec}, "default")
        await harness.pod("p", volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}])
        await harness.settle(10.0)
        assert "did not have enough free storage" in (await harness.events("FailedScheduling"))[0]
        for name, room in (("full", "1Gi"), ("free", "10Gi")):
            topology = {"matchLabels": {"kubernetes.io/hostname": name}}
            capacity = {
                "metadata": {"name": name},
                "storageClassName": "disks",
                "nodeTopology": topology,
                "capacity": room,
            }
            await harness.client.create(CSISTORAGECAPACITIES, capacity, "default")
        await harness.settle(30.0)
        claim = await harness.client.get(PERSISTENTVOLUMECLAIMS, "data", "default")
        assert claim["metadata"]["annotations"]["volume.kubernetes.io/selected-node"] == "free"


async def test_a_pod_waits_for_a_node_that_declares_its_features() -> None:
    async with start_scheduler() as harness:
        await harness.node("n")
        rule = {"action": "RestartAllContainers", "exitCodes": {"operator": "In", "values": [1]}}
        await harness.pod("p", initContainers=[{"name": "i", "image": "x", "restartPolicyRules": [rule]}])
        await harness.pod("plain", initContainers=[{"name": "i", "image": "x"}])
        await harness.settle()
        assert await harness.placements() == {"p": "", "plain": "n"}
        assert "1 node(s) didn't match Pod's required features" in (await harness.events("FailedScheduling"))[0]
        status = {"declaredFeatures": ["RestartAllContainersOnContainerExits"]}
        await harness.client.patch(NODES, "n", document={"status": status}, subresource="status")
        await harness.settle(5.0)
        assert (await harness.placements())["p"] == "n"


async def test_a_pod_is_nominated_only_while_it_waits_for_its_volume() -> None:
    async with start_scheduler() as harness:
        await harness.node("n")
        class_fields = {"provisioner": "disks.example.com", "volumeBindingMode": "WaitForFirstConsumer"}
        await harness.client.create(STORAGECLASSES, {"metadata": {"name": "disks"}, **class_fields})
        spec = {"storageClassName": "disks", "resources": {"requests": {"storage": "5Gi"}}}
        await harness.client.create(PERSISTENTVOLUMECLAIMS, {"metadata": {"name": "data"}, "spec": spec}, "default")
        await harness.pod("p", volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}])
        await harness.settle(5.0)
        waiting_pod = await harness.client.get(PODS, "p", "default")
        assert (waiting_pod["status"]["nominatedNodeName"], waiting_pod["spec"].get("nodeName")) == ("n", None)
        await harness.client.delete(PERSISTENTVOLUMECLAIMS, "data", "default")
        await harness.settle(0.5)
        assert "nominatedNodeName" not in (await harness.client.get(PODS, "p", "default"))["status"]
