"""Two processes under load while one of them is stopped, killed, disconnected or restarted."""

import asyncio
import contextlib
import signal
import sys
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from typing import Any

import pytest

from actors import ActorError, Down, Limits, Ref, System
from tests.actors.remoting.nodes import SECRET, Look, Server, Watcher
from tests.actors.remoting.sink import Books, Item, WatchMe, read_resident_bytes
from tests.support.pace import measure_slowdown
from tests.support.polling import wait_until

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]

FILLER = "x" * 200
GROWTH_BYTES = 64_000_000
"""Room for the outbox, the window and the transport buffers in Python. Unbounded sending would exceed it in seconds."""


class SinkProcess:
    """The other process."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.port = 0
        self.process: asyncio.subprocess.Process

    async def start(self) -> str:
        self.process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", "tests.actors.remoting.sink", self.name, str(self.port)),
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
        )
        assert self.process.stdout is not None
        address = (await self.process.stdout.readline()).decode().strip()
        self.port = int(address.rpartition(":")[2])
        return address

    async def kill(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            self.process.send_signal(signal.SIGCONT)
            self.process.kill()
        await self.process.wait()
        assert self.process.stdin is not None
        self.process.stdin.close()


@asynccontextmanager
async def start_sink(name: str = "sink") -> AsyncIterator[tuple[SinkProcess, str]]:
    sink = SinkProcess(name)
    try:
        yield sink, await sink.start()
    finally:
        await sink.kill()


class LoadGenerator:
    """Sends consecutive numbers as fast as they are accepted."""

    def __init__(self, ref: Ref[Any]) -> None:
        self.ref = ref
        self.sent = 0
        self._task = asyncio.create_task(self._send_forever())

    async def _send_forever(self) -> None:
        while True:
            await self.ref.tell(Item(self.sent, FILLER))
            self.sent += 1
            if self.sent % 100 == 0:
                await asyncio.sleep(0)
            if self.ref.node not in self.ref._system.remoting.peers:
                await asyncio.sleep(0.01)

    async def stop(self) -> None:
        self._task.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await self._task


async def fetch_counts(ref: Ref[Any], seconds: float = 30.0) -> dict[str, int]:
    """The counts of the ledger, as soon as it replies."""
    replies: list[dict[str, int]] = []

    async def try_fetch() -> bool:
        with contextlib.suppress(ActorError):
            replies.append(await ref.ask(Books(), timeout=5.0))
        return bool(replies)

    await wait_until(try_fetch, timeout_seconds=seconds)
    return replies[0]


@contextlib.contextmanager
def suspend_process(sink: SinkProcess) -> Iterator[None]:
    sink.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        sink.process.send_signal(signal.SIGCONT)


async def test_a_node_that_stops_for_ten_seconds_is_lost_then_found_and_delays_nobody_else() -> None:
    """SEMANTICS 15.8, 15.9, 15.12, 15.16"""
    async with System("main") as system, start_sink() as (sink, address), start_sink("other") as (_, other_address):
        downs: list[Down] = []
        await system.connect(address, SECRET)
        await system.connect(other_address, SECRET)
        ledger, other = system.ref("ledger", "sink"), system.ref("ledger", "other")
        watcher = await system.spawn(Watcher, downs)
        await watcher.tell(Look(ledger))
        load = LoadGenerator(ledger)
        await wait_until(lambda: load.sent > 1000)
        assert (await fetch_counts(ledger))["count"] > 1000
        before, pace = read_resident_bytes(), measure_slowdown()
        with suspend_process(sink):
            started_at = time.monotonic()
            await asyncio.sleep(1.0)
            blocked = load.sent
            while not downs and time.monotonic() - started_at < 12.0:
                request_time = time.monotonic()
                await other.ask(Books())
                assert time.monotonic() - request_time < pace, "the other node waits for the one that is stopped"
                assert read_resident_bytes() - before < GROWTH_BYTES
                if not downs:
                    assert load.sent == blocked, "a tell to a node that takes nothing waits"
                await asyncio.sleep(0.2)
            lost_after = time.monotonic() - started_at
            await asyncio.sleep(max(0.0, 10.0 - lost_after))
        assert [down.reason for down in downs] == ["disconnected"]
        assert system.remoting.limits.silence_seconds - 2.5 < lost_after < system.remoting.limits.silence_seconds + 2.0
        resumed_counts = await fetch_counts(ledger)
        await wait_until(lambda: _has_count_grown(ledger, resumed_counts["count"]))
        await load.stop()
        last = await fetch_counts(ledger)
        assert last["wrong"] == 0
        assert last["resident"] < 200_000_000
        assert len(downs) == 1


async def _has_count_grown(ledger: Ref[Any], count: int) -> bool:
    return (await fetch_counts(ledger))["count"] > count + 1000


async def test_a_node_that_stops_for_less_than_the_silence_loses_nothing() -> None:
    """SEMANTICS 15.6, 15.16"""
    async with System("main") as system, start_sink() as (sink, address):
        downs: list[Down] = []
        await system.connect(address, SECRET)
        ledger = system.ref("ledger", "sink")
        watcher = await system.spawn(Watcher, downs)
        await watcher.tell(Look(ledger))
        load = LoadGenerator(ledger)
        await asyncio.sleep(0.5)
        with suspend_process(sink):
            await asyncio.sleep(3.0)
        await asyncio.sleep(0.5)
        await load.stop()
        counts = await fetch_counts(ledger)
        assert not downs
        assert counts["wrong"] == 0
        assert counts["count"] == counts["last"] + 1 == load.sent
        assert not system.statistics().dead_letters


async def test_a_node_that_is_killed_under_load_is_lost_at_once_and_found_again_when_it_is_back() -> None:
    """SEMANTICS 15.7, 15.8, 15.9"""
    async with System("main") as system, start_sink() as (sink, address):
        downs: list[Down] = []
        await system.connect(address, SECRET)
        ledger = system.ref("ledger", "sink")
        watcher = await system.spawn(Watcher, downs)
        load = LoadGenerator(ledger)
        for life in range(3):
            await wait_until(lambda: _has_count_grown(ledger, 0))
            await watcher.tell(Look(ledger))
            await asyncio.sleep(0.1)
            asking = asyncio.create_task(_ask_until_down(ledger))
            await asyncio.sleep(0.05)
            started_at = time.monotonic()
            await sink.kill()
            down = await asking
            assert down.reason == "disconnected"
            assert time.monotonic() - started_at < 1.5 * measure_slowdown()
            assert [notice.reason for notice in downs] == ["disconnected"] * (life + 1)
            await sink.start()
        counts = await fetch_counts(ledger)
        await load.stop()
        assert counts["wrong"] == 0
        assert system.statistics().asks == 0


async def _ask_until_down(ledger: Ref[Any]) -> Down:
    while True:
        try:
            await ledger.ask(Books())
        except Down as down:
            return down


class Relay:
    """Forwards bytes between the nodes. While ``passing`` is cleared, it holds them back without closing."""

    def __init__(self, port: int) -> None:
        self._port = port
        self._tasks: set[asyncio.Task[None]] = set()
        self._writers: list[asyncio.StreamWriter] = []
        self.passing = asyncio.Event()
        self.passing.set()

    async def start(self) -> str:
        self._server = await asyncio.start_server(self._accept_connection, "127.0.0.1", 0)
        return f"tcp://127.0.0.1:{self._server.sockets[0].getsockname()[1]}"

    async def stop(self) -> None:
        self._server.close()
        tasks = list(self._tasks)
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        for writer in self._writers:
            writer.close()
        await asyncio.sleep(0.05)

    async def _accept_connection(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._writers.append(writer)
        await self.passing.wait()
        far_reader, far_writer = await asyncio.open_connection("127.0.0.1", self._port)
        self._writers.append(far_writer)
        for source, target in ((reader, far_writer), (far_reader, writer)):
            task = asyncio.create_task(self._copy_bytes(source, target))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def _copy_bytes(self, source: asyncio.StreamReader, target: asyncio.StreamWriter) -> None:
        with contextlib.suppress(ConnectionError):
            while data := await source.read(65_536):
                await self.passing.wait()
                target.write(data)
                await target.drain()
        target.close()


async def test_nodes_that_are_cut_off_lose_each_other_by_silence_and_meet_again() -> None:
    """SEMANTICS 15.8, 15.9, 15.16"""
    limits = Limits(heartbeat_seconds=0.3, silence_seconds=1.5, handshake_seconds=1.0)
    async with System("main", limits=limits) as system, start_sink() as (sink, _):
        relay = Relay(sink.port)
        await system.connect(await relay.start(), SECRET)
        downs: list[Down] = []
        ledger = system.ref("ledger", "sink")
        watcher = await system.spawn(Watcher, downs)
        await watcher.tell(Look(ledger))
        await ledger.ask(WatchMe(await system.spawn(Server)))
        load = LoadGenerator(ledger)
        await asyncio.sleep(0.5)
        relay.passing.clear()
        before = read_resident_bytes()
        started_at = time.monotonic()
        await wait_until(lambda: downs)
        assert time.monotonic() - started_at < 3.0 * measure_slowdown()
        await asyncio.sleep(2.0)
        assert read_resident_bytes() - before < GROWTH_BYTES
        relay.passing.set()
        counts = await fetch_counts(ledger)
        await wait_until(lambda: _has_count_grown(ledger, counts["count"]))
        await load.stop()
        last = await fetch_counts(ledger)
        assert [down.reason for down in downs] == ["disconnected"]
        assert (last["wrong"], last["downs"]) == (0, 1)
        await relay.stop()
