"""A fake kubelet for streams: exec and port-forward return their input in upper case, and a log has two lines."""

from typing import Any

from actors import Actor, Ref, Refused, temporary
from orchestrator.client.nodes.configuration import ReadConfiguration
from orchestrator.client.nodes.sessions import (
    STDOUT,
    Credit,
    Hangup,
    Input,
    InputEnd,
    OpenAttach,
    OpenExec,
    OpenLog,
    OpenPort,
    Output,
    SessionFinished,
    SessionOpened,
)
from orchestrator.client.nodes.usage import NodeStats, NodeUsage


class EchoSession(Actor):
    """Sends ``first``, then returns its input in upper case. It ends with ``code`` at the end of the input, or
    immediately if it takes none."""

    def __init__(self, subscriber: Ref[Any], first: bytes, code: int | None, waits: bool) -> None:
        self._subscriber = subscriber
        self._first = first
        self._code = code
        self._waits = waits

    async def receive(self, message: Any) -> Any:
        match message:
            case Input(data=data):
                await self._subscriber.tell(Output(STDOUT, data.upper()))
                await self._subscriber.tell(Credit(1))
            case InputEnd():
                await self._finish_session()
            case Hangup():
                self.context.stop()
            case Credit():
                pass

    async def start(self) -> None:
        if self._first:
            await self._subscriber.tell(Output(STDOUT, self._first))
        if not self._waits:
            await self._subscriber.tell(SessionFinished(self._code))

    async def _finish_session(self) -> None:
        await self._subscriber.tell(SessionFinished(self._code))
        self.context.stop()


class StreamKubelet(Actor):
    """A fake kubelet that opens echo sessions. ``usage`` is the resource usage that it reports."""

    usage = NodeUsage("here", 1000.0, 0, 0, [])

    async def receive(self, message: Any) -> Any:
        match message:
            case NodeStats():
                return self.usage
            case ReadConfiguration():
                return {"maxPods": 7}
            case OpenLog():
                return await self._open_session(message.subscriber, b"line 1\nline 2\n", None, False)
            case OpenExec(command=["false"]):
                return await self._open_session(message.subscriber, b"", 1, False)
            case OpenExec(command=["missing"]):
                raise Refused("not-running", "container not found")
            case OpenExec():
                first = " ".join(message.command).encode() + b"\n"
                return await self._open_session(message.subscriber, first, 0, message.stdin)
            case OpenAttach():
                return await self._open_session(message.subscriber, b"attached\n", 0, message.stdin)
            case OpenPort():
                return await self._open_session(message.subscriber, b"", None, True)

    async def _open_session(self, subscriber: Ref[Any], first: bytes, code: int | None, waits: bool) -> SessionOpened:
        return SessionOpened(await self.context.spawn(EchoSession, subscriber, first, code, waits, restart=temporary))
