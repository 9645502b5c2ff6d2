"""Reads the end of a container's log for a diagnosis, with the rights of the user who asks."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress

from actors import Actor, Ref
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.frontend_messages import LocatePod, PodLocation, ServerRequest
from orchestrator.apiserver.http.audit import audit_additional_read
from orchestrator.apiserver.streaming.sink import KubeletSession
from orchestrator.client.kinds import PODS
from orchestrator.client.nodes.sessions import OpenLog, SessionFinished
from orchestrator.client.protocol import Identity
from orchestrator.diagnostics.search import LOG_BYTES, LOG_LINES, ReadLog

LogReader = Callable[[ReadLog], Awaitable[str]]
READ_SECONDS = 5.0
"""A diagnosis goes on without the log if the node takes longer."""


async def read_log_tail(actor: Actor, api: Ref[ServerRequest], identity: Identity, query: ReadLog) -> str:
    """The end of the log; "" if it cannot be read. The session with the kubelet is a child of ``actor``."""
    request = LocatePod(identity, "get", query.namespace, query.pod, "log", query.container)
    output = b""
    with suppress(StatusError, TimeoutError):
        async with KubeletSession(actor) as session, asyncio.timeout(READ_SECONDS):
            location: PodLocation = await api.ask(request, 2 * READ_SECONDS)
            audit_additional_read(api, PODS.target(query.namespace, query.pod, "log"), location.status)
            if location.node is None:
                return ""
            message = OpenLog(
                location.pod_uid,
                location.container,
                session.sink,
                previous=query.previous,
                tail_lines=LOG_LINES,
                limit_bytes=LOG_BYTES,
            )
            await session.open(location.node, message)
            while not isinstance(frame := await session.next_frame(), SessionFinished):
                output += frame.data
    return output.decode(errors="replace")
