"""Namespace deletion and garbage collection reach the objects of aggregated APIs."""

from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from typing import Any

import pytest

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import APISERVICES, CONFIGMAPS, NAMESPACES, Kind
from orchestrator.client.protocol import Target, Verb
from orchestrator.controllers.accounts.namespace import NamespaceController
from orchestrator.controllers.api.aggregated_client import AggregatedClient
from orchestrator.controllers.api.garbage_collector import GarbageCollector
from tests.controllers.harness import ControllerHarness, delay_informer

GROUP = "wardle.example.com"
POLL = 35.0


class FlunderServer:
    """An aggregated API with one kind, opaque resource versions and pages of one object."""

    def __init__(self) -> None:
        self.objects: dict[str, Object] = {}
        self.is_available = True

    def add(self, name: str, namespace: str = "default", **metadata: Any) -> Object:
        self.objects[name] = {"name": name, "namespace": namespace, "uid": name, "resourceVersion": "v", **metadata}
        return {"apiVersion": f"{GROUP}/v1", "kind": "Flunder", "name": name, "uid": name}

    async def __call__(self, verb: Verb, target: Target, query: Mapping[str, str], body: Any) -> Object:
        if not self.is_available:
            raise errors.service_unavailable("service unavailable")
        if not target.resource:
            flunders = {"name": "flunders", "kind": "Flunder", "namespaced": True, "verbs": ["list", "watch", "delete"]}
            return {"resources": [flunders, {"name": "readings", "namespaced": True, "verbs": ["list"]}]}
        assert target.resource == "flunders"
        if verb == Verb.LIST:
            items = [item for item in self.objects.values() if target.namespace in ("", item["namespace"])]
            end = int(query.get("continue", 0)) + 1
            page = [{"metadata": item} for item in items[end - 1 : end]]
            return {"items": page, "metadata": {"continue": str(end) if end < len(items) else ""}}
        if target.name not in self.objects:
            raise errors.not_found(GROUP, "flunders", target.name)
        return {"metadata": self.objects[target.name]} if verb == Verb.GET else self._write(verb, target.name, body)

    def _write(self, verb: Verb, name: str, body: Object) -> Object:
        metadata, version = self.objects[name], self.objects[name]["resourceVersion"]
        if body["preconditions" if verb == Verb.DELETE else "metadata"].get("resourceVersion", version) != version:
            raise errors.conflict(GROUP, "flunders", name, "the object has been modified")
        change = {"deletionTimestamp": "2026-01-01T00:00:00Z"} if verb == Verb.DELETE else body["metadata"]
        metadata = {key: value for key, value in (metadata | change).items() if value is not None}
        self.objects[name] = metadata | {"resourceVersion": version + "+"}
        if "deletionTimestamp" in metadata and not metadata.get("finalizers"):
            del self.objects[name]
        return {}


@asynccontextmanager
async def start_with_flunders(controller: Any) -> AsyncIterator[tuple[ControllerHarness, FlunderServer]]:
    server = FlunderServer()
    async with ControllerHarness.start() as harness:
        spec = {"group": GROUP, "version": "v1", "service": {"namespace": "default", "name": "wardle"}}
        spec |= {"groupPriorityMinimum": 100, "versionPriority": 100}
        await harness.client.create(APISERVICES, {"metadata": {"name": f"v1.{GROUP}"}, "spec": spec})
        await harness.settle()
        # No Service leads to ``server``, so the API server's next check resets this status. The cache does not follow.
        status = {"conditions": [{"type": "Available", "status": "True"}]}
        await harness.client.patch(APISERVICES, f"v1.{GROUP}", "", {"status": status}, subresource="status")
        harness.informers = harness.create_informers(
            lambda informer: delay_informer(informer, 3600.0 if informer._cache.kind == APISERVICES else 0.0)
        )
        await harness.start_controller(controller, send_aggregated=server)
        yield harness, server


async def create_owner(harness: ControllerHarness) -> Object:
    owner = await harness.client.create(CONFIGMAPS, {"metadata": {"name": "owner", "namespace": "default"}})
    return {"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": owner["metadata"]["uid"]}


async def test_a_namespace_is_removed_after_its_aggregated_objects() -> None:
    async with start_with_flunders(NamespaceController) as (harness, server):
        server.add("plain", "team")
        server.add("guarded", "team", finalizers=["example.com/guard"])
        server.add("foreign")
        metadata = {"name": "team", "finalizers": ["example.com/observe"]}
        await harness.client.create(NAMESPACES, {"metadata": metadata, "spec": {"finalizers": ["kubernetes"]}})
        await harness.client.delete(NAMESPACES, "team")
        await harness.settle(10.0)
        assert sorted(server.objects) == ["foreign", "guarded"]
        namespace = await harness.client.get(NAMESPACES, "team")
        messages = [condition["message"] for condition in namespace["status"]["conditions"]]
        assert f"Some resources are remaining: flunders.{GROUP} has 1 resource instances" in messages
        del server.objects["guarded"]
        server.is_available = False
        await harness.settle(10.0)
        assert (await harness.client.get(NAMESPACES, "team"))["spec"]["finalizers"] == ["kubernetes"]
        server.is_available = True
        await harness.settle(10.0)
        assert not (await harness.client.get(NAMESPACES, "team"))["spec"].get("finalizers")


async def test_aggregated_objects_are_deleted_after_their_owners() -> None:
    async with start_with_flunders(GarbageCollector) as (harness, server):
        child = server.add("child", ownerReferences=[await create_owner(harness)])
        server.add("grandchild", ownerReferences=[child])
        server.add("unrelated")
        await harness.settle(POLL)
        assert len(server.objects) == 3
        await harness.client.delete(CONFIGMAPS, "owner", "default")
        await harness.settle(5.0)
        assert list(server.objects) == ["unrelated"]


async def test_an_aggregated_object_that_no_poll_has_seen_is_orphaned() -> None:
    async with start_with_flunders(GarbageCollector) as (harness, server):
        reference = await create_owner(harness)
        await harness.settle()
        server.add("child", ownerReferences=[reference])
        await harness.client.delete(CONFIGMAPS, "owner", "default", propagation="Orphan")
        await harness.settle(2 * POLL)
        assert await harness.objects(CONFIGMAPS) == []
        assert "ownerReferences" not in server.objects["child"]


async def test_dependents_outlive_an_outage_of_the_server_of_their_owner_but_not_the_owner() -> None:
    async with start_with_flunders(GarbageCollector) as (harness, server):
        metadata = {"name": "child", "namespace": "default", "ownerReferences": [server.add("owner")]}
        await harness.client.create(CONFIGMAPS, {"metadata": metadata})
        await harness.settle(POLL)
        server.is_available = False
        await harness.settle(4 * POLL)
        assert len(await harness.objects(CONFIGMAPS)) == 1
        server.is_available = True
        server.objects["owner"] = server.objects["owner"] | {
            "deletionTimestamp": "2026-01-01T00:00:00Z",
            "finalizers": ["foregroundDeletion"],
        }
        await harness.settle(POLL)
        assert (server.objects, await harness.objects(CONFIGMAPS)) == ({}, [])


async def test_an_invalid_response_counts_as_an_unavailable_server() -> None:
    async def send_invalid_list(*request: Any) -> Object:
        return {"items": ["text"]}

    with pytest.raises(errors.StatusError, match=f"{GROUP}/v1 sent an invalid response") as raised:
        await AggregatedClient(send_invalid_list).list_metadata(Kind(GROUP, "v1", "flunders", "Flunder"))
    assert raised.value.code == 503
