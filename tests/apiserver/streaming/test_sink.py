from typing import Any

from actors import Actor, Ask, Ref, System
from orchestrator.apiserver.streaming.sink import KubeletSession
from orchestrator.client.nodes.sessions import OpenLog, Output, SessionFinished, SessionOpened


class Log(Actor):
    async def receive(self, message: Any) -> None: ...


class ShortLogKubelet(Actor):
    """A kubelet whose log is so short that the session has ended before the client reads."""

    async def receive(self, message: OpenLog) -> SessionOpened:
        session: Ref[Any] = await self.context.spawn(Log)
        for frame in (Output(1, b"one"), Output(1, b"two"), SessionFinished()):
            await message.subscriber.tell(frame)
        await self.context.stop_child(session)
        return SessionOpened(session)


class Read(Ask[list[bytes]]):
    node: Ref[Any]


class Reader(Actor):
    async def receive(self, message: Read) -> list[bytes]:
        read = []
        async with KubeletSession(self) as session:
            await session.open(message.node, OpenLog("uid", "web", session.sink))
            while not isinstance(frame := await session.next_frame(), SessionFinished):
                read.append(frame.data)
        return read


async def test_a_session_that_has_ended_gets_no_credit() -> None:
    async with System() as system:
        node, reader = await system.spawn(ShortLogKubelet), await system.spawn(Reader)
        assert await reader.ask(Read(node)) == [b"one", b"two"]
        assert system.statistics().dead_letters == {}
