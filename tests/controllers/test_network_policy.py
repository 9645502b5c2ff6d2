import asyncio
from datetime import UTC, datetime
from typing import Any

import pytest

from orchestrator import Cluster
from orchestrator.client.kinds import EVENTS, NETWORKPOLICIES
from orchestrator.controllers.services.network_policy import NetworkPolicyWarningController
from tests.controllers.harness import ControllerHarness


async def test_an_event_says_that_a_policy_is_not_enforced(cluster: Cluster) -> None:
    manifest = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "closed"}}
    await cluster.apply({**manifest, "spec": {"podSelector": {}}})
    await cluster.settle()
    (event,) = [item for item in await cluster.list("events") if item.involvedObject.kind == "NetworkPolicy"]
    assert (event.type, event.reason, event.involvedObject.name) == ("Warning", "NotEnforced", "closed")


@pytest.mark.parametrize("enforced", [True, False])
def test_only_a_cluster_that_enforces_nothing_says_so(enforced: bool) -> None:
    nothing: Any = None
    controller = NetworkPolicyWarningController(nothing, nothing, enforced=lambda: enforced)
    assert (controller.plan(nothing, None, datetime.now(UTC)) is None) is enforced


async def test_a_warning_is_followed_by_an_event_when_the_router_begins_to_enforce() -> None:
    async with ControllerHarness.start() as harness:
        router = {"active": False}
        await harness.start_controller(
            NetworkPolicyWarningController, enforced=lambda: router["active"], has_router=True
        )
        for name in "before", "after":
            await harness.client.create(NETWORKPOLICIES, {"metadata": {"name": name}, "spec": {}}, "default")
            await asyncio.sleep(1)
            router["active"] = True
            await asyncio.sleep(20)
        events = [(event["involvedObject"]["name"], event["reason"]) for event in await harness.objects(EVENTS)]
        assert events == [("before", "NotEnforced"), ("before", "Enforced")]


async def test_the_warning_about_real_pods_is_renewed_before_it_expires() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(NetworkPolicyWarningController, has_real_pods=True)
        await harness.client.create(NETWORKPOLICIES, {"metadata": {"name": "deny"}, "spec": {}}, "default")
        await asyncio.sleep(3500)
        assert [(event["reason"], event["count"]) for event in await harness.objects(EVENTS)] == [("NotEnforced", 2)]
