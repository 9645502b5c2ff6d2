"""A session ends when its container has ended, even if the runtime leaves the session open."""

import asyncio

import pytest

from actors import Actor, System, temporary
from actors.remoting.limits import Limits
from orchestrator.apiserver.streaming.sink import MonitorSession, SessionSink
from orchestrator.client.nodes.sessions import OUTPUT_CREDIT, Credit, Output, SessionFinished
from orchestrator.kubelet.streaming.sessions import ABANDONED_SECONDS, LogStream, SessionActor
from tests.actors.remoting.nodes import two_nodes


class Subscriber(Actor):
    def __init__(self, received):
        self._received = received

    async def receive(self, message):
        self._received.append(message)


@pytest.fixture
async def open_session():
    async with System() as system:

        async def open_session(chunks, is_container_running):
            received = []
            subscriber = await system.spawn(Subscriber, received)
            stream = LogStream(chunks)
            return await system.spawn(
                SessionActor, stream, subscriber, is_container_running, restart=temporary
            ), received

        yield open_session


async def send_chunks(count, pause_seconds=0.0):
    for _ in range(count):
        await asyncio.sleep(pause_seconds)
        yield b"x"


async def test_a_silent_session_lasts_until_shortly_after_its_container_has_ended(open_session):
    running = [True]
    _, received = await open_session(send_chunks(1, 10**6), lambda: running[0])
    await asyncio.sleep(100)
    assert received == []
    running[0] = False
    await asyncio.sleep(ABANDONED_SECONDS + 1)
    assert received == [SessionFinished(error="the container is not running")]


async def test_output_that_arrives_slowly_after_the_end_of_the_container_is_complete(open_session):
    _, received = await open_session(send_chunks(3, ABANDONED_SECONDS - 1.5), lambda: False)
    await asyncio.sleep(100)
    assert received == [Output(1, b"x")] * 3 + [SessionFinished()]


async def test_a_slow_client_gets_all_output_of_a_container_that_has_ended(open_session):
    session, received = await open_session(send_chunks(OUTPUT_CREDIT + 1), lambda: False)
    await asyncio.sleep(100)
    await session.tell(Credit(1))
    await asyncio.sleep(1)
    assert received == [Output(1, b"x")] * (OUTPUT_CREDIT + 1) + [SessionFinished()]


async def test_the_end_of_a_session_in_another_process_does_not_overtake_its_output():
    async def send_large_chunks():
        for _ in range(8):
            yield bytes(4096)

    async with two_nodes(limits=Limits(window_bytes=4096)) as (worker, daemon):
        frames = asyncio.Queue()
        sink = await daemon.spawn(SessionSink, frames, asyncio.Semaphore(), asyncio.Event(), name="sink")
        stream = LogStream(send_large_chunks())
        await worker.spawn(SessionActor, stream, worker.ref("sink", "b"), name="session", restart=temporary)
        await sink.ask(MonitorSession(daemon.ref("session", "a")))
        assert [await frames.get() for _ in range(9)] == [Output(1, bytes(4096))] * 8 + [SessionFinished()]
        await daemon.stop_actor(sink)
        await asyncio.sleep(1)
        assert "session" not in worker.cells
