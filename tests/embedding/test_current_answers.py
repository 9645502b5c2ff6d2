"""Waits and reports do not answer from an outdated or unsettled state."""

from datetime import timedelta

import pytest

from orchestrator import Behaviour, Cluster, Controller, RequeueAfter, Rule, SetCondition, Unmet
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.embedding.faults import Compact, Lag
from orchestrator.embedding.objects.changes import ChangeTracker
from orchestrator.embedding.verbs import get_runtime
from tests.diagnostics.situations import workload
from tests.embedding.forks.objects import DEFINITION, build

pytestmark = pytest.mark.slow
DATABASES = DEFINITION.replace("PLURAL", "databases").replace("KIND", "Database")


def build_database(size):
    return build("Database", "shop", "example.com/v1", spec={"size": size})


async def test_the_status_of_an_earlier_generation_meets_no_goal():
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.apply(DATABASES)
        await cluster.apply(build_database(1))
        status = {"observedGeneration": 1, "phase": "Ready", "conditions": [{"type": "Ready", "status": "True"}]}
        kind = await cluster.kind("databases")
        await cluster.client.patch(kind, "shop", "default", {"status": status}, subresource="status")
        goals = ("Ready", "phase=Ready", lambda shop: shop.status.phase == "Ready")
        for goal in goals:
            await cluster.wait("database/shop", goal, timeout=1)
        await cluster.apply(build_database(2))
        for goal in goals:
            with pytest.raises(Unmet, match="has not reported on its last change"):
                await cluster.wait("database/shop", goal, timeout=1)
        for goal in ("exists", lambda shop: shop.spec.size == 2, lambda shop: shop.status.observedGeneration == 1):
            await cluster.wait("database/shop", goal, timeout=1)
        assert "has not reported on the change yet" in await cluster.why("database/shop")


async def test_a_function_sees_the_status_of_a_workload_after_its_last_change():
    async with Cluster(clock="virtual") as cluster:
        await cluster.apply(workload(more="replicas: 1"))
        await cluster.wait("deployment/web", "Available")
        await cluster.faults.do(Lag(5.0))
        await cluster.apply(workload(more="replicas: 2"))
        web = await cluster.wait("deployment/web", lambda web: web.status.replicas >= 1)
        assert web.status.observedGeneration == 2


async def test_the_condition_of_a_plan_counts_once_the_plan_has_set_it_for_the_last_change():
    class Databases(Controller, kind="databases.example.com/v1"):
        def plan(self, database, observed, now):
            size = database.spec["size"]
            assert size < 4
            return RequeueAfter(timedelta(hours=1)) if size == 3 else SetCondition("Ready", True, f"Size{size}")

    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.apply(DATABASES)
        await cluster.run(Databases)
        await cluster.faults.do(Lag(0.5))
        for size, reason in ((1, "Size1"), (2, "Size2")):
            await cluster.apply(build_database(size))
            assert (await cluster.wait("database/shop")).status.conditions[0].reason == reason
        for size in (3, 4):
            await cluster.apply(build_database(size))
            with pytest.raises(Unmet, match="has not reported on its last change"):
                await cluster.wait("database/shop", timeout=1)
            assert "has not reported on the change yet" in await cluster.why("database/shop")


async def test_an_object_that_cannot_be_read_does_not_count_as_deleted():
    async with Cluster(nodes=0, clock="virtual") as cluster:
        cluster.client = get_runtime(cluster).client_for(ADMIN_IDENTITY)  # Faults hit this client.
        await cluster.faults.refuse(503, path="namespaces")
        with pytest.raises(Unmet, match="it cannot be read"):
            await cluster.wait("namespace/default", "deleted", timeout=1)


async def test_settle_waits_for_a_controller_that_is_at_work():
    class Slow(Controller, kind="secrets"):
        async def reconcile(self, key):
            await self.context.clock.sleep(20.0)

    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.run(Slow)
        await cluster.apply(build("Secret", "a"))
        with pytest.raises(Unmet, match="slow is still at work"):
            await cluster.settle(timeout=10)
        await cluster.settle()
        assert cluster.age() >= 20


async def test_settle_waits_for_delayed_watch_events():
    async with Cluster(clock="virtual") as cluster:
        await cluster.settle()
        await cluster.faults.do(Lag(10.0))
        await cluster.apply(workload(more="replicas: 1"))
        await cluster.settle()
        assert (await cluster.get("deployment/web")).status.readyReplicas == 1


async def test_changes_of_a_copy_include_evictions_and_slow_rollouts_or_are_refused():
    rules = [Rule(Behaviour(start_seconds=60), image="slow:*")]
    async with Cluster(nodes=2, clock="virtual", behaviours=rules) as cluster:
        await cluster.apply(workload(more="replicas: 2\n  minReadySeconds: 20"))
        await cluster.wait("deployment/web", "Available")
        async with cluster.fork() as copy:
            await copy.apply(workload(more="replicas: 2\n  minReadySeconds: 20", image="slow:1"))
            (line,) = await copy.changes()
            assert line.startswith("deployment default/web: 2 ready")
            assert line.endswith("2 replaced")
            node = (await copy.list("pods"))[0].spec.nodeName
            await copy.faults.partition(node)
            with pytest.raises(Unmet, match="awaits its eviction"):
                await copy.changes(within=100)
            (line,) = await copy.changes()
            assert line.startswith("deployment default/web: 2 ready")
            running = [pod for pod in await copy.list("pods") if "deletionTimestamp" not in pod.metadata]
            assert node not in {pod.spec.nodeName for pod in running}


async def test_a_workload_is_not_available_with_a_pod_that_was_just_deleted():
    async with Cluster(clock="virtual") as cluster:
        await cluster.apply(workload(more="replicas: 1"))
        await cluster.wait("deployment/web", "Available")
        (old,) = await cluster.list("pods")
        await cluster.faults.do(Lag(5.0))
        await cluster.delete(f"pod/{old.metadata.name}")
        await cluster.wait("deployment/web", "Available")
        assert [pod.status.phase for pod in await cluster.list("pods") if pod.metadata.uid != old.metadata.uid] == [
            "Running"
        ]


@pytest.mark.parametrize("is_compacted", [False, True])
async def test_settle_sees_net_changes_but_no_heartbeats(is_compacted):
    async with Cluster(nodes=1, clock="virtual") as cluster:

        async def apply(name, value="old"):
            await cluster.apply(
                {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"a": value}}
            )

        for name in ("kept", "updated", "deleted"):
            await apply(name)
        await cluster.advance(15)  # Past the Events of the new node.
        tracker = ChangeTracker(cluster._runtime.store.ask)
        assert await tracker.take_changed_keys() is None
        if is_compacted:
            await apply("before-compaction")
            await cluster.faults.do(Compact())
            assert await tracker.take_changed_keys() is None
        for name in ("updated", "created", "transient"):
            await apply(name, "new")
        for name in ("deleted", "transient"):
            await cluster.delete(f"configmap/{name}")
        assert {key.rpartition("/")[2] for key in await tracker.take_changed_keys()} == {
            "updated",
            "created",
            "deleted",
        }
        await cluster.advance(15)
        assert await tracker.take_changed_keys() == set()
