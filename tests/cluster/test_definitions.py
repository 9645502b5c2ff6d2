"""Custom kinds in a whole cluster: established, served, owned, collected, and gone with their definition."""

from typing import Any

import pytest

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import CONFIGMAPS, CUSTOMRESOURCEDEFINITIONS, NAMESPACES, Kind
from orchestrator.cluster.host.ports import find_free_port
from orchestrator.embedding import Cluster
from tests.api.custom.definitions import crontab, definition

pytestmark = pytest.mark.slow

CRONTABS = Kind("stable.example.com", "v1", "crontabs", "CronTab")
BETA = Kind("stable.example.com", "v1beta1", "crontabs", "CronTab")


def new_definition(**names: Any) -> Object:
    crd = definition(**names)
    del crd["status"], crd["metadata"]["uid"]
    return crd


def get_condition(obj: Object | None, condition_type: str) -> Object:
    conditions = ((obj or {}).get("status") or {}).get("conditions") or ()
    return next((entry for entry in conditions if entry["type"] == condition_type), {})


async def create_established(cluster: Cluster, crd: Object) -> None:
    await cluster.client.create(CUSTOMRESOURCEDEFINITIONS, crd)
    name = crd["metadata"]["name"]
    await cluster.wait(f"crd/{name}", "Established")


async def test_an_object_of_a_new_kind_lives_like_any_other() -> None:
    async with Cluster(nodes=0) as cluster:
        with pytest.raises(StatusError, match="could not find the requested resource"):
            await cluster.client.create(CRONTABS, crontab())
        await create_established(cluster, new_definition())
        created = await cluster.client.create(CRONTABS, crontab())
        assert created["spec"]["image"] == "nginx"
        assert created["metadata"]["generation"] == 1
        with pytest.raises(StatusError, match="should be less than or equal to 10"):
            await cluster.client.patch(CRONTABS, "one", "default", {"spec": {"replicas": 11}})
        with pytest.raises(StatusError, match="cronSpec is immutable"):
            await cluster.client.patch(CRONTABS, "one", "default", {"spec": {"cronSpec": "1 1 1 1 1"}})
        created["status"] = {"replicas": 2, "unknown": 1}
        updated = await cluster.client.update_status(CRONTABS, created)
        assert updated["status"] == {"replicas": 2}
        assert updated["metadata"]["generation"] == 1
        beta = await cluster.client.get(BETA, "one", "default")
        assert beta["apiVersion"] == "stable.example.com/v1beta1"
        listed = await cluster.client.list(CRONTABS, "default", fields="spec.image=nginx")
        assert len(listed.items) == 1
        await cluster.client.delete(CRONTABS, "one", "default")
        assert not (await cluster.client.list(CRONTABS, "default")).items


async def test_a_new_definition_has_a_list_of_conditions_before_there_is_one() -> None:
    async with Cluster(nodes=0) as cluster:
        created = await cluster.client.create(CUSTOMRESOURCEDEFINITIONS, new_definition())
        assert created["status"]["conditions"] == []
        assert created["status"]["storedVersions"] == ["v1"]


async def test_two_definitions_cannot_have_one_name() -> None:
    async with Cluster(nodes=0) as cluster:
        await create_established(cluster, new_definition())
        other = new_definition(plural="others", singular="other", listKind="OtherList")
        await cluster.client.create(CUSTOMRESOURCEDEFINITIONS, other)
        name = "others.stable.example.com"
        crd = await cluster.wait(f"crd/{name}", lambda obj: bool(get_condition(obj, "NamesAccepted")))
        assert get_condition(crd, "NamesAccepted")["reason"] == "KindConflict"
        assert get_condition(crd, "NamesAccepted")["message"] == '"CronTab" is already in use'
        assert get_condition(crd, "Established")["status"] == "False"
        await cluster.client.delete(CUSTOMRESOURCEDEFINITIONS, "crontabs.stable.example.com")
        await cluster.wait(f"crd/{name}", "Established")


async def test_with_a_definition_its_objects_go_and_with_an_owner_what_it_owns() -> None:
    async with Cluster(nodes=0) as cluster:
        await create_established(cluster, new_definition())
        owner = await cluster.client.create(CRONTABS, crontab())
        reference = {"apiVersion": "stable.example.com/v1", "kind": "CronTab", "name": "one"}
        owned = {
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {
                "name": "owned",
                "namespace": "default",
                "ownerReferences": [reference | {"uid": owner["metadata"]["uid"]}],
            },
        }
        await cluster.client.create(CONFIGMAPS, owned)
        await cluster.client.delete(CUSTOMRESOURCEDEFINITIONS, "crontabs.stable.example.com")
        await cluster.wait("crd/crontabs.stable.example.com", "deleted")
        await cluster.wait("configmap/owned", "deleted")
        with pytest.raises(StatusError, match="could not find the requested resource"):
            await cluster.client.list(CRONTABS, "default")


async def test_with_a_definition_that_no_longer_serves_its_objects_they_go_too() -> None:
    async with Cluster(nodes=0) as cluster:
        await create_established(cluster, new_definition())
        await cluster.client.create(CRONTABS, crontab())
        stored_definition = await cluster.client.get(CUSTOMRESOURCEDEFINITIONS, "crontabs.stable.example.com")
        for version in stored_definition["spec"]["versions"]:
            version["served"] = False
        await cluster.client.update(CUSTOMRESOURCEDEFINITIONS, stored_definition)
        await cluster.delete("crd/crontabs.stable.example.com")
        await cluster.wait("crd/crontabs.stable.example.com", "deleted")
        await create_established(cluster, new_definition())
        assert await cluster.list("crontabs") == []


async def test_a_definition_goes_soon_after_the_finalizers_of_its_objects() -> None:
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await create_established(cluster, new_definition())
        obj = crontab()
        obj["metadata"]["finalizers"] = ["example.com/held"]
        await cluster.client.create(CRONTABS, obj)
        await cluster.client.delete(CUSTOMRESOURCEDEFINITIONS, "crontabs.stable.example.com")
        await cluster.pause(0.02)
        began = cluster.system.clock.monotonic()
        await cluster.client.patch(CRONTABS, "one", "default", {"metadata": {"finalizers": None}})
        await cluster.wait("crd/crontabs.stable.example.com", "deleted")
        assert cluster.system.clock.monotonic() - began < 0.15


async def test_a_definition_stays_while_its_objects_cannot_be_converted() -> None:
    """Otherwise they would be back with a new definition of the same name."""
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await create_established(cluster, new_definition())
        await cluster.client.create(CRONTABS, crontab())
        stored_definition = await cluster.client.get(CUSTOMRESOURCEDEFINITIONS, "crontabs.stable.example.com")
        webhook = {"clientConfig": {"url": f"https://127.0.0.1:{find_free_port()}"}, "conversionReviewVersions": ["v1"]}
        for version in stored_definition["spec"]["versions"]:
            version["storage"] = version["name"] == "v1beta1"
        converted = {
            **stored_definition,
            "spec": {**stored_definition["spec"], "conversion": {"strategy": "Webhook", "webhook": webhook}},
        }
        await cluster.client.update(CUSTOMRESOURCEDEFINITIONS, converted)
        await cluster.delete("crd/crontabs.stable.example.com")
        await cluster.advance(minutes=1)
        remaining = await cluster.client.get(CUSTOMRESOURCEDEFINITIONS, "crontabs.stable.example.com")
        remaining["spec"]["conversion"] = {"strategy": "None"}
        await cluster.client.update(CUSTOMRESOURCEDEFINITIONS, remaining)
        await cluster.wait("crd/crontabs.stable.example.com", "deleted")
        await create_established(cluster, new_definition())
        assert await cluster.list("crontabs") == []


async def test_a_namespace_takes_custom_objects_along() -> None:
    async with Cluster(nodes=0) as cluster:
        await create_established(cluster, new_definition())
        await cluster.client.create(NAMESPACES, {"metadata": {"name": "ops"}, "apiVersion": "v1", "kind": "Namespace"})
        obj = crontab()
        obj["metadata"]["namespace"] = "ops"
        await cluster.client.create(CRONTABS, obj)
        await cluster.client.delete(NAMESPACES, "ops")
        await cluster.wait("namespace/ops", "deleted")
        assert not (await cluster.client.list(CRONTABS)).items


async def test_a_restarted_server_serves_what_was_defined() -> None:
    async with Cluster(nodes=0) as cluster:
        await create_established(cluster, new_definition())
        await cluster.client.create(CRONTABS, crontab())
        await cluster.kill("server/apiserver")
        obj = await cluster.wait("crontab/one", "exists")
        assert obj is not None
        assert obj["spec"]["cronSpec"] == "* * * * */5"


async def test_a_definition_goes_with_its_owner() -> None:
    async with Cluster(nodes=0, clock="virtual") as cluster:
        (owner,) = await cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "tools"}})
        crd = new_definition()
        crd["metadata"]["ownerReferences"] = [owner_reference(owner)]
        await create_established(cluster, crd)
        await cluster.delete("namespace/tools")
        await cluster.wait("crd/crontabs.stable.example.com", "deleted")


async def test_objects_are_deleted_by_a_served_version_if_the_stored_one_is_not() -> None:
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await create_established(cluster, new_definition())
        owner = await cluster.client.create(CRONTABS, crontab())
        stored_definition = await cluster.client.get(CUSTOMRESOURCEDEFINITIONS, "crontabs.stable.example.com")
        stored_definition["spec"]["versions"][0]["served"] = False
        await cluster.client.update(CUSTOMRESOURCEDEFINITIONS, stored_definition)
        await cluster.settle()
        owned, other = crontab(), crontab()
        owned["metadata"] = {"name": "owned", "namespace": "default", "ownerReferences": [owner_reference(owner)]}
        other["metadata"] = {"name": "other", "namespace": "ops"}
        await cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "ops"}})
        for obj in (owned, other):
            await cluster.apply({**obj, "apiVersion": "stable.example.com/v1beta1"})
        await cluster.delete("crontab/one")
        await cluster.wait("crontab/owned", "deleted")
        await cluster.delete("namespace/ops")
        await cluster.wait("namespace/ops", "deleted")
        assert await cluster.list("crontabs", namespace=None) == []


def owner_reference(owner: Object) -> Object:
    identity = {"name": owner["metadata"]["name"], "uid": owner["metadata"]["uid"]}
    return {"apiVersion": owner["apiVersion"], "kind": owner["kind"], **identity}
