"""Reads logs and runs commands through sessions with kubelets. Every function raises ``StatusError``."""

import asyncio
from collections.abc import AsyncGenerator, Callable
from subprocess import CompletedProcess, TimeoutExpired
from typing import Any

from actors import Actor, System, temporary
from actors.patterns.tasks import RequestTasks
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.frontend_messages import LocatePod, PodLocation
from orchestrator.apiserver.streaming.sink import OPEN_SECONDS, KubeletSession, Open
from orchestrator.client.nodes.sessions import STDERR, STDOUT, OpenExec, OpenLog, SessionFinished
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.embedding.runtime import EmbeddedRuntime

MAX_LINE_BYTES = 1024 * 1024
"""A longer line of a log is returned in parts."""


class SessionOwner(Actor):
    """Gives a session to ``started``. The session ends with this actor, whose child the kubelet monitors."""

    def __init__(self, started: Callable[[KubeletSession], None]) -> None:
        self._started = started
        self._session = KubeletSession(self)

    async def start(self) -> None:
        self._started(await self._session.__aenter__())

    async def stop(self, exit: object) -> None:
        self._session.frames.put_nowait(SessionFinished(error="the cluster has stopped"))


class OwnedSession:
    """The context of a session. It is not a generator, because a closing loop ends nested generators in any order."""

    def __init__(self, system: System) -> None:
        self._system = system

    async def __aenter__(self) -> KubeletSession:
        sessions: list[KubeletSession] = []
        self._owner = await self._system.spawn(SessionOwner, sessions.append, restart=temporary)
        return sessions[0]

    async def __aexit__(self, *error: object) -> None:
        await self._system.stop_actor(self._owner)


async def locate_pod(
    runtime: EmbeddedRuntime, pod: Object, subresource: str, container: str = "", **options: Any
) -> PodLocation:
    """Find the pod's kubelet. ``options`` are what admission sees of the request."""
    namespace, name = pod["metadata"]["namespace"], pod["metadata"]["name"]
    request = LocatePod(ADMIN_IDENTITY, "get", namespace, name, subresource, container, options)
    with runtime.request_time_context():
        location: PodLocation = await runtime.api.ask(request, OPEN_SECONDS)
    if location.status is not None:
        raise errors.StatusError(location.status)
    return location


async def open_session(runtime: EmbeddedRuntime, session: KubeletSession, location: PodLocation, request: Open) -> None:
    assert location.node is not None
    with runtime.request_time_context():
        await session.open(location.node, request)


async def iter_log_lines(runtime: EmbeddedRuntime, location: PodLocation, **options: Any) -> AsyncGenerator[str]:
    """The lines of a container's log, with their line ends. ``options`` are fields of ``OpenLog``."""
    async with OwnedSession(runtime.system) as session:
        request = OpenLog(location.pod_uid, location.container, session.sink, **options)
        await open_session(runtime, session, location, request)
        rest = b""
        while True:
            with runtime.request_time_context():
                frame = await session.next_frame()
            if isinstance(frame, SessionFinished):
                break
            *lines, rest = (rest + frame.data).split(b"\n")
            for line in lines:
                yield f"{line.decode(errors='replace')}\n"
            if len(rest) > MAX_LINE_BYTES:
                yield rest.decode(errors="replace")
                rest = b""
    if rest:
        yield rest.decode(errors="replace")
    if frame.error:
        raise errors.internal(frame.error)


async def run_command(
    runtime: EmbeddedRuntime, pod: Object, command: list[str], *, container: str, stdin: bytes, timeout: float
) -> CompletedProcess[bytes]:
    """Also raises ``TimeoutExpired``."""
    streams = {"stdin": bool(stdin), "stdout": True, "stderr": True}
    location = await locate_pod(runtime, pod, "exec", container, command=command, **streams)
    output = {STDOUT: bytearray(), STDERR: bytearray()}
    async with OwnedSession(runtime.system) as session, RequestTasks() as tasks:
        request = OpenExec(location.pod_uid, location.container, command, session.sink, **streams)
        await open_session(runtime, session, location, request)
        if stdin:
            tasks.start(_send_input(session, stdin), "exec input")
        try:
            async with asyncio.timeout(timeout):
                while not isinstance(frame := await session.next_frame(), SessionFinished):
                    output[frame.channel] += frame.data
        except TimeoutError:
            raise TimeoutExpired(command, timeout, bytes(output[STDOUT]), bytes(output[STDERR])) from None
    if frame.exit_code is None:
        raise errors.internal(frame.error)
    return CompletedProcess(command, frame.exit_code, *map(bytes, output.values()))


async def _send_input(session: KubeletSession, data: bytes) -> None:
    await session.write(data)
    await session.end_input()
