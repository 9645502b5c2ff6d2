"""ReplicaSet: number and ownership of pods, status."""

from typing import Any

from orchestrator.client.client import Client
from orchestrator.client.kinds import EVENTS, PODS, REPLICASETS
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.client.protocol import Request, Response, Verb
from orchestrator.controllers.workloads.replicaset import ReplicaSetController
from tests.controllers.harness import ControllerHarness, bare_pod, replicaset


async def test_a_replicaset_creates_missing_pods() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(ReplicaSetController)
        await harness.client.create(REPLICASETS, replicaset(replicas=3))
        await harness.settle()
        pods = await harness.objects(PODS)
        assert len(pods) == 3
        assert all(pod["metadata"]["ownerReferences"][0]["name"] == "web" for pod in pods)
        assert all(pod["metadata"]["name"].startswith("web-") for pod in pods)


async def test_a_thousand_pods_are_created_once_each_in_two_batches() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(ReplicaSetController)
        await harness.client.create(REPLICASETS, replicaset(replicas=1000))
        await harness.settle(3.0)
        assert harness.requests["create pods"] == 1000
        assert len(await harness.objects(PODS)) == 1000


async def test_scaling_down_deletes_pods_that_are_not_ready_first() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(ReplicaSetController)
        await harness.client.create(REPLICASETS, replicaset(replicas=4))
        await harness.settle()
        first = (await harness.objects(PODS))[:2]
        names = {pod["metadata"]["name"] for pod in first}
        await harness.make_ready(when=lambda pod: pod["metadata"]["name"] in names)
        await harness.settle()
        await harness.client.patch(REPLICASETS, "web", "default", {"spec": {"replicas": 2}})
        await harness.settle()
        assert {pod["metadata"]["name"] for pod in await harness.objects(PODS)} == names


async def test_the_status_counts_ready_and_available_pods() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(ReplicaSetController)
        await harness.client.create(REPLICASETS, replicaset(replicas=2, minReadySeconds=10))
        await harness.settle()
        await harness.make_ready()
        await harness.settle()
        status = (await harness.client.get(REPLICASETS, "web", "default"))["status"]
        assert (status["replicas"], status["readyReplicas"], status.get("availableReplicas", 0)) == (2, 2, 0)
        await harness.settle(11.0)
        status = (await harness.client.get(REPLICASETS, "web", "default"))["status"]
        assert status["availableReplicas"] == 2
        assert status["observedGeneration"] == 1


async def test_a_matching_orphan_is_adopted_instead_of_a_new_pod() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(ReplicaSetController)
        await harness.client.create(PODS, bare_pod("alone", {"app": "web"}))
        await harness.client.create(REPLICASETS, replicaset(replicas=1))
        await harness.settle()
        (pod,) = await harness.objects(PODS)
        assert pod["metadata"]["ownerReferences"][0]["kind"] == "ReplicaSet"


async def test_a_pod_that_stops_matching_is_released_and_replaced() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(ReplicaSetController)
        await harness.client.create(REPLICASETS, replicaset(replicas=1))
        await harness.settle()
        (pod,) = await harness.objects(PODS)
        await harness.client.patch(PODS, pod["metadata"]["name"], "default", {"metadata": {"labels": {"app": "other"}}})
        await harness.settle()
        pods = {item["metadata"]["name"]: item for item in await harness.objects(PODS)}
        assert len(pods) == 2
        assert not pods[pod["metadata"]["name"]]["metadata"].get("ownerReferences")


async def test_a_finished_pod_is_replaced() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(ReplicaSetController)
        await harness.client.create(REPLICASETS, replicaset(replicas=1))
        await harness.settle()
        (pod,) = await harness.objects(PODS)
        await harness.client.update_status(PODS, {**pod, "status": {"phase": "Failed"}})
        await harness.settle()
        assert len(await harness.objects(PODS)) == 2


async def test_created_pods_have_events() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(ReplicaSetController)
        await harness.client.create(REPLICASETS, replicaset(replicas=2))
        await harness.settle()
        events = await harness.objects(EVENTS)
        assert sorted(event["reason"] for event in events) == ["SuccessfulCreate", "SuccessfulCreate"]
        assert events[0]["involvedObject"]["kind"] == "ReplicaSet"


async def test_a_killed_controller_creates_no_surplus_pods() -> None:
    async with ControllerHarness.start() as harness:
        ref = await harness.start_controller(ReplicaSetController)
        await harness.client.create(REPLICASETS, replicaset(replicas=700))
        for _ in range(4):
            await harness.settle(0.05)
            harness.system.kill(ref.path)
        await harness.settle(30.0)
        assert harness.requests["create pods"] == 700


class ScalingTransport(MailboxTransport):
    """Scales the ReplicaSet just before the first status write of its controller arrives."""

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.bursts: list[int] = []
        """The number of pods created by each batch."""
        self._scaled = False

    async def batch(self, requests: list[Request]) -> list[Response]:
        created = sum(request.verb is Verb.CREATE and request.target.resource == "pods" for request in requests)
        if created:
            self.bursts.append(created)
        if not self._scaled and any(request.target.subresource == "status" for request in requests):
            self._scaled = True
            await Client(self).patch(REPLICASETS, "web", "default", {"spec": {"replicas": 20}})
        return await super().batch(requests)


async def test_a_scale_up_during_a_status_write_is_not_slowed_down_like_a_retry() -> None:
    async with ControllerHarness.start() as harness:
        transport = ScalingTransport(harness.api, harness.identity)
        await harness.system.spawn(ReplicaSetController, Client(transport), harness.informers)
        await harness.client.create(REPLICASETS, replicaset(replicas=3))
        await harness.settle()
        assert transport.bursts == [3, 8, 9]
        status = (await harness.client.get(REPLICASETS, "web", "default"))["status"]
        assert (status["replicas"], status["observedGeneration"]) == (20, 2)


async def test_deleted_pods_have_events() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(ReplicaSetController)
        await harness.client.create(REPLICASETS, replicaset(replicas=10))
        await harness.settle()
        await harness.client.patch(REPLICASETS, "web", "default", {"spec": {"replicas": 0}})
        await harness.settle()
        reasons = [event["reason"] for event in await harness.objects(EVENTS)]
        assert (reasons.count("SuccessfulCreate"), reasons.count("SuccessfulDelete")) == (10, 10)
