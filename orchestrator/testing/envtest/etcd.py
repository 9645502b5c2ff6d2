"""The process behind one ``etcd`` of envtest. It keeps the state in memory and runs the API server on it."""

import asyncio
import os
import socket
import sys
from pathlib import Path

from actors.patterns.tasks import RequestTasks
from orchestrator.apiserver.flags import FlagError, read_features
from orchestrator.cluster.host.loop import create_event_loop
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.testing.envtest.apiserver import EnvtestApiServer
from orchestrator.testing.envtest.defaults import EnvtestDefaults
from orchestrator.testing.envtest.flags import add_default_flags, build_settings, parse_flags
from orchestrator.testing.envtest.request import RelayRequest, read_relay_request


def run_environment(request: RelayRequest, parent_socket: socket.socket, defaults: EnvtestDefaults) -> None:
    """Serve until ``parent_socket`` closes, or the stub process that envtest started as etcd is told to stop."""
    os.dup2(request.output[0], sys.stdout.fileno())
    os.dup2(request.output[1], sys.stderr.fileno())
    with asyncio.Runner(loop_factory=create_event_loop) as runner:
        runner.run(_serve_until_exit(request, parent_socket, defaults))
    request.finish(0)


def warm_up_caches() -> None:
    """Run an API server once. This fills caches, which the children of this process then have."""

    async def start_and_stop() -> None:
        async with EnvtestApiServer(None, MemoryLog()):
            pass

    with asyncio.Runner(loop_factory=create_event_loop) as runner:
        runner.run(start_and_stop())


async def _serve_until_exit(request: RelayRequest, parent_socket: socket.socket, defaults: EnvtestDefaults) -> None:
    asyncio.get_running_loop().add_reader(parent_socket, os._exit, 1)
    async with RequestTasks(Exception) as tasks:
        tasks.start(request.wait_for_exit(), "end")
        servers = tasks.start(_serve_api_servers(request.listener, defaults), "API servers")
        if servers in await tasks.wait_for_first():
            servers.result()  # Re-raise the task's error, which ends this process and its relays.


async def _serve_api_servers(listener: socket.socket, defaults: EnvtestDefaults) -> None:
    """Run one API server after the other."""
    memory = MemoryLog()
    listener.setblocking(False)
    while True:
        link, _ = await asyncio.get_running_loop().sock_accept(listener)
        try:
            request = read_relay_request(link)
        except ConnectionError:  # the relay was killed meanwhile
            continue
        request.finish(await _run_api_server(request, memory, defaults))


async def _run_api_server(request: RelayRequest, memory: MemoryLog, defaults: EnvtestDefaults) -> int:
    """Run one API server, and return the exit code for its relay."""
    try:
        flags = build_settings(add_default_flags(parse_flags(request.arguments), defaults.flags), Path(request.folder))
        for name in flags.ignored:
            request.write_stderr(f"kube-apiserver: --{name} has no effect in Podium")
        for warning in read_features(flags.cluster.apiserver).warnings:
            request.write_stderr(f"kube-apiserver: {warning}")
        async with EnvtestApiServer(flags, memory, request.listener, defaults.controllers):
            await request.wait_for_exit()
    except FlagError as error:
        request.write_stderr(f"kube-apiserver: --{error.flag}: {error}")
        return 1
    return 0
