"""Connects to a port of a pod for port-forward: on its localhost if that is reachable, otherwise on its address.

Development servers and databases often listen on localhost alone. A pod with a loopback address shares its localhost
with the machine's other programs, so only the pod's own servers are reached, unless it has ``hostNetwork``.
"""

import asyncio
import contextlib
import ctypes
import os
import socket
from concurrent.futures import ThreadPoolExecutor
from typing import Protocol, runtime_checkable

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.namespace_sockets import create_socket_in_network
from orchestrator.kubelet.runtime.runtime import Session

CONNECT_SECONDS = 10.0
CLONE_NEWNET = 0x40000000
LOCALHOST = ((socket.AF_INET, "127.0.0.1"), (socket.AF_INET6, "::1"))

StreamPair = tuple[asyncio.StreamReader, asyncio.StreamWriter]


@runtime_checkable
class NetworkNamespaceRuntime(Protocol):
    """A runtime whose pods have network namespaces on this machine."""

    async def network_pid(self, pod_uid: str) -> int | None:
        """A process in the network of the pod; None if it has none on this machine."""


@runtime_checkable
class SharedNetworkRuntime(Protocol):
    """A runtime whose pods may share the network of the machine without having asked for that."""

    async def find_server(self, pod_uid: str, port: int) -> str | None:
        """The address at which such a pod itself listens; None for other pods. Raises ``ConnectionRefusedError``."""


@runtime_checkable
class LocalhostDialer(Protocol):
    """A runtime that itself can connect to the localhost of a pod."""

    async def open_localhost(self, pod_uid: str, port: int) -> Session: ...


@runtime_checkable
class PodSocketRuntime(Protocol):
    """A runtime that provides sockets in the network of a pod, which only root may enter."""

    async def create_pod_socket(self, sandbox_id: str) -> socket.socket:
        """An unconnected TCP socket, for IPv6 if the kernel has it. Raises ``RuntimeFailure`` and ``OSError``."""


async def connect_through_runtime(runtime: PodSocketRuntime, sandbox_id: str, ip: str, port: int) -> StreamPair:
    """Like ``connect_to_pod``, for a daemon without root. Raises ``RuntimeFailure`` and ``OSError``."""
    for address in ("::ffff:127.0.0.1", "::1"):
        try:
            sock = await runtime.create_pod_socket(sandbox_id)
        except RuntimeFailure, OSError:
            with contextlib.suppress(OSError):
                return await connect_to_pod(ip, port, None)
            raise  # A refusal at the pod's address says nothing about its localhost.
        sock.setblocking(False)
        async with asyncio.timeout(CONNECT_SECONDS):
            with contextlib.suppress(OSError):
                return await _connect_socket(sock, address if sock.family == socket.AF_INET6 else "127.0.0.1", port)
    return await connect_to_pod(ip, port, None)


async def connect_to_pod(ip: str, port: int, pid: int | None) -> StreamPair:
    """Open a connection to a port of a pod. ``pid`` is a process in the network of the pod. Raises ``OSError``."""
    async with asyncio.timeout(CONNECT_SECONDS):
        if pid is not None:
            if ip.startswith("127."):
                with contextlib.suppress(ConnectionRefusedError):
                    return await asyncio.open_connection(ip, port)
            for family, address in LOCALHOST:
                try:
                    return await _connect_in_namespace(family, address, port, pid)
                except OSError:
                    continue  # Nothing listens on this address, or this user may not enter the pod's network.
        try:
            return await asyncio.open_connection(ip, port)
        except ConnectionRefusedError as error:  # The message of asyncio does not name the cause.
            raise ConnectionRefusedError(error.errno, "Connection refused") from error


async def _connect_in_namespace(family: socket.AddressFamily, address: str, port: int, pid: int) -> StreamPair:
    # A socket stays in the network namespace where it was created, so a short-lived thread enters the pod's.
    with ThreadPoolExecutor(1, thread_name_prefix="pod network") as thread:
        sock = await asyncio.get_running_loop().run_in_executor(thread, _create_socket_in_namespace, family, pid)
    return await _connect_socket(sock, address, port)


async def _connect_socket(sock: socket.socket, address: str, port: int) -> StreamPair:
    try:
        await asyncio.get_running_loop().sock_connect(sock, (address, port))
        return await asyncio.open_connection(sock=sock)
    except BaseException:
        sock.close()
        raise


def _create_socket_in_namespace(family: socket.AddressFamily, pid: int) -> socket.socket:
    namespace = os.open(f"/proc/{pid}/ns/net", os.O_RDONLY | os.O_CLOEXEC)
    try:
        if os.fstat(namespace).st_ino == os.stat("/proc/self/ns/net").st_ino:
            pass  # The pod uses the network of this machine.
        elif os.geteuid() != 0:
            (sock := create_socket_in_network(pid, family, socket.SOCK_STREAM)).setblocking(False)
            return sock
        elif ctypes.CDLL(None, use_errno=True).setns(namespace, CLONE_NEWNET):
            number = ctypes.get_errno()
            raise OSError(number, os.strerror(number))
    finally:
        os.close(namespace)
    sock = socket.socket(family, socket.SOCK_STREAM)
    sock.setblocking(False)
    return sock
