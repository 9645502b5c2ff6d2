"""What an object has caused ends with the object, and what others still need stays."""

import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.client import requests
from orchestrator.client.cache import MutableCache
from orchestrator.client.kinds import CONFIGMAPS, Kind
from orchestrator.controllers.framework.freshness import PRUNE_KEYS, FreshnessTracker
from orchestrator.embedding import request_log
from orchestrator.embedding.injection.active_faults import ClientCall
from orchestrator.embedding.verbs import get_runtime
from orchestrator.scheduler.constraints.taints import Taint
from orchestrator.scheduler.node_info import NodeInfo
from orchestrator.scheduler.snapshot import Snapshot
from podium import Behaviour, Cluster, Rule
from tests.controllers.harness import bare_pod

WIDGETS = Kind("a.test", "v1", "widgets", "Widget")
INFORMER = "informers/informer-widgets.a.test"
DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.a.test}
spec:
  group: a.test
  scope: Namespaced
  names: {plural: widgets, kind: Widget}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
"""
POLICY = """
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: a}
spec:
  paramKind: {apiVersion: a.test/v1, kind: Widget}
  matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [secrets]}]}
  validations: [{expression: "false", messageExpression: string(params.metadata.uid)}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: a}
spec: {policyName: a, validationActions: [Deny], paramRef: {name: a, parameterNotFoundAction: Allow}}
"""


def build_object(kind, api_version="v1", **metadata):
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": "a", **metadata}}


async def define_widget(cluster):
    await cluster.apply(DEFINITION)
    await cluster.advance(seconds=10)
    [widget] = await cluster.apply(build_object("Widget", "a.test/v1"))
    await cluster.advance(seconds=10)
    return widget["metadata"]["uid"]


async def delete_definition(cluster, seconds=90):
    await cluster.delete("crd/widgets.a.test")
    await cluster.advance(seconds=seconds)


@pytest.mark.parametrize("seconds", [10, 90])
async def test_dependents_are_collected_each_time_that_a_definition_is_deleted(seconds):
    async with Cluster(nodes=0, clock="virtual") as cluster:
        for _ in range(2):
            owner = {"apiVersion": "a.test/v1", "kind": "Widget", "name": "a", "uid": await define_widget(cluster)}
            await cluster.apply(build_object("Secret", ownerReferences=[owner]))
            await cluster.advance(seconds=90)
            assert await cluster.list("secrets")
            await delete_definition(cluster, seconds)
            assert not await cluster.list("secrets")
            assert (INFORMER in cluster.system.cells) == (seconds < 60)


async def test_a_restarted_collector_ends_the_informer_of_a_deleted_definition():
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await define_widget(cluster)
        await delete_definition(cluster, 10)
        assert cluster.system.kill(next(path for path in cluster.system.cells if "garbage" in path))
        await cluster.advance(seconds=90)
        assert INFORMER not in cluster.system.cells


async def test_a_cache_that_a_controller_holds_outlives_its_definition():
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await define_widget(cluster)
        cache = await get_runtime(cluster).informers.cache(WIDGETS)
        await delete_definition(cluster)
        assert await define_widget(cluster) == cache.get("default", "a").uid


async def test_a_quota_follows_a_kind_that_is_defined_again():
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await define_widget(cluster)
        await cluster.apply(build_object("ResourceQuota") | {"spec": {"hard": {"count/widgets.a.test": "1"}}})
        await cluster.advance(seconds=1)
        await delete_definition(cluster)
        assert INFORMER not in cluster.system.cells
        await define_widget(cluster)
        await cluster.delete("widget/a")
        await cluster.advance(seconds=2)
        assert (await cluster.get("resourcequota/a"))["status"]["used"] == {"count/widgets.a.test": "0"}


async def test_parameters_are_mirrored_only_while_their_kind_is_defined():
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.apply(POLICY)
        for _ in range(2):
            with pytest.raises(StatusError, match=await define_widget(cluster)):
                await cluster.apply(build_object("Secret"))
            await delete_definition(cluster)
            assert WIDGETS.prefix not in cluster.system.cells["server/apiserver"].actor._mirror.prefixes


async def test_the_logs_of_a_deleted_node_are_dropped():
    async with Cluster(nodes=0, clock="virtual", behaviours=[Rule(Behaviour(log_lines=("a",)))]) as cluster:
        world = get_runtime(cluster).node_factory.simulation.world
        await cluster.apply([build_object("Node"), bare_pod("a", {"a": "b"})])
        await cluster.wait("pod/a")
        assert world.logs
        await cluster.delete("node/a")
        await cluster.advance(seconds=1)
        assert world.logs == world.labels == {}


def test_the_scheduler_forgets_the_taints_labels_and_resources_of_deleted_nodes():
    snapshot = Snapshot()
    for name in map(str, range(20)):
        snapshot.set_node(NodeInfo(name, {"zone": name}, (Taint(name, "", "NoSchedule"),), False, {name: 7}, {}))
        snapshot.remove_node(str(int(name) - 1))
        column = snapshot.columns[name]
        assert snapshot.domains("zone")[column] == snapshot.label("zone").values[name]
        assert snapshot.taint_ids[column] == snapshot.taint_sets[snapshot.facts[column].taints]
        assert snapshot.allocatable(name)[column] == 7
    assert max(map(len, (snapshot.taint_sets, snapshot.label("zone").values, snapshot.resources))) < 10


async def test_only_unmet_expectations_of_a_controller_stay():
    cache = MutableCache(CONFIGMAPS)
    tracker, cache.revision = FreshnessTracker(None, CONFIGMAPS, {CONFIGMAPS.label: cache}), 1
    tracker.expect("unmet", CONFIGMAPS, 10**9)
    for number in range(8 * PRUNE_KEYS):
        tracker.expect(str(number), CONFIGMAPS, cache.revision + 1)
        cache.revision += 1
    assert len(tracker.list_unconfirmed_keys()) < 3 * PRUNE_KEYS
    assert not await tracker.is_fresh("unmet")


def test_the_request_log_drops_only_the_oldest_large_bodies(monkeypatch):
    monkeypatch.setattr(request_log, "MAX_LARGE_BYTES", 50_000)
    log = request_log.RequestLog()
    for size in (1, 20_000, 20_000, 20_000):
        request = requests.create(CONFIGMAPS, build_object("ConfigMap") | {"data": {"a": "x" * size}}, "default")
        log.add(0.0, ClientCall("a", [request], is_https=True), 201, request)
    assert [logged.body is not None for logged in log.find("*", "*", "*")] == [True, False, True, True]
