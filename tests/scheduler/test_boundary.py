"""An exception for one object suspends only that object, and the other pods get their nodes."""

import pytest

from orchestrator.client.kinds import NODES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODDISRUPTIONBUDGETS, PODS
from orchestrator.scheduler import actor, engine, queue, shapes
from orchestrator.scheduler.volumes import info
from orchestrator.scheduler.waiting import preemption, reports
from tests.scheduler.harness import start_scheduler
from tests.support.planting import Plant, read_suspended

BAD = {"tolerations": [{"key": "bad", "operator": "Exists"}]}
"""Gives a pod a shape of its own."""


def is_bad(*arguments):
    for argument in arguments:
        if isinstance(argument, dict):
            if argument.get("metadata", {}).get("name") == "bad" or argument.get("tolerations") == BAD["tolerations"]:
                return True
        elif "bad" in str(getattr(argument, "key", "")):
            return True
    return False


@pytest.mark.parametrize(
    ("owner", "function", "cpu"),
    [
        (actor, "read_pod_info", "1"),
        (shapes, "build_shape", "1"),
        (engine, "SchedulingRun", "1"),
        (engine.SchedulingEngine, "_assume_pod", "1"),
        (preemption, "find_preemption", "5"),
        (reports, "build_unschedulable_status", "5"),
    ],
)
async def test_a_pending_pod_is_retried_with_back_off(monkeypatch, contained_exceptions, owner, function, cpu):
    plant = Plant(monkeypatch, owner, function, is_bad)
    async with start_scheduler() as harness:
        await harness.node("small")
        await harness.pod("bad", cpu, **BAD)
        await harness.pod("good", "3")
        await harness.settle(40)
        assert await harness.placements() == {"bad": "", "good": "small"}
        assert read_suspended(harness.system).startswith(
            "Pod default/bad in the scheduler: internal error: PlantedError"
        )
        assert len(await harness.events("ProcessingSuspended")) == 1
        assert 6 <= plant.count <= 8
        plant.is_active = False
        await harness.node("large", cpu="8")
        await harness.settle(40)
        assert (await harness.placements())["bad"]
        assert (read_suspended(harness.system), harness.system.crashes) == ("", 0)


async def test_the_pods_of_one_shape_fail_separately(monkeypatch, contained_exceptions):
    Plant(monkeypatch, engine.SchedulingEngine, "_assume_pod", is_bad)
    async with start_scheduler() as harness:
        for name in ("before", "bad", "behind"):
            await harness.pod(name)
        await harness.settle()
        await harness.node("n")
        await harness.settle(5)
        assert await harness.placements() == {"before": "n", "bad": "", "behind": "n"}
        await harness.client.delete(PODS, "bad", "default")
        await harness.settle()
        assert read_suspended(harness.system) == ""


async def test_a_waiting_pod_does_not_suspend_the_object_whose_event_it_evaluates(monkeypatch, contained_exceptions):
    Plant(monkeypatch, queue, "event_may_help", is_bad)
    async with start_scheduler() as harness:
        await harness.node("small", cpu="1")
        await harness.pod("bad", "2", **BAD)
        await harness.pod("good", "2")
        await harness.settle()
        await harness.node("large")
        await harness.settle(20)
        assert await harness.placements() == {"bad": "large", "good": "large"}
        assert [report.partition(" in ")[0] for report in contained_exceptions] == ["Pod default/bad"]


@pytest.mark.parametrize(("owner", "function"), [(actor, "read_pod_info"), (shapes, "build_shape")])
async def test_a_bound_pod_keeps_its_room_until_it_is_deleted(monkeypatch, contained_exceptions, owner, function):
    Plant(monkeypatch, owner, function, is_bad)
    async with start_scheduler() as harness:
        await harness.node("n")
        await harness.pod("bad", "3", nodeName="n", **BAD)
        await harness.pod("small", "1")
        await harness.pod("large", "2", priority=10)
        await harness.settle(20)
        assert await harness.placements() == {"bad": "n", "small": "n", "large": ""}
        await harness.client.delete(PODS, "bad", "default", grace_seconds=0)
        await harness.settle(20)
        assert ((await harness.placements())["large"], read_suspended(harness.system)) == ("n", "")


@pytest.mark.parametrize(
    ("kind", "owner", "function"),
    [
        (NODES, actor, "node_info_from_view"),
        (PERSISTENTVOLUMES, info, "read_volume_info"),
        (PERSISTENTVOLUMECLAIMS, info, "read_claim_info"),
        (PODDISRUPTIONBUDGETS, actor.Scheduler, "_on_budget_changed"),
    ],
)
async def test_an_object_that_cannot_be_read_fails_alone(monkeypatch, contained_exceptions, kind, owner, function):
    Plant(monkeypatch, owner, function, is_bad)
    namespace = "default" if kind.namespaced else ""
    async with start_scheduler() as harness:
        await harness.client.create(kind, {"metadata": {"name": "bad"}, "spec": {}}, namespace)
        await harness.node("n")
        await harness.pod("good")
        await harness.settle()
        assert await harness.placements() == {"good": "n"}
        assert read_suspended(harness.system).startswith(
            f"{kind.kind} {f'{namespace}/bad'.lstrip('/')} in the scheduler"
        )
        await harness.client.delete(kind, "bad", namespace)
        await harness.settle()
        assert (read_suspended(harness.system), harness.system.crashes) == ("", 0)


async def test_amounts_beyond_64_bits_are_no_exception():
    async with start_scheduler() as harness:
        await harness.node("full")
        await harness.pod("bound", "1e30", nodeName="full")
        await harness.node("huge", cpu="1e20")
        await harness.pod("larger", "1e30")
        await harness.pod("usual")
        await harness.settle()
        assert await harness.placements() == {"bound": "full", "larger": "", "usual": "huge"}


def test_a_claim_reference_without_a_name_reserves_its_volume_for_nobody():
    assert info.read_volume_info({"metadata": {"name": "v"}, "spec": {"claimRef": {"uid": "a"}}}).claim == "/"
