"""The process behind one ``etcd`` of envtest. It keeps the state in memory and runs the API server on it."""

from __future__ import annotations

import asyncio
import os
import socket
import sys
from pathlib import Path

from orchestrator.apiserver.flags import FlagError
from orchestrator.daemon.loop import new_loop
from orchestrator.store.memory_log import MemoryLog
from orchestrator.testing.envtest.asked import Asked, accept
from orchestrator.testing.envtest.flags import parse, read
from orchestrator.testing.envtest.plane import Plane


def run(asked: Asked, line: socket.socket) -> None:
    """Serve until the socket ``line`` closes, or the stub process that envtest started as etcd is told to stop."""
    os.dup2(asked.output[0], sys.stdout.fileno())
    os.dup2(asked.output[1], sys.stderr.fileno())
    with asyncio.Runner(loop_factory=new_loop) as runner:
        runner.run(_serve(asked, line))
    asked.end(0)


def rehearse() -> None:
    """Run an API server once. This fills caches, which the children of this process then have."""

    async def once() -> None:
        async with Plane(None, MemoryLog()):
            pass

    with asyncio.Runner(loop_factory=new_loop) as runner:
        runner.run(once())


async def _serve(asked: Asked, line: socket.socket) -> None:
    asyncio.get_running_loop().add_reader(line, os._exit, 1)
    ended = asyncio.create_task(asked.ended(), name="end")
    planes = asyncio.create_task(_serve_planes(asked.listener), name="API servers")
    await asyncio.wait([ended, planes], return_when=asyncio.FIRST_COMPLETED)
    if planes.done():
        planes.result()  # Re-raise the task's error, which ends this process and its relays.
    planes.cancel()
    await asyncio.wait([planes])


async def _serve_planes(listener: socket.socket) -> None:
    """Run one API server after the other."""
    memory = MemoryLog()
    listener.setblocking(False)
    while True:
        link, _ = await asyncio.get_running_loop().sock_accept(listener)
        try:
            asked = accept(link)
        except ConnectionError:  # the relay was killed meanwhile
            continue
        asked.end(await _serve_plane(asked, memory))


async def _serve_plane(asked: Asked, memory: MemoryLog) -> int:
    """Run one API server, and return the exit code for its relay."""
    try:
        flags = read(parse(asked.arguments), Path(asked.folder))
        for name in flags.ignored:
            asked.tell(f"kube-apiserver: --{name} has no effect in Podium")
        async with Plane(flags, memory, asked.listener):
            await asked.ended()
    except FlagError as error:
        asked.tell(f"kube-apiserver: --{error.flag}: {error}")
        return 1
    return 0
