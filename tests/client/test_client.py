"""The client's verbs, batches, events and elections over the mailbox."""

from typing import Any, ClassVar

import pytest

from actors import Actor, child
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client import requests
from orchestrator.client.client import Client
from orchestrator.client.election import LeaderElector
from orchestrator.client.kinds import CONFIGMAPS, EVENTS, LEASES
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.client.protocol import MAX_BATCH_REQUESTS, Identity, Request, Response
from orchestrator.client.recorder import (
    BURST,
    MAX_MESSAGE_CHARACTERS,
    MAX_RECORDS_PER_MESSAGE,
    InvolvedObject,
    build_event_record,
)
from tests.support.harness import InformerHarness


def make_config_map(name: str, **data: str) -> Object:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "default"}, "data": data}


async def test_each_verb_has_its_effect() -> None:
    async with InformerHarness.start() as harness:
        created = await harness.client.create(CONFIGMAPS, make_config_map("one", a="1"))
        assert created["metadata"]["uid"]
        created["data"] = {"a": "2"}
        await harness.client.update(CONFIGMAPS, created)
        await harness.client.patch(CONFIGMAPS, "one", "default", {"data": {"b": "3"}})
        assert (await harness.client.get(CONFIGMAPS, "one", "default"))["data"] == {"a": "2", "b": "3"}
        assert len((await harness.client.list(CONFIGMAPS, "default")).items) == 1
        await harness.client.delete_collection(CONFIGMAPS, "default")
        assert (await harness.client.list(CONFIGMAPS)).items == []


async def test_an_error_response_is_a_status_error() -> None:
    async with InformerHarness.start() as harness:
        with pytest.raises(StatusError) as caught:
            await harness.client.get(CONFIGMAPS, "none", "default")
        assert (caught.value.code, caught.value.reason) == (404, "NotFound")


async def test_an_update_of_an_old_revision_is_a_conflict() -> None:
    async with InformerHarness.start() as harness:
        created = await harness.client.create(CONFIGMAPS, make_config_map("one"))
        await harness.client.patch(CONFIGMAPS, "one", "default", {"data": {"b": "3"}})
        with pytest.raises(StatusError) as caught:
            await harness.client.update(CONFIGMAPS, created)
        assert caught.value.reason == "Conflict"


async def test_a_batch_has_a_response_for_each_request() -> None:
    async with InformerHarness.start() as harness:
        writes = [requests.create(CONFIGMAPS, make_config_map(name)) for name in ("a", "a", "b")]
        assert [response.code for response in await harness.client.batch(writes)] == [201, 409, 201]


async def test_a_large_batch_is_split_at_the_bound() -> None:
    sizes: list[int] = []

    class CountingTransport(MailboxTransport):
        async def batch(self, requests: list[Request]) -> list[Response]:
            sizes.append(len(requests))
            return await super().batch(requests)

    async with InformerHarness.start() as harness:
        transport = harness.client.transport
        assert isinstance(transport, MailboxTransport)
        client = Client(CountingTransport(transport.api, Identity("test")))
        writes = [
            requests.create(CONFIGMAPS, make_config_map(f"c{number}")) for number in range(MAX_BATCH_REQUESTS + 3)
        ]
        assert len(await client.batch(writes)) == MAX_BATCH_REQUESTS + 3
        assert sizes == [MAX_BATCH_REQUESTS, 3]


async def test_equal_events_are_counted_and_their_rate_is_limited() -> None:
    async with InformerHarness.start() as harness:
        involved = InvolvedObject("v1", "Pod", "default", "web", "uid-1")
        for _ in range(3):
            harness.recorder.event(involved, "Normal", "Started", "it runs")
            await harness.settle(1.0)
        (event,) = await harness.objects(EVENTS)
        assert (event["count"], event["reason"], event["involvedObject"]["uid"]) == (3, "Started", "uid-1")
        for number in range(100):
            harness.recorder.event(involved, "Warning", "Flood", f"number {number}")
        await harness.settle(1.0)
        assert len(await harness.objects(EVENTS)) == 1 + int(BURST)  # Warnings and normal Events have separate limits.


async def test_events_of_one_message_are_written_and_counted_separately() -> None:
    async with InformerHarness.start() as harness:
        involved_objects = [
            InvolvedObject("v1", "Pod", "default", f"p{number}", f"uid-{number}")
            for number in range(MAX_RECORDS_PER_MESSAGE + 3)
        ]
        records = [
            build_event_record(involved, "Normal", "Scheduled", "m" * (MAX_MESSAGE_CHARACTERS + 1))
            for involved in involved_objects
        ]
        harness.recorder.events([*records, records[0]])
        await harness.settle(1.0)
        events = await harness.objects(EVENTS)
        assert {event["involvedObject"]["name"] for event in events} == {involved.name for involved in involved_objects}
        assert sorted(event["count"] for event in events) == [1] * (len(involved_objects) - 1) + [2]
        assert {len(event["message"]) for event in events} == {MAX_MESSAGE_CHARACTERS}


class Leader(Actor):
    running: ClassVar[list[str]] = []

    def __init__(self, name: str) -> None:
        self.name = name

    async def start(self) -> None:
        Leader.running.append(self.name)

    async def receive(self, message: Any) -> None: ...

    async def stop(self, exit: Any) -> None:
        Leader.running.remove(self.name)


async def test_one_candidate_leads_and_another_follows_when_it_dies() -> None:
    Leader.running.clear()
    async with InformerHarness.start() as harness:
        for name in ("one", "two"):
            spec = child(Leader, name)
            await harness.system.spawn(
                child(LeaderElector, harness.client, "kube-system", "lock", name, spec), name=name
            )
        await harness.settle(5.0)
        assert len(Leader.running) == 1
        await harness.client.patch(LEASES, "lock", "kube-system", {"spec": {"holderIdentity": "ghost"}})
        await harness.settle(5.0)
        assert Leader.running == []
        await harness.settle(30.0)
        assert len(Leader.running) == 1
