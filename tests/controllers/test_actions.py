"""The actions that a user's plan returns, and the objects that the plan observes."""

from datetime import timedelta

import pytest

from orchestrator.client.cache import MutableCache
from orchestrator.client.kinds import CONFIGMAPS, NODES, SECRETS
from orchestrator.controllers import Apply, Controller, RequeueAfter, RequeueAt
from orchestrator.controllers.framework.actions import Observed, list_actions
from tests.controllers.harness import ControllerHarness


async def test_the_earliest_requeue_of_a_plan_wins():
    times = []

    class Waiting(Controller, kind=CONFIGMAPS):
        def plan(self, obj, observed, now):
            times.append(now)
            return (
                RequeueAfter(timedelta(hours=1)),
                RequeueAt(now + timedelta(seconds=3)),
                RequeueAfter(timedelta(days=1)),
            )

    async with ControllerHarness.start() as harness:
        await harness.client.create(CONFIGMAPS, {"metadata": {"name": "a"}}, "default")
        await harness.start_controller(Waiting)
        await harness.settle(7)
    assert [round((time - times[0]).total_seconds()) for time in times] == [0, 3, 6]


async def test_an_object_cannot_own_an_object_in_another_namespace():
    class Copying(Controller, kind=CONFIGMAPS):
        def plan(self, obj, observed, now):
            return Apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a", "namespace": "kube-public"}})

    async with ControllerHarness.start() as harness:
        await harness.client.create(CONFIGMAPS, {"metadata": {"name": "a"}}, "default")
        await harness.start_controller(Copying)
        await harness.settle(0.001)
        assert "pass owned=False" in harness.actors[-1].statistics().last_error
        assert await harness.objects(SECRETS) == []


async def test_a_cluster_scoped_owner_restores_its_object_in_a_namespace():
    class Owning(Controller, kind=NODES):
        owns = (SECRETS,)

        def plan(self, obj, observed, now):
            if not observed.secrets:
                yield Apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a", "namespace": "default"}})

    async with ControllerHarness.start() as harness:
        await harness.client.create(NODES, {"metadata": {"name": "n1"}})
        await harness.start_controller(Owning)
        await harness.settle()
        await harness.client.delete(SECRETS, "a", "default")
        await harness.settle()
        assert len(await harness.objects(SECRETS)) == 1


@pytest.mark.parametrize("manifest", ["text", {"kind": "Secret"}])
def test_apply_needs_a_manifest(manifest):
    with pytest.raises(TypeError, match="Apply expects a dict with apiVersion and kind"):
        list_actions(Apply(manifest), "plan")


def test_only_owned_resources_can_be_observed():
    observed = Observed("uid", {"secrets": MutableCache(SECRETS)})
    assert (observed.secrets, observed.secret) == ([], None)
    assert not hasattr(observed, "pods")
