"""Performs the reads of a diagnosis with the client of an embedded cluster."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from actors import Ref
from orchestrator.apimachinery.encoded import Encoded, Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.door_messages import ServerRequest
from orchestrator.client.client import Client
from orchestrator.client.kinds import Kind
from orchestrator.client.protocol import Identity
from orchestrator.composition.identities import MASTERS
from orchestrator.daemon.config import ClusterConfig
from orchestrator.ui import reads
from orchestrator.ui.reasons import story
from orchestrator.why.answer import explain
from orchestrator.why.report import lines
from orchestrator.why.search import Read, Reason, Subject, Wanted, run_async


async def find_reason(
    client: Client, api: Ref[ServerRequest], who: Identity, kind: Kind, name: str, namespace: str
) -> Reason | None:
    """Why the object is in its state. None: nothing is wrong with it."""

    async def read(wanted: Wanted) -> Any:
        if not isinstance(wanted, Read):
            return await reads.read(api, who, wanted)
        if not wanted.name:
            found = await client.list(wanted.kind, wanted.namespace, labels=wanted.labels, fields=wanted.fields)
            return found.objects()
        try:
            return await client.get(wanted.kind, wanted.name, wanted.namespace)
        except StatusError as refusal:
            if refusal.code != 404:
                raise
            return None

    return await run_async(explain(kind, name, namespace if kind.namespaced else ""), read)


async def chain_lines(
    api: Ref[ServerRequest], config: ClusterConfig, kind: Kind, name: str, namespace: str, now: float
) -> list[str]:
    """What ``podium why`` prints after its first line."""

    async def replay(key: str, node: str, objects: Mapping[str, Sequence[Encoded]]) -> Object:
        from orchestrator.scheduler.replay import explain

        # The scheduling decision is replayed on the event loop, because a deterministic loop has no threads.
        return explain(config.scheduler, key, node, objects)

    return list(lines(await story(api, MASTERS, Subject(kind, namespace, name), replay), now))
