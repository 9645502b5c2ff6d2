"""The guarantees of an API server to mailbox clients, tested on the fake one and on the real one with a store."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest

from actors import Actor, Ref, System, child
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.server import ApiServer
from orchestrator.client import requests
from orchestrator.client.client import Client
from orchestrator.client.kinds import CONFIGMAPS, DEPLOYMENTS
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.client.protocol import Identity, ResponseDetail
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.protocol import Changes
from orchestrator.store.store import Store
from tests.client.fake import FakeApi
from tests.controllers.harness import deployment

SERVERS = pytest.mark.parametrize("server", ["fake", "real"])


@asynccontextmanager
async def start_server(server: str) -> AsyncIterator[tuple[System, Client]]:
    async with System(seed=1) as system:
        if server == "fake":
            ref: Ref[Any] = await system.spawn(FakeApi, name="api")
        else:
            store = await system.spawn(child(lambda: Store(MemoryLog())), name="store")
            ref = await system.spawn(child(lambda: ApiServer(store, ServerConfig())), name="api")
        yield system, Client(MailboxTransport(ref, Identity("admin", ("system:masters",))))


def make_config_map(name: str, **metadata: Any) -> Object:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "default", **metadata}}


class Watcher(Actor):
    def __init__(self) -> None:
        self.frames: list[Changes] = []

    async def receive(self, message: Any) -> None:
        self.frames.append(message)

    @property
    def events(self) -> list[tuple[bool, str]]:
        return [(event.deleted, event.value.key) for frame in self.frames for event in frame.events]


@SERVERS
async def test_a_created_object_has_a_uid_a_time_and_a_growing_revision(server: str) -> None:
    async with start_server(server) as (_, client):
        first = await client.create(CONFIGMAPS, make_config_map("one"))
        second = await client.create(CONFIGMAPS, make_config_map("two"))
        assert first["metadata"]["uid"] != second["metadata"]["uid"]
        assert first["metadata"]["creationTimestamp"]
        assert int(second["metadata"]["resourceVersion"]) > int(first["metadata"]["resourceVersion"]) > 0


@SERVERS
async def test_generate_name_makes_a_unique_name(server: str) -> None:
    async with start_server(server) as (_, client):
        obj = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"generateName": "web-"}}
        created = [await client.create(CONFIGMAPS, obj, "default") for _ in range(3)]
        names = {config_map["metadata"]["name"] for config_map in created}
        assert len(names) == 3
        assert all(name.startswith("web-") and len(name) == 9 for name in names)


@SERVERS
async def test_errors_have_a_code_and_a_reason(server: str) -> None:
    async with start_server(server) as (_, client):
        created = await client.create(CONFIGMAPS, make_config_map("one"))
        reasons = []
        for attempt in (
            client.create(CONFIGMAPS, make_config_map("one")),
            client.get(CONFIGMAPS, "none", "default"),
            client.update(CONFIGMAPS, {**created, "metadata": {**created["metadata"], "resourceVersion": "1"}}),
            client.delete(CONFIGMAPS, "one", "default", uid="another"),
        ):
            with pytest.raises(StatusError) as caught:
                await attempt
            reasons.append(caught.value.reason)
        assert reasons == ["AlreadyExists", "NotFound", "Conflict", "Conflict"]


@SERVERS
async def test_spec_and_status_are_separate_and_only_spec_changes_the_generation(server: str) -> None:
    async with start_server(server) as (_, client):
        created = await client.create(DEPLOYMENTS, deployment())
        assert created["metadata"]["generation"] == 1
        written = await client.update_status(
            DEPLOYMENTS, {**created, "spec": {**created["spec"], "replicas": 9}, "status": {"replicas": 2}}
        )
        assert (written["spec"]["replicas"], written["status"]["replicas"]) == (3, 2)
        assert written["metadata"]["generation"] == 1
        scaled = await client.patch(DEPLOYMENTS, "web", "default", {"spec": {"replicas": 5}})
        assert (scaled["metadata"]["generation"], scaled["status"]["replicas"]) == (2, 2)


@SERVERS
async def test_an_object_exists_until_its_last_finalizer_is_removed(server: str) -> None:
    async with start_server(server) as (_, client):
        await client.create(CONFIGMAPS, make_config_map("held", finalizers=["example.com/hold"]))
        await client.delete(CONFIGMAPS, "held", "default")
        assert (await client.get(CONFIGMAPS, "held", "default"))["metadata"]["deletionTimestamp"]
        await client.patch(CONFIGMAPS, "held", "default", {"metadata": {"finalizers": None}})
        with pytest.raises(StatusError):
            await client.get(CONFIGMAPS, "held", "default")


@SERVERS
async def test_the_propagation_policy_of_a_delete_becomes_a_finalizer(server: str) -> None:
    async with start_server(server) as (_, client):
        await client.create(CONFIGMAPS, make_config_map("one"))
        await client.delete(CONFIGMAPS, "one", "default", propagation="Foreground")
        metadata = (await client.get(CONFIGMAPS, "one", "default"))["metadata"]
        assert metadata["finalizers"] == ["foregroundDeletion"]


@SERVERS
async def test_a_write_that_changes_nothing_keeps_the_revision(server: str) -> None:
    async with start_server(server) as (_, client):
        created = await client.create(CONFIGMAPS, make_config_map("one", labels={"a": "b"}))
        patched = await client.patch(CONFIGMAPS, "one", "default", {"metadata": {"labels": {"a": "b"}}})
        assert patched["metadata"]["resourceVersion"] == created["metadata"]["resourceVersion"]


@SERVERS
async def test_a_watch_from_the_revision_of_a_list_has_no_gaps_and_no_duplicates(server: str) -> None:
    async with start_server(server) as (system, client):
        await client.create(CONFIGMAPS, make_config_map("before"))
        listing = await client.list(CONFIGMAPS, "default")
        await client.create(CONFIGMAPS, make_config_map("between"))
        watcher = Watcher()
        ref = await system.spawn(lambda: watcher)
        request = requests.watch(CONFIGMAPS, "default", revision=listing.revision)
        subscription = await client.transport.watch(request, ref, "tag")
        await client.create(CONFIGMAPS, make_config_map("after"))
        await client.delete(CONFIGMAPS, "before", "default")
        await system.clock.sleep(1.0)
        prefix = "core/configmaps/default/"
        assert watcher.events == [(False, prefix + "between"), (False, prefix + "after"), (True, prefix + "before")]
        assert {frame.tag for frame in watcher.frames} == {"tag"}
        await subscription.close()
        await system.clock.sleep(0.1)
        await client.create(CONFIGMAPS, make_config_map("unseen"))
        await system.clock.sleep(1.0)
        assert len(watcher.events) == 3


@SERVERS
async def test_a_list_is_filtered_by_selectors(server: str) -> None:
    async with start_server(server) as (_, client):
        await client.create(CONFIGMAPS, make_config_map("one", labels={"app": "web"}))
        await client.create(CONFIGMAPS, make_config_map("two", labels={"app": "db"}))
        by_label = await client.list(CONFIGMAPS, "default", labels="app in (web)")
        by_field = await client.list(CONFIGMAPS, "default", fields="metadata.name=two")
        names = [[obj["metadata"]["name"] for obj in listing.objects()] for listing in (by_label, by_field)]
        assert names == [["one"], ["two"]]


@SERVERS
async def test_a_batch_can_return_revisions_without_objects(server: str) -> None:
    async with start_server(server) as (_, client):
        writes = [
            requests.create(CONFIGMAPS, make_config_map(name), want=ResponseDetail.REVISION) for name in ("a", "b", "a")
        ]
        responses = await client.batch(writes)
        assert [response.code for response in responses] == [201, 201, 409]
        assert responses[0].object is None
        assert responses[1].revision > responses[0].revision > 0
