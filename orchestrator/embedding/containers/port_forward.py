"""Forwards a local port to a pod. Each connection chooses its pod, so the address outlives a rollout."""

import asyncio
from contextlib import suppress
from dataclasses import dataclass

from actors import ActorError
from actors.log import Log
from actors.patterns.tasks import RequestTasks
from actors.remoting.late_connections import abort_late_connections
from actors.testing.loop import DeterministicLoop
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.streaming.sink import KubeletSession
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import SERVICES, Kind
from orchestrator.client.nodes.sessions import MAX_FRAME_BYTES, OpenPort, SessionFinished
from orchestrator.embedding.containers.sessions import OwnedSession, locate_pod, open_session
from orchestrator.embedding.containers.targets import find_pod, find_port_number, find_target_port
from orchestrator.embedding.https_setup import HOST, listen_on_loopback
from orchestrator.embedding.kind_names import object_title
from orchestrator.embedding.runtime import EmbeddedRuntime

log = Log(name="orchestrator.embedding")


@dataclass(frozen=True)
class PortForward:
    runtime: EmbeddedRuntime
    kind: Kind
    name: str
    namespace: str
    port: int | str

    async def start(self) -> tuple[str, int]:
        """Listen until the program's watches end, and return the address. Raises ``StatusError``."""
        loop, tasks = asyncio.get_running_loop(), self.runtime.watch_tasks
        if isinstance(loop, DeterministicLoop):
            raise RuntimeError("a deterministic loop has no sockets for port_forward; use the mark cluster(serve=True)")
        await self._find_backend()

        def accept_connection(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            task = tasks.start(self._serve_connection(reader, writer), "forwarded connection")
            task.add_done_callback(lambda _: writer.close())

        server = abort_late_connections(await asyncio.start_server(accept_connection, sock=listen_on_loopback()))
        tasks.start(asyncio.Event().wait(), "forwarded port").add_done_callback(lambda _: server.close())
        return HOST, server.sockets[0].getsockname()[1]

    async def _find_backend(self) -> tuple[Object, int]:
        client, port = self.runtime.client, self.port
        if self.kind == SERVICES:
            port = find_target_port(await client.get(SERVICES, self.name, self.namespace), port)
        pod = await find_pod(client, self.kind, self.name, self.namespace)
        return pod, find_port_number(pod, port)

    async def _serve_connection(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            pod, port = await self._find_backend()
            location = await locate_pod(self.runtime, pod, "portforward", ports=[port])
            async with OwnedSession(self.runtime.system) as session, RequestTasks(OSError) as tasks:
                await open_session(self.runtime, session, location, OpenPort(location.pod_uid, port, session.sink))
                tasks.start(_copy_input(reader, session), "port input")
                while not isinstance(frame := await session.next_frame(), SessionFinished):
                    writer.write(frame.data)
                    await writer.drain()
        except (StatusError, TransportError, ActorError) as error:
            target = f"{object_title(self.kind, self.name)}:{self.port}"
            log.warning("a connection was not forwarded", target=target, reason=str(error))


async def _copy_input(reader: asyncio.StreamReader, session: KubeletSession) -> None:
    with suppress(ConnectionError):
        while data := await reader.read(MAX_FRAME_BYTES):
            await session.write(data)
    await session.end_input()
