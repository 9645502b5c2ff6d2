"""Following a log whose engine stops sending, as Docker 20.10 does now and then when it rotates the file."""

import asyncio
import contextlib
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from orchestrator.kubelet.runtime.docker.logs.entries import HEADER_BYTES
from orchestrator.kubelet.runtime.docker.logs.reader import read_log
from orchestrator.kubelet.runtime.runtime import LogOptions
from tests.kubelet.runtime.builders import frame

START = 1_800_000_000


class FakeResponse:
    def __init__(self):
        self.content = self
        self.chunks = asyncio.Queue()
        self._ended = False

    def at_eof(self):
        return self._ended

    async def readany(self):
        chunk = await self.chunks.get()
        self._ended = not chunk
        return chunk

    def close(self):
        pass


class FakeLogEngine:
    """The log requests of an engine with one container."""

    def __init__(self):
        self.containers = SimpleNamespace(container=lambda _: self)
        self.entries = []
        self.followers = []
        self.stalled = []
        self.requests = 0
        self.is_running = True

    async def show(self):
        return {"Config": {"Tty": False}, "State": {"Running": self.is_running}}

    def write(self, second, text, stream=1):
        time = datetime.fromtimestamp(START + second, UTC).strftime("%Y-%m-%dT%H:%M:%S.%f000Z ").encode()
        self.entries.append((START + second, frame(time + text, stream)))
        for response in self.followers:
            response.chunks.put_nowait(self.entries[-1][1])

    def stall(self):
        self.stalled += self.followers
        self.followers = []

    def end(self):
        self.is_running = False
        for response in self.followers + self.stalled:
            response.chunks.put_nowait(b"")

    @contextlib.asynccontextmanager
    async def _query(self, path, method, params, timeout):
        self.requests += 1
        response = FakeResponse()
        first = 0 if params["tail"] == "all" else max(len(self.entries) - int(params["tail"]), 0)
        for time, data in self.entries[first:]:
            if time >= float(params.get("since", 0)):
                response.chunks.put_nowait(data)
        if params["follow"]:
            self.followers.append(response)
        else:
            response.chunks.put_nowait(b"")
        yield response


class FakePodmanTerminal(FakeLogEngine):
    """Podman with a container that has a terminal. Only Podman's own endpoint sends the headers of frames."""

    async def show(self):
        return {"Config": {"Tty": True}}

    @contextlib.asynccontextmanager
    async def _query(self, path, method, params, timeout):
        response = FakeResponse()
        for _, data in self.entries:
            response.chunks.put_nowait(data if path.startswith("libpod/") else data[HEADER_BYTES:])
        response.chunks.put_nowait(b"")
        yield response


async def test_podmans_timestamps_stay_out_of_a_terminals_line():
    engine = FakePodmanTerminal()
    engine.write(1, b"working")
    engine.write(2, b" since 2020-01-01T00:00:00Z ")
    engine.write(3, b"done\n")
    chunks = [chunk async for chunk in read_log(engine, "one", LogOptions(timestamps=True), is_podman=True)]
    assert b"".join(chunks) == b"2027-01-15T08:00:01.000000000Z working since 2020-01-01T00:00:00Z done\n"


async def follow_log(engine, **options):
    """Start to follow. Returns the text so far, and the task."""
    text = bytearray()

    async def read():
        async for chunk in read_log(engine, "one", LogOptions(follow=True, **options)):
            text.extend(chunk)

    task = asyncio.create_task(read())
    await asyncio.sleep(0.1)
    return text, task


@pytest.mark.parametrize(("tail", "before"), [(None, b"a\nb\n"), (1, b"b\n"), (0, b"")])
async def test_each_entry_comes_once_after_the_engine_has_stalled(tail, before):
    engine = FakeLogEngine()
    engine.write(0.1, b"a\n", 2)
    engine.write(0.2, b"b\n")
    text, task = await follow_log(engine, tail_lines=tail)
    engine.write(0.5, b"long ")
    engine.stall()
    engine.write(0.5, b"long ")
    engine.write(0.4, b"and ", 2)
    engine.write(0.5, b"line\n")
    await asyncio.sleep(3)
    assert text == before + b"long long and line\n"
    engine.write(9, b"more\n")
    engine.end()
    await task
    assert text == before + b"long long and line\nmore\n"


@pytest.mark.parametrize("tail", [None, 0])
async def test_the_rest_is_read_when_the_container_ends_during_a_stall(tail):
    engine = FakeLogEngine()
    text, task = await follow_log(engine, tail_lines=tail, stream="Stderr", timestamps=True)
    engine.stall()
    engine.write(1, b"out\n")
    engine.write(2, b"last words\n", 2)
    engine.end()
    await task
    assert text == b"2027-01-15T08:00:02.000000000Z last words\n"


async def test_a_silent_log_costs_two_requests_a_minute():
    engine = FakeLogEngine()
    engine.write(0, b"a\n")
    text, task = await follow_log(engine)
    await asyncio.sleep(60)
    engine.requests = 0
    await asyncio.sleep(600)
    assert (text, engine.requests) == (b"a\n", 20)
    engine.end()
    await task


async def test_an_error_message_of_the_engine_is_passed_on():
    engine = FakeLogEngine()
    engine.write(0, b"a\n")
    text, task = await follow_log(engine)
    engine.followers[0].chunks.put_nowait(frame(b"Error grabbing logs: unexpected EOF\n", 3))
    engine.end()
    await task
    assert text == b"a\nError grabbing logs: unexpected EOF\n"
