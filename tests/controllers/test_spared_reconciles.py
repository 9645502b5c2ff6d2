"""Changes that cannot alter a result cause no reconcile, and all others still do."""

import pytest

from orchestrator.client.kinds import DEPLOYMENTS, ENDPOINTS, JOBS, PODS, REPLICASETS, SERVICES, STATEFULSETS
from orchestrator.controllers.framework.final_statuses import FinalStatuses
from orchestrator.controllers.framework.freshness import STALE_SECONDS
from orchestrator.controllers.jobs.job import JobController
from orchestrator.controllers.services.endpoints import EndpointsController
from orchestrator.controllers.workloads.deployment import DeploymentController
from orchestrator.controllers.workloads.replicaset import ReplicaSetController
from orchestrator.controllers.workloads.statefulset import StatefulSetController
from tests.controllers.harness import ControllerHarness, bare_pod, replicaset
from tests.controllers.views import view

SCALED = [(REPLICASETS, ReplicaSetController), (STATEFULSETS, StatefulSetController)]


async def create_workload(harness, kind, *controllers):
    for controller in controllers:
        await harness.start_controller(controller)
    spec = replicaset(replicas=1)["spec"]
    if kind is JOBS:
        spec = {"template": spec["template"]}
        spec["template"]["spec"]["restartPolicy"] = "OnFailure"
    manifest = {"apiVersion": kind.api_version, "kind": kind.kind, "metadata": {"name": "web"}, "spec": spec}
    await harness.client.create(kind, manifest, "default")
    await harness.settle()


async def count_reconciles(harness, change):
    """The reconciles of the first controller that follow ``change``."""
    before = harness.actors[0].statistics().reconciled
    await change
    await harness.settle()
    return harness.actors[0].statistics().reconciled - before


async def bind_pod(harness):
    [pod] = await harness.objects(PODS)
    binding = {"metadata": {"name": pod["metadata"]["name"]}, "target": {"name": "node-1"}}
    await harness.client.create_sub(PODS, pod["metadata"]["name"], "default", "binding", binding)


@pytest.mark.parametrize(("kind", "controller"), [*SCALED, (JOBS, JobController)])
async def test_the_binding_of_a_pod_does_not_wake_its_workload(kind, controller):
    async with ControllerHarness.start() as harness:
        await create_workload(harness, kind, controller)
        assert await count_reconciles(harness, bind_pod(harness)) == 0


async def test_a_pod_without_an_address_does_not_wake_its_service():
    async with ControllerHarness.start() as harness:
        await harness.start_controller(EndpointsController)
        pod = bare_pod("web-0", {"app": "web"})
        spec = {"selector": {"app": "web"}, "ports": [{"port": 80}]}
        await harness.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": spec}, "default")
        await harness.settle()
        assert await count_reconciles(harness, harness.client.create(PODS, pod)) == 0
        assert await count_reconciles(harness, harness.make_ready())
        assert (await harness.client.get(ENDPOINTS, "web", "default"))["subsets"]


@pytest.mark.parametrize(("kind", "controller"), [*SCALED, (DEPLOYMENTS, DeploymentController)])
async def test_a_final_status_causes_no_reconcile_but_a_foreign_status_does(kind, controller):
    async with ControllerHarness.start() as harness:
        await create_workload(harness, kind, controller, *([ReplicaSetController] if kind is DEPLOYMENTS else []))
        assert await count_reconciles(harness, harness.make_ready()) == 1
        await harness.client.patch(kind, "web", "default", {"status": {"replicas": 7}}, subresource="status")
        await harness.settle()
        assert (await harness.client.get(kind, "web", "default"))["status"]["replicas"] == 1


async def test_the_event_of_a_final_status_wakes_a_reconcile_that_waits_for_it():
    lag = STALE_SECONDS / 10
    async with ControllerHarness.start(lag_seconds=lag) as harness:
        await create_workload(harness, REPLICASETS, ReplicaSetController)
        await harness.make_ready()
        await harness.system.clock.sleep(1.5 * lag)  # The status is written, and its event is under way.
        before = harness.actors[0].statistics().reconciled
        harness.actors[0].queue.add("default/web")
        await harness.system.clock.sleep(2 * lag)
        assert harness.actors[0].statistics().reconciled == before + 1


@pytest.mark.parametrize(
    ("old_revision", "generation", "replicas", "keys"),
    [(1, 1, 1, ()), (2, 1, 1, ("a",)), (1, 2, 1, ("a",)), (1, 1, 2, ("a",))],
)
def test_only_the_expected_write_is_ignored_and_only_once(old_revision, generation, replicas, keys):
    stored = {"metadata": {"name": "a", "generation": 1}}
    old = view(stored, old_revision)
    new = view({"metadata": {"name": "a", "generation": generation}, "status": {"replicas": replicas}}, 3)
    statuses = FinalStatuses()
    statuses.expect(view(stored, 1), {"replicas": 1})
    assert statuses.list_own_keys(old, new) == keys
    assert statuses.list_own_keys(old, new) == ("a",)
