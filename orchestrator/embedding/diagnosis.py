"""Performs the reads of a diagnosis with the client of an embedded cluster."""

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any, Never, assert_never

from actors import Actor, Ref, System, temporary
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.frontend_messages import ServerRequest
from orchestrator.client.client import Client
from orchestrator.client.kinds import Kind
from orchestrator.client.protocol import Identity
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.diagnostics.diagnosis import explain_object
from orchestrator.diagnostics.facts import summarize_object
from orchestrator.diagnostics.report import format_chain
from orchestrator.diagnostics.search import (
    ReadLog,
    ReadObject,
    ReadObjects,
    ReadQuery,
    RootCause,
    Subject,
    run_search_async,
)
from orchestrator.ui import reads
from orchestrator.ui.log_tail import LogReader, read_log_tail
from orchestrator.ui.reasons import build_chain_response


async def find_reason(
    client: Client,
    api: Ref[ServerRequest],
    identity: Identity,
    kind: Kind,
    name: str,
    namespace: str,
    now: float | None = None,
    read_log: LogReader | None = None,
) -> RootCause | None:
    """Why the object is in its state. None: nothing is wrong with it."""

    async def perform_read(query: ReadQuery) -> Any:
        if not isinstance(query, ReadObject | ReadObjects):
            return await reads.perform_read(api, identity, query, now, read_log)
        try:
            if isinstance(query, ReadObjects):
                listing = await client.list(query.kind, query.namespace, labels=query.labels, fields=query.fields)
                return listing.objects()
            return await client.get(query.kind, query.name, query.namespace)
        except StatusError as error:
            if error.code != 404:
                raise
            return None if isinstance(query, ReadObject) else []

    return await run_search_async(explain_object(kind, name, namespace if kind.namespaced else ""), perform_read)


async def summarize_facts(api: Ref[ServerRequest], kind: Kind, name: str, namespace: str, now: float) -> str:
    """The first line of ``podium why`` for an object without a problem."""
    read = partial(reads.perform_read, api, ADMIN_IDENTITY, now=now)
    return await run_search_async(summarize_object(kind, name, namespace), read)


class LogSessionOwner(Actor):
    """The parent of the session in which a diagnosis reads a log. ``started`` gets the instance."""

    def __init__(self, started: Callable[[Actor], None]) -> None:
        self._started = started

    async def start(self) -> None:
        self._started(self)

    async def receive(self, message: Never) -> None:
        assert_never(message)


async def read_cluster_log(system: System, api: Ref[ServerRequest], query: ReadLog) -> str:
    owners: list[Actor] = []
    ref = await system.spawn(LogSessionOwner, owners.append, restart=temporary)
    try:
        return await read_log_tail(owners[0], api, ADMIN_IDENTITY, query)
    finally:
        await system.stop_actor(ref)


async def causal_chain_lines(
    api: Ref[ServerRequest], config: ClusterConfig, kind: Kind, name: str, namespace: str, now: float
) -> list[str]:
    """What ``podium why --history`` prints after its first line."""

    async def replay_scheduling(key: str, node: str, objects: Mapping[str, Sequence[EncodedObject]]) -> Object:
        from orchestrator.scheduler.replay import explain_placement

        # The scheduling decision is replayed on the event loop, because a deterministic loop has no threads.
        return explain_placement(config.scheduler, key, node, objects)

    return list(
        format_chain(
            await build_chain_response(api, ADMIN_IDENTITY, Subject(kind, namespace, name), replay_scheduling, now=now),
            now,
        )
    )
