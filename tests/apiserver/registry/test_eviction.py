"""Evictions: pods that change meanwhile, and the causes of refusals."""

import asyncio

import pytest

from orchestrator.client.protocol import Verb
from tests.apiserver.harness import body_of, pod, request, start_api_server

EVICTION = request(Verb.CREATE, "pods", "p", body={"metadata": {"name": "p"}}, subresource="eviction")
READY = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}


async def create_pod_and_budget(api, pod_status, **budget_status):
    await api.create("pods", pod("p", nodeName="n1"))
    await api.patch("pods", "p", {"status": pod_status}, subresource="status")
    await api.create("poddisruptionbudgets", {"metadata": {"name": "b"}, "spec": {"minAvailable": 1, "selector": {}}})
    status = {"observedGeneration": 1, "disruptionsAllowed": 0, "currentHealthy": 1, "desiredHealthy": 1}
    response = await api.patch("poddisruptionbudgets", "b", {"status": status | budget_status}, subresource="status")
    assert response.code == 200


@pytest.mark.parametrize("phase", ["Pending", "Running"])
async def test_a_pod_that_becomes_ready_during_its_eviction_is_protected(phase: str) -> None:
    async with start_api_server() as api:
        await create_pod_and_budget(api, {"phase": phase})
        eviction, _ = await asyncio.gather(
            api.ask(EVICTION), api.patch("pods", "p", {"status": READY}, subresource="status")
        )
        assert eviction.code == 429


async def test_a_terminating_pod_gets_the_condition_once() -> None:
    async with start_api_server() as api:
        await create_pod_and_budget(api, READY)
        await api.delete("pods", "p")
        assert (await api.ask(EVICTION)).code == 201
        evicted = await api.get("pods", "p")
        assert evicted["status"]["conditions"][-1]["reason"] == "EvictionByEvictionAPI"
        await asyncio.sleep(5)
        assert (await api.ask(EVICTION)).code == 201
        assert await api.get("pods", "p") == evicted


async def test_a_pending_pod_without_a_node_is_removed_at_once() -> None:
    async with start_api_server() as api:
        await api.create("pods", pod("p"))
        assert (await api.ask(EVICTION)).code == 201
        assert (await api.get("pods", "p"))["code"] == 404


@pytest.mark.parametrize(
    ("reason", "healthy", "cause"),
    [
        ("SyncFailed", 1, "does not allow evicting pods currently because it failed sync: no scale"),
        ("InsufficientPods", 1, "needs 1 healthy pods and has 1 currently"),
        ("Frozen", 2, "does not allow evicting pods currently (Frozen): no scale"),
    ],
)
async def test_a_refusal_names_what_blocks_the_budget(reason: str, healthy: int, cause: str) -> None:
    condition = {"type": "DisruptionAllowed", "status": "False", "reason": reason, "message": "no scale"}
    condition["lastTransitionTime"] = "2026-01-01T00:00:00Z"
    async with start_api_server() as api:
        await create_pod_and_budget(api, READY, currentHealthy=healthy, conditions=[condition])
        assert body_of(await api.ask(EVICTION))["details"]["causes"][0]["message"] == f"The disruption budget b {cause}"


async def test_too_many_unconfirmed_evictions_are_forbidden() -> None:
    disrupted = {f"p{number}": "2026-01-01T00:00:00Z" for number in range(2001)}
    async with start_api_server() as api:
        await create_pod_and_budget(api, READY, disruptionsAllowed=1, disruptedPods=disrupted)
        assert (await api.ask(EVICTION)).code == 403


async def test_the_eviction_of_an_unready_pod_does_not_clear_the_way_for_a_ready_pod() -> None:
    async with start_api_server() as api:
        await create_pod_and_budget(api, READY)
        await api.create("pods", pod("unready", nodeName="n1"))
        await api.patch("pods", "unready", {"status": {"phase": "Running"}}, subresource="status")
        first = request(Verb.CREATE, "pods", "unready", body={"metadata": {"name": "unready"}}, subresource="eviction")
        assert [(await api.ask(eviction)).code for eviction in (first, EVICTION)] == [201, 429]
