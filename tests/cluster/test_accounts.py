"""Every write in the store was requested by a component or a client, and components communicate only by encoded
messages."""

import types
from collections import Counter
from typing import Any

import pytest

from actors import Actor, Header, Message, System
from actors.codec import contiguous_body
from actors.message import find_type
from orchestrator.apiserver.writes.allocation_guard import SERVICE_RANGES_KEY
from orchestrator.client.protocol import ApiRequest, BatchRequest, Target
from orchestrator.embedding import Cluster
from orchestrator.store.local_access import LocalAccess
from orchestrator.store.protocol import Batch, Change, Txn
from orchestrator.testing import Recording
from tests.cluster.objects import deployment, is_rolled_out, service
from tests.cluster.witness import read_change_records

pytestmark = pytest.mark.slow

API, STORE = "server/apiserver", "server/store"
READ_VERBS = {"get", "list", "watch"}
COMPONENTS = ("control-plane/", "nodes/", "events/", "informers/")

SHARED_ATTRIBUTES = ("caches", "_caches", "_workloads", "_cache", "_subscriptions", "_informers", "informers")
"""Attributes with objects that the components of a process may share: caches, which only their informer writes, and
their subscribers."""
SHARED_TYPES = (LocalAccess,)
"""The handle through which single keys are read without a message, as ARCHITECTURE.md describes."""


def decode_messages_to(system: System, recording: Recording, receiver: str) -> list[tuple[Header, Message]]:
    return [
        (recorded.header, system.codec.decode(recorded.frame))
        for recorded in recording.frames
        if recorded.header.receiver == receiver and find_type(recorded.header.type) is not None
    ]


def get_changes(message: Message) -> list[Change]:
    if isinstance(message, Batch):
        return message.changes
    return [*message.success, *message.failure] if isinstance(message, Txn) else []


def get_write_targets(message: Message) -> list[Target]:
    """The targets of the writes in a message."""
    requests = []
    if isinstance(message, BatchRequest):
        requests = [request for batch in message.batches for request in batch.requests]
    if isinstance(message, ApiRequest):
        requests = [message.request]
    return [request.target for request in requests if request.verb not in READ_VERBS]


def parse_group_and_plural(key: str) -> tuple[str, str]:
    """The group and plural that a key belongs to."""
    group, plural, _ = key.split("/", 2)
    return "" if group == "core" else group, plural


async def record_rollout(recording: Recording) -> Cluster:
    async with Cluster(nodes=3, seed=1, tap=recording.note) as cluster:
        await cluster.apply(service())
        await cluster.apply(deployment())
        await cluster.wait("deployment/web", is_rolled_out)
        await cluster.apply(deployment(image="nginx:2"))
        await cluster.wait("deployment/web", is_rolled_out)
        await cluster.settle()
    return cluster


async def test_each_revision_was_proposed_by_the_api_server_and_each_proposal_was_requested() -> None:
    recording = Recording()
    cluster = await record_rollout(recording)
    to_store = decode_messages_to(cluster.system, recording, STORE)
    proposals = [(header, change) for header, message in to_store for change in get_changes(message)]
    assert {header.sender for header, _ in proposals} == {API}
    proposal_counts = Counter((change.key, change.cause, change.parts is None) for _, change in proposals)
    revisions = await read_change_records(cluster)
    assert len(revisions) > 100
    for record in revisions:
        entry = (record.value.key, record.cause, record.deleted)
        assert proposal_counts[entry] > 0, f"revision {record.revision} of {record.value.key} was proposed by nobody"
        proposal_counts[entry] -= 1
    requests = [message for _, message in decode_messages_to(cluster.system, recording, API)]
    resources = Counter(
        (target.group, target.resource) for message in requests for target in get_write_targets(message)
    )
    requested_keys = [change.key for _, change in proposals if b"bootstrap" not in change.cause]
    write_counts = Counter(parse_group_and_plural(key) for key in requested_keys if key != SERVICE_RANGES_KEY)
    assert requested_keys.count(SERVICE_RANGES_KEY) <= write_counts["", "services"], (
        "an address is taken by who writes a Service"
    )
    for resource, count in write_counts.items():
        assert count <= resources[resource], f"{count} writes of {resource}, {resources[resource]} were asked for"


async def test_every_request_came_from_a_component_or_an_external_client() -> None:
    recording = Recording()
    cluster = await record_rollout(recording)
    senders = {
        header.sender
        for header, message in decode_messages_to(cluster.system, recording, API)
        if get_write_targets(message)
    }
    assert None in senders, "the test itself asked, by the cluster's client"
    unknown_senders = {sender for sender in senders if sender and not sender.startswith(COMPONENTS)}
    assert not unknown_senders


async def test_all_mail_is_messagepack_of_a_known_type() -> None:
    recording = Recording()
    cluster = await record_rollout(recording)
    for recorded in recording.frames:
        assert all(isinstance(part, bytes) for part in recorded.frame)
        message = cluster.system.codec.decode(recorded.frame)
        assert cluster.system.codec.encode(message) == contiguous_body(recorded.frame)


async def test_no_component_holds_another_component() -> None:
    """Searches the attributes of each actor recursively for other actors, except in objects that may be shared."""
    async with Cluster(nodes=2, seed=1) as cluster:
        await cluster.apply(deployment(replicas=2))
        await cluster.wait("deployment/web", is_rolled_out)
        actors = {id(cell.actor): path for path, cell in cluster.system.cells.items() if cell.actor is not None}
        assert len(actors) > 50
        for cell in list(cluster.system.cells.values()):
            if cell.actor is not None:
                referenced = find_reachable_actors(cell.actor, actors)
                assert not referenced, f"{cell.path} holds {referenced}"


class Holder(Actor):
    def __init__(self, value: Any) -> None:
        self.deep = {"here": [value]}


def test_what_an_actor_holds_is_found() -> None:
    inner = Holder(None)
    outer = Holder(inner)
    assert find_reachable_actors(outer, {id(inner): "inner", id(outer): "outer"}) == ["inner"]


def find_reachable_actors(actor: Actor, actors: dict[int, str]) -> list[str]:
    visited: set[int] = {id(actor)}
    paths: list[str] = []
    pending: list[Any] = [value for name, value in list_attributes(actor) if name not in SHARED_ATTRIBUTES]
    while pending:
        value = pending.pop()
        if id(value) in visited or isinstance(value, (str, bytes, int, float, bool, type, types.FunctionType)):
            continue
        visited.add(id(value))
        if isinstance(value, SHARED_TYPES):
            continue
        if id(value) in actors:
            paths.append(actors[id(value)])
        elif isinstance(value, dict):
            pending.extend(value.values())
        elif isinstance(value, (list, tuple, set, frozenset)):
            pending.extend(value)
        elif isinstance(value, types.MethodType):
            pending.append(value.__self__)
        elif type(value).__module__.startswith("orchestrator."):
            pending.extend(attribute for name, attribute in list_attributes(value) if name not in SHARED_ATTRIBUTES)
    return paths


def list_attributes(value: Any) -> list[tuple[str, Any]]:
    names = dict.fromkeys(getattr(value, "__dict__", {}))
    for cls in type(value).__mro__:
        names.update(dict.fromkeys(getattr(cls, "__slots__", ())))
    return [(name, getattr(value, name)) for name in names if name != "context" and hasattr(value, name)]
