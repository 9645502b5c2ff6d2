"""The objects that the verbs return and accept, and the functions that users write for ``wait``."""

import asyncio
import copy
import json
import pickle

import pytest
import yaml
from kubernetes import client
from lightkube.models.meta_v1 import ObjectMeta
from lightkube.resources.core_v1 import ConfigMap

from orchestrator.embedding.fields import wrap_object
from podium import Cluster, StatusError, Unmet
from tests.embedding.manifests import POD, WEB

pytestmark = pytest.mark.dev_packages

SETTINGS = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}, "data": {"a": "1", "b": "2"}}
DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: sites.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: sites, kind: Site}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {}
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
"""
SITE = {"apiVersion": "example.com/v1", "kind": "Site", "metadata": {"name": "shop"}, "spec": {"size": 1}}


@pytest.fixture
async def cluster():
    async with Cluster(nodes=1) as started:
        yield started


def test_assigning_and_deleting_an_attribute_changes_the_field():
    obj = wrap_object({"spec": {"replicas": 1, "paused": True}})
    obj.spec.replicas += 1
    obj.metadata = {"labels": {}}
    obj.metadata.labels.app = "web"
    del obj.spec.paused
    assert obj == {"spec": {"replicas": 2}, "metadata": {"labels": {"app": "web"}}}
    assert "replicas" in dir(obj.spec)
    with pytest.raises(AttributeError, match="'paused', found replicas"):
        del obj.spec.paused


@pytest.mark.parametrize("dump", [yaml.safe_dump, yaml.dump, json.dumps])
def test_an_object_is_dumped_like_a_dict(dump):
    assert dump(wrap_object(SETTINGS)) == dump(SETTINGS)


@pytest.mark.parametrize(
    "duplicate", [copy.copy, copy.deepcopy, lambda obj: obj.copy(), lambda obj: pickle.loads(pickle.dumps(obj))]
)
def test_a_copy_has_the_same_attributes(duplicate):
    duplicated = duplicate(wrap_object(SETTINGS))
    assert duplicated == SETTINGS
    assert duplicated.data.a == "1"


@pytest.mark.parametrize("convert", [lambda obj: obj, copy.deepcopy, dict, yaml.safe_dump])
async def test_changes_are_written_back_and_those_of_others_stay(cluster, convert):
    await cluster.apply(WEB)
    web = await cluster.patch("deployment/web", {"metadata": {"labels": {"old": "1"}}})
    await cluster.wait("deployment/web", "Available")
    await cluster.patch("deployment/web", {"metadata": {"labels": {"other": "1"}}})
    web.spec.replicas = 1
    del web.metadata.labels.old
    await cluster.apply(convert(web))
    stored = await cluster.get("deployment/web")
    assert (stored.spec.replicas, stored.metadata.labels) == (1, {"other": "1"})


async def test_listed_objects_share_nothing_and_write_back_only_their_changes(cluster):
    await cluster.apply([SETTINGS, SETTINGS | {"metadata": {"name": "twin"}}])
    *_, settings, twin = await cluster.list("configmaps")
    await cluster.patch("configmap/settings", {"data": {"b": "3"}})
    settings.metadata.managedFields[0].fieldsV1["f:data"]["f:a"].mark = True
    assert twin == await cluster.get("configmap/twin")
    settings.data.a = "4"
    await cluster.apply(pickle.loads(pickle.dumps(settings)))
    assert (await cluster.get("configmap/settings")).data == {"a": "4", "b": "3"}


async def test_one_object_is_written_back_several_times(cluster):
    [settings] = await cluster.apply(SETTINGS)
    for value in "231":
        settings.data.a = value
        await cluster.apply(settings)
        assert (await cluster.get("configmap/settings")).data.a == value


async def test_two_changes_of_one_field_conflict(cluster):
    [settings] = await cluster.apply(SETTINGS)
    await cluster.patch("configmap/settings", {"data": {"a": "theirs"}})
    settings.data.a = "mine"
    with pytest.raises(StatusError, match=r"data\.a changed after the object was read") as refused:
        await cluster.apply(settings)
    assert refused.value.code == 409


async def test_a_plain_copy_that_is_older_than_the_history_conflicts(cluster):
    [settings] = await cluster.apply(SETTINGS)
    await cluster.patch("configmap/settings", {"data": {"b": "theirs"}})
    await cluster.advance(minutes=15)
    settings.data.a = "mine"
    with pytest.raises(StatusError, match="too old; get the object again"):
        await cluster.apply(dict(settings))
    assert (await cluster.apply(settings))[0].data == {"a": "mine", "b": "theirs"}


async def test_an_unchanged_deleted_or_renamed_object_is_applied_whole(cluster):
    [saved] = await cluster.apply(SETTINGS)
    await cluster.patch("configmap/settings", {"data": {"a": "changed"}})
    assert (await cluster.apply(saved))[0].data == SETTINGS["data"]
    await cluster.delete("configmap/settings")
    assert (await cluster.apply(saved))[0].metadata.uid != saved.metadata.uid
    saved.metadata.name = "second"
    await cluster.apply(saved)
    assert (await cluster.get("configmap/second")).data == SETTINGS["data"]


async def test_a_node_is_written_back_and_a_misspelled_field_is_refused(cluster):
    [node] = await cluster.list("nodes")
    node.spec.unschedulable = True
    assert (await cluster.apply(node))[0].spec.unschedulable
    node.spec.provider_id = "x"
    with pytest.raises(StatusError, match="provider_id"):
        await cluster.apply(node)
    with pytest.raises(StatusError, match="provider_id"):
        await cluster.patch("node/node-1", {"spec": {"provider_id": "x"}})


@pytest.mark.parametrize("subresources", ["{}", "{status: {}}"])
async def test_the_status_of_a_custom_object_is_written(cluster, subresources):
    await cluster.apply(DEFINITION.replace("{}", subresources))
    [site] = await cluster.apply(SITE)
    site.spec.size, site.status = 2, {"hosts": ["a"]}
    await cluster.apply(site)
    await cluster.patch("site/shop", {"status": {"phase": "Up"}})
    await cluster.patch("site/shop", [{"op": "add", "path": "/status/hosts/-", "value": "b"}])
    stored = await cluster.get("site/shop")
    assert (stored.spec.size, stored.status) == (2, {"hosts": ["a", "b"], "phase": "Up"})


async def test_a_patch_merges_containers_by_name_and_reaches_subresources(cluster):
    [web] = await cluster.apply(WEB)
    [container] = web.spec.template.spec.containers
    template = {"spec": {"containers": [client.V1Container(name=container.name, image="new")]}}
    patched = await cluster.patch("deployment/web", {"spec": {"template": template}})
    assert patched.spec.template.spec.containers == [{**container, "image": "new"}]
    assert (await cluster.patch("deployment/web", {"spec": {"replicas": 0}}, subresource="scale")).kind == "Scale"


async def test_models_of_client_libraries_are_applied(cluster):
    probe = client.V1Probe(_exec=client.V1ExecAction(command=["true"]))
    spec = client.V1PodSpec(
        restart_policy="Never", containers=[client.V1Container(name="c", image="x", liveness_probe=probe)]
    )
    model = client.V1Pod(metadata=client.V1ObjectMeta(name="p"), spec=spec)
    pod, settings = await cluster.apply([model, ConfigMap(metadata=ObjectMeta(name="c"), data={"a_b": "1"})])
    assert (pod.spec.restartPolicy, pod.spec.containers[0].livenessProbe.exec.command) == ("Never", ["true"])
    assert settings.data == {"a_b": "1"}
    assert [obj.kind for obj in await cluster.apply(client.V1PodList(items=[model]))] == ["Pod"]


@pytest.mark.parametrize(
    "goal",
    [
        lambda pod: pod.status.podIP,
        lambda pod: pod["status"]["containerStatuses"][0]["ready"],
        lambda pod: len(pod.status.get("podIPs")) > 0,
        lambda pod: pod.status.get("podIP").startswith("10."),
        lambda pod: next(c for c in pod.status.get("conditions", []) if c.type == "Ready").status == "True",
    ],
)
async def test_a_goal_may_read_fields_that_do_not_exist_yet(cluster, goal):
    await cluster.faults.delay(1, "system:node:*")
    await cluster.apply(POD)
    assert goal(await cluster.wait("pod/one", goal))


async def test_a_field_that_never_appears_is_named_and_other_errors_are_raised(cluster):
    await cluster.apply(POD)
    with pytest.raises(Unmet, match=r"expected a field 'pod_ip', found .*podIP"):
        await cluster.wait("pod/one", lambda pod: pod.status.pod_ip, timeout=5)
    with pytest.raises(AttributeError, match="beginswith"):
        await cluster.wait("pod/one", lambda pod: pod.kind.beginswith("P"))


async def test_a_watch_keeps_unread_changes_longer_than_the_store(cluster):
    async with cluster.watch("secrets") as changes:
        for number in range(100):
            await cluster.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": f"s{number}"}})
        await cluster.advance(minutes=15)
        assert [(await anext(changes)).object.metadata.name for _ in range(100)] == [f"s{n}" for n in range(100)]
    assert [event async for event in changes] == []


async def test_a_watch_may_precede_the_definition_of_its_kind(cluster):
    changes = cluster.watch("sites")
    await cluster.pause(1)
    await cluster.apply(DEFINITION)
    await cluster.apply(SITE)
    assert (await anext(changes)).object.metadata.name == "shop"
    with pytest.raises(LookupError, match="sights"):
        await anext(cluster.watch("sights"))


async def test_a_forgotten_watch_ends(cluster):
    changes = cluster.watch("pods")
    await cluster.pause(1)
    [path] = [path for path in cluster.system.cells if "queueing" in path]
    del changes
    await cluster.pause(1)
    assert path not in cluster.system.cells


async def test_a_watch_outlasts_a_read_that_times_out(cluster):
    async with cluster.watch("pods") as changes:
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(anext(changes), 1)
        await cluster.apply(POD)
        assert (await anext(changes)).type == "ADDED"


async def test_goals_in_the_style_of_kubectl_or_of_assertions_work_or_are_explained(cluster):
    assert await cluster.wait("node/node-1", "condition=Ready")
    with pytest.raises(ValueError, match="pass a function"):
        await cluster.wait("node/node-1", "jsonpath={.kind}=Node")
    with pytest.raises(Unmet, match="it returns None"):
        await cluster.wait("node/node-1", lambda node: None, timeout=1)


def build_namespace_with_pod(**spec):
    spec["containers"] = [{"name": "main", "image": "app"}]
    return [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}},
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web", "namespace": "shop"}, "spec": spec},
    ]


async def test_apply_waits_for_the_default_account_of_a_new_namespace():
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.faults.refuse(500, verb="create", path="serviceaccounts", times=3)
        _, pod = await cluster.apply(build_namespace_with_pod())
        assert pod.spec.serviceAccountName == "default"


@pytest.mark.parametrize(("delays", "account"), [(True, "default"), (False, "mistyped")])
async def test_apply_does_not_wait_with_delays_or_for_another_account(delays, account):
    async with Cluster(nodes=0, clock="virtual", delays=delays) as cluster:
        started = cluster.system.clock.monotonic()
        with pytest.raises(StatusError, match=f'serviceaccount "{account}" not found'):
            await cluster.apply(build_namespace_with_pod(serviceAccountName=account))
        assert cluster.system.clock.monotonic() - started < 1
