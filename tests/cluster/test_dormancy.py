"""Informers and controllers start with the first object of their kinds, and nobody can tell the difference."""

import pytest

from orchestrator import Cluster, Controller
from orchestrator.client import kinds, requests
from orchestrator.client.metrics.components import collect_local_metrics, list_components
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.controllers import WatchedKind, own_keys
from orchestrator.controllers.framework.dormant import DormantController
from orchestrator.controllers.registry import CONTROLLERS
from orchestrator.embedding.faults import CutWatches, Lag, Refuse
from orchestrator.embedding.verbs import get_runtime
from orchestrator.store.protocol import Refusal, WatchEnded
from tests.cluster.objects import deployment, is_rolled_out

INFORMER = "informers/informer-deployments.apps"
CONTROLLER = "control-plane/controllers/deployment"


def build_object(kind, name, **metadata):
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": "default", **metadata}}


def list_dormant_controllers(cluster):
    return {each.context.path for each in list_components(cluster.system) if isinstance(each, DormantController)}


async def roll_out(cluster):
    await cluster.apply(deployment(replicas=1))
    await cluster.wait("deployment/web", is_rolled_out)


async def test_the_first_object_starts_the_informer_and_the_controller_of_its_kind():
    async with Cluster(nodes=1) as cluster:
        await cluster.advance(minutes=5)
        assert INFORMER not in cluster.system.cells
        assert CONTROLLER in list_dormant_controllers(cluster)
        await roll_out(cluster)
        assert INFORMER in cluster.system.cells
        assert CONTROLLER not in list_dormant_controllers(cluster)
        assert "control-plane/controllers/cronjob" in list_dormant_controllers(cluster)


async def test_dormant_and_running_controllers_report_the_same_metrics():
    async with Cluster(nodes=1) as cluster:
        samples = {metrics.path: metrics.samples for metrics in collect_local_metrics(cluster.system)}
    of_controllers = [samples[f"control-plane/controllers/{entry.name}"] for entry in CONTROLLERS]
    assert len({tuple(sample.metric for sample in each) for each in of_controllers}) == 1


async def test_each_controllers_actor_has_the_kind_of_its_class():
    async with Cluster(nodes=1) as cluster:
        await roll_out(cluster)
        for entry in CONTROLLERS:
            assert cluster.system.cells[f"control-plane/controllers/{entry.name}"].kind == entry.controller.__name__


@pytest.mark.parametrize("path", [INFORMER, CONTROLLER, "kinds", "informers", "server/store", "server/apiserver"])
async def test_the_first_object_is_reconciled_after_a_crash(path):
    async with Cluster(nodes=1) as cluster:
        assert await cluster.faults.kill(path)
        await cluster.advance(1)
        await roll_out(cluster)


async def test_an_object_that_appears_while_the_monitor_restarts_is_reconciled():
    async with Cluster(nodes=1) as cluster:
        assert cluster.system.kill("kinds")
        await roll_out(cluster)


async def test_all_informers_start_when_a_snapshot_ends_the_watch_of_the_monitor():
    async with Cluster(nodes=1) as cluster:
        await cluster.system.ref("kinds").tell(WatchEnded(0, "", Refusal.COMPACTED, "this member got a snapshot"))
        await cluster.advance(1)
        assert INFORMER in cluster.system.cells


@pytest.mark.slow
async def test_the_objects_of_an_earlier_run_start_their_controller():
    async with Cluster(nodes=1) as first:
        await roll_out(first)
        log = get_runtime(first).memory
    second = ClusterRuntime(ClusterConfig(nodes=1, runtime="simulated"))
    second.memory = log
    async with second:
        await second.system.clock.sleep(1)
        assert CONTROLLER not in list_dormant_controllers(second)


async def test_a_fault_reaches_the_watch_of_an_empty_kind():
    async with Cluster(nodes=1) as cluster:
        assert await cluster.faults.do(CutWatches(resource="cronjobs"))


@pytest.mark.parametrize("fault", [Lag(seconds=1e9, kind="deploy*"), CutWatches(resource="deployments", silent=True)])
async def test_a_faulty_watch_holds_back_the_first_object(fault):
    async with Cluster(nodes=1, seed=1) as cluster:
        await cluster.faults.do(fault)
        await cluster.apply(deployment())
        await cluster.advance(5)
        assert await cluster.list("replicasets") == []


async def test_the_start_of_an_informer_does_not_use_up_a_fault():
    async with Cluster(nodes=1) as cluster:
        await cluster.faults.do(Refuse(code=500, verb="list", path="deployments", times=1))
        await roll_out(cluster)
        assert not get_runtime(cluster).links.is_healthy


async def test_a_controller_sees_the_first_object_of_a_kind_before_it_reconciles_a_later_change():
    secret_counts = []

    class Reader(Controller, kind=kinds.CONFIGMAPS):
        def watches(self):
            return [WatchedKind(self.kind, own_keys)]

        def reads(self):
            return {kinds.SECRETS: {}}

        async def reconcile(self, key):
            if key == "default/later":
                secret_counts.append(len(self.cache(kinds.SECRETS)))

    async with Cluster(nodes=1) as cluster:
        await cluster.run(Reader)
        await cluster.advance(1)
        secret, config_map = build_object("Secret", "first"), build_object("ConfigMap", "later")
        await cluster.client.batch(
            [requests.create(kinds.SECRETS, secret), requests.create(kinds.CONFIGMAPS, config_map)]
        )
        await cluster.advance(1)
    assert secret_counts == [1]


@pytest.mark.parametrize("policy", ["Orphan", "Background", "Foreground"])
async def test_the_first_object_of_a_kind_follows_the_immediate_deletion_of_its_owner(policy):
    async with Cluster(nodes=1) as cluster:
        owner = await cluster.client.create(kinds.CONFIGMAPS, build_object("ConfigMap", "owner"))
        reference = {"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": owner["metadata"]["uid"]}
        creation = requests.create(kinds.SECRETS, build_object("Secret", "first", ownerReferences=[reference]))
        await cluster.client.batch(
            [creation, requests.delete(kinds.CONFIGMAPS, "owner", "default", propagation=policy)]
        )
        await cluster.advance(1)
        assert await cluster.find("configmap/owner") is None
        assert (await cluster.find("secret/first") is not None) == (policy == "Orphan")


async def test_the_cache_of_an_empty_kind_catches_up_on_request():
    async with Cluster(nodes=1) as cluster:
        runtime = get_runtime(cluster)
        cache, revision = await runtime.informers.synced(kinds.CRONJOBS), runtime.get_revision()
        runtime.informers.request_progress(kinds.CRONJOBS)
        await cluster.advance(1)
        assert cache.revision >= revision
        assert not cache.relisted_at
