"""Provides sockets in the network of a pod to a daemon that may not enter that network.

A socket stays in the network namespace in which it was created. So a short-lived container in the pod's network sends
a batch of unconnected sockets to the daemon, and most connections need no request to the engine.
"""

import asyncio
import os
import socket
import sys
import tempfile
from collections.abc import Awaitable, Callable
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

from orchestrator.kubelet.runtime.docker.engine import translate_engine_errors, wait_for_exit
from orchestrator.kubelet.runtime.docker.images import create_pause_container
from orchestrator.kubelet.runtime.docker.pause import PAUSE_IMAGE
from orchestrator.kubelet.runtime.docker.tool import bind_mount, locate_python
from orchestrator.kubelet.runtime.errors import RuntimeFailure

if TYPE_CHECKING:
    import aiodocker

FIRST_BATCH, LATER_BATCH = 32, 250
"""The number of sockets that one container creates. The kernel passes at most 253 in a message."""
IDLE_SECONDS = 120.0
"""Spare sockets are closed after this time, because they keep the namespace of a deleted pod alive."""
SENDER_PROGRAM = """
import socket, sys
def create_socket():
    try:
        return socket.socket(socket.AF_INET6).detach()
    except OSError:
        return socket.socket(socket.AF_INET).detach()
channel = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
channel.connect("/channel/socket")
socket.send_fds(channel, [b"."], [create_socket() for _ in range(int(sys.argv[1]))])
"""


@dataclass
class _Pool:
    sockets: list[socket.socket] = field(default_factory=list)
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    batch_size: int = FIRST_BATCH
    expiry: asyncio.TimerHandle | None = None


class SocketPools:
    """The spare sockets of each sandbox. ``fetch`` takes the ID of a sandbox and a number of sockets."""

    def __init__(self, fetch: Callable[[str, int], Awaitable[list[socket.socket]]]) -> None:
        self._fetch = fetch
        self._pools: dict[str, _Pool] = {}

    async def take(self, sandbox_id: str) -> socket.socket:
        pool = self._pools.setdefault(sandbox_id, _Pool())
        async with pool.lock:
            if pool.expiry is not None:
                pool.expiry.cancel()
            try:
                if not pool.sockets:
                    pool.sockets, pool.batch_size = await self._fetch(sandbox_id, pool.batch_size), LATER_BATCH
                return pool.sockets.pop()
            finally:
                pool.expiry = asyncio.get_running_loop().call_later(IDLE_SECONDS, self._discard, sandbox_id, pool)

    def close(self) -> None:
        for sandbox_id, pool in list(self._pools.items()):
            self._discard(sandbox_id, pool)

    def _discard(self, sandbox_id: str, pool: _Pool) -> None:
        self._pools.pop(sandbox_id, None)
        if pool.expiry is not None:
            pool.expiry.cancel()
        while pool.sockets:
            pool.sockets.pop().close()


async def fetch_sockets(docker: aiodocker.Docker, network_mode: str, parent: Path, count: int) -> list[socket.socket]:
    """TCP sockets in a network, for IPv6 if the kernel has it. Raises ``RuntimeFailure`` and ``OSError``.

    ``parent`` is a directory that the engine can mount.
    """
    with ExitStack() as cleanup:
        folder = cleanup.enter_context(tempfile.TemporaryDirectory(dir=parent))
        channel = cleanup.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK))
        directory = os.open(folder, os.O_PATH)
        cleanup.callback(os.close, directory)
        channel.bind(f"/proc/self/fd/{directory}/socket")  # The real path may be too long for a socket.
        await _run_sender(docker, _build_sender_spec(network_mode, folder, count))
        with suppress(BlockingIOError):
            if descriptors := socket.recv_fds(channel, 1, count)[1]:
                for descriptor in descriptors:
                    os.set_inheritable(descriptor, False)
                return [socket.socket(fileno=descriptor) for descriptor in descriptors]
    raise RuntimeFailure("PortForwardFailed", f"{sys.executable} sent no sockets from the network of the pod")


async def _run_sender(docker: aiodocker.Docker, spec: dict[str, Any]) -> None:
    with translate_engine_errors("PortForwardFailed"):
        sender = await create_pause_container(docker, spec)
        try:
            await sender.start()
        except BaseException:
            with suppress(RuntimeFailure), translate_engine_errors("RemoveFailed"):
                await sender.delete(force=True)
            raise
    with suppress(RuntimeFailure), translate_engine_errors("PortForwardFailed"):  # The container may be gone already.
        await wait_for_exit(sender)


def _build_sender_spec(network_mode: str, folder: str, count: int) -> dict[str, Any]:
    python, prefix, borrowed = locate_python()
    host = {
        "AutoRemove": True,  # Podman removes no sandbox whose network another container has joined.
        "NetworkMode": network_mode,
        "UsernsMode": "host",
        "SecurityOpt": ["apparmor=unconfined", "label=disable"],
        "Mounts": [*map(bind_mount, borrowed), bind_mount(os.path.abspath(folder)) | {"Target": "/channel"}],
    }
    return {
        "Image": PAUSE_IMAGE,
        "Entrypoint": [python, "-I", "-S", "-c", SENDER_PROGRAM, str(count)],
        "Env": [f"LD_LIBRARY_PATH={prefix}/lib"],
        "HostConfig": host,
    }
