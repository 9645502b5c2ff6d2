"""When the actor under every controller reconciles a key."""

import pytest

from orchestrator.client.kinds import CONFIGMAPS
from orchestrator.client.requests import delete
from orchestrator.controllers import Controller
from orchestrator.controllers.framework.pace import MAX_KEYS, Pace
from tests.controllers.harness import ControllerHarness


async def record_reconciles(work, names):
    """The whole seconds at which two workers began to reconcile ConfigMaps, within ten seconds."""
    times = []

    class Working(Controller, kind=CONFIGMAPS):
        workers = 2

        async def reconcile(self, key):
            times.append(self.now())
            await work(self, key)

    async with ControllerHarness.start() as harness:
        for name in names:
            await harness.client.create(CONFIGMAPS, {"metadata": {"name": name}}, "default")
        await harness.start_controller(Working)
        await harness.settle(10)
    return [round(time - times[0]) for time in times]


async def test_the_workers_limit_concurrent_reconciles():
    assert await record_reconciles(lambda controller, key: controller.context.clock.sleep(3), "abc") == [0, 0, 3]


@pytest.mark.parametrize(("name", "times"), [("a", [0, 1, 3, 7]), ("missing", [0])])
async def test_an_ignored_refusal_is_retried_with_backoff_unless_the_object_is_gone(name, times):
    requests = [delete(CONFIGMAPS, name, "default", uid="wrong")]
    assert await record_reconciles(lambda controller, key: controller.write(key, CONFIGMAPS, requests), "a") == times


def test_the_pace_forgets_idle_keys():
    pace = Pace(1.0, 0)
    for number in range(MAX_KEYS):
        pace.record_run(str(number), 0.0)
    pace.record_run("busy", 5.0)
    assert [pace.get_due_time(key, is_busy=True) for key in ("0", "busy")] == [float("-inf"), 6.0]
