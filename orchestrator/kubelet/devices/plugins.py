"""Speaks the device plugin API v1beta1 of Kubernetes: a plugin registers, lists its devices and hands them out.

Until the first plugin connects there is only the listening socket. Sockets are opened by way of their directory's file
descriptor, because a path to a socket has at most 107 bytes.
"""

from __future__ import annotations

import asyncio
import os
import socket
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from actors.log import Log
from orchestrator.kubelet.devices.ledger import Grant, Ledger
from orchestrator.kubelet.kept import load, save
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Device, Mount

if TYPE_CHECKING:
    from grpclib.client import Channel
    from grpclib.server import Server, Stream

VERSION = "v1beta1"
SOCKET = "kubelet.sock"
USUAL_FOLDER = Path("/var/lib/kubelet/device-plugins")
"""Where plugins look for the socket. A pod that mounts this path gets its own node's plugin directory instead."""
REQUEST_SECONDS = 30.0
FAILED = "UnexpectedAdmissionError"

log = Log(name="orchestrator.kubelet")


class DevicePlugins:
    """The device plugins of one node.

    ``folder`` holds their sockets; ``file`` stores which container has which devices.
    """

    def __init__(self, folder: Path, file: Path) -> None:
        self.folder = folder
        self.version = 0
        """A counter that increases whenever the devices change."""
        self._file = file
        self._ledger = load(Ledger, file)
        self._devices: dict[str, dict[str, bool]] = {}
        """By resource and ID: whether the device is healthy."""
        self._plugins: dict[str, tuple[Channel, Any]] = {}
        """By resource: the connection to its plugin, and the plugin's options."""
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self._lock = asyncio.Lock()
        self._server: Server | None = None
        self._listener: socket.socket | None = None
        self._place = -1
        """The file descriptor of the folder."""

    async def open(self) -> None:
        """Wait for plugins. They register again when they see the new socket. Some file systems have no sockets."""
        if self._listener is not None:
            return
        try:
            self._listen()
        except OSError as failure:
            log.warning("device plugins cannot register", folder=str(self.folder), reason=str(failure))

    def _listen(self) -> None:
        self.folder.mkdir(parents=True, exist_ok=True)
        for left in self.folder.iterdir():
            if left.is_socket():
                left.unlink()
        self._place = os.open(self.folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        listener = socket.socket(socket.AF_UNIX)
        try:
            listener.setblocking(False)
            listener.bind(self._path(SOCKET))
            listener.listen()
        except OSError:
            listener.close()
            os.close(self._place)
            raise
        self._listener = listener
        asyncio.get_running_loop().add_reader(listener, self._called)

    def _path(self, name: str) -> str:
        return f"/proc/self/fd/{self._place}/{name}"

    def _called(self) -> None:
        """Start the gRPC server when the first plugin connects."""
        assert self._listener is not None
        asyncio.get_running_loop().remove_reader(self._listener)
        self._tasks[""] = asyncio.create_task(self._serve(self._listener), name="device plugins")

    async def _serve(self, listener: socket.socket) -> None:
        from grpclib.server import Server

        self._server = Server([self])
        await self._server.start(sock=listener.dup())

    def __mapping__(self) -> Mapping[str, Any]:
        """The methods that grpclib serves."""
        from grpclib.const import Cardinality, Handler

        from orchestrator.kubelet.devices import api_pb2 as api

        handler = Handler(self._register, Cardinality.UNARY_UNARY, api.RegisterRequest, api.Empty)
        return {f"/{VERSION}.Registration/Register": handler}

    async def close(self) -> None:
        if self._listener is None:
            return
        asyncio.get_running_loop().remove_reader(self._listener)
        tasks = list(self._tasks.values())
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        if self._server is not None:
            self._server.close()
            await self._server.wait_closed()
        for channel, _ in self._plugins.values():
            channel.close()
        self._listener.close()
        os.close(self._place)
        self._tasks, self._plugins, self._server, self._listener = {}, {}, None, None

    async def _register(self, stream: Stream[Any, Any]) -> None:
        from grpclib.const import Status
        from grpclib.exceptions import GRPCError

        from orchestrator.kubelet.devices import api_pb2 as api

        asked: Any = await stream.recv_message()
        problem = refusal(asked)
        if problem:
            raise GRPCError(Status.INVALID_ARGUMENT, problem)
        await stream.send_message(api.Empty())
        resource = asked.resource_name
        log.info("a device plugin registered", resource=resource)
        if (former := self._tasks.pop(resource, None)) is not None:
            former.cancel()
        self._tasks[resource] = asyncio.create_task(self._follow(asked), name=f"devices {resource}")

    async def _follow(self, asked: Any) -> None:
        """Keep the plugin's devices current until it ends. Then they are unhealthy."""
        from grpclib.client import Channel, UnaryStreamMethod

        from orchestrator.kubelet.devices import api_pb2 as api

        resource, channel = asked.resource_name, Channel(path=self._path(asked.endpoint))
        self._plugins[resource] = (channel, asked.options)
        if resource not in self._ledger.resources:
            self._ledger.resources.append(resource)
            save(self._ledger, self._file)
        method = UnaryStreamMethod(channel, f"/{VERSION}.DevicePlugin/ListAndWatch", api.Empty, api.DeviceList)
        try:
            async with method.open() as stream:
                await stream.send_message(api.Empty(), end=True)
                async for found in stream:
                    self._set(resource, {one.ID: one.health == "Healthy" for one in found.devices})
            log.warning("a device plugin has ended", resource=resource)
        except errors() as failure:
            log.warning("a device plugin is lost", resource=resource, reason=str(failure))
        finally:
            channel.close()
            if self._plugins.get(resource, (None,))[0] is channel:
                del self._plugins[resource]
                self._set(resource, dict.fromkeys(self._devices.get(resource, ()), False))

    def _set(self, resource: str, devices: dict[str, bool]) -> None:
        self._devices[resource] = devices
        self.version += 1

    def amounts(self) -> tuple[dict[str, str], dict[str, str]]:
        """For each resource, the number of all devices (capacity) and the number of healthy ones (allocatable)."""
        known = {resource: self._devices.get(resource, {}) for resource in self._ledger.resources}
        capacity = {resource: str(len(devices)) for resource, devices in known.items()}
        return capacity, {resource: str(sum(devices.values())) for resource, devices in known.items()}

    async def grants(self, uid: str, container: str, wanted: Mapping[str, int]) -> list[Grant]:
        """The devices for a container that starts; a restarted one keeps its own. Raises ``RuntimeFailure``."""
        found = []
        for resource, count in wanted.items():
            if resource in self._ledger.resources and count:
                async with self._lock:
                    found.append(await self._grant(uid, container, resource, count))
        return found

    async def _grant(self, uid: str, container: str, resource: str, count: int) -> Grant:
        from orchestrator.kubelet.devices import api_pb2 as api

        held = self._ledger.grant_of(uid, container, resource)
        if resource not in self._plugins:
            if held is not None:
                return held
            raise RuntimeFailure(FAILED, f"Allocate failed due to can't allocate unregistered device {resource}")
        options = self._plugins[resource][1]
        if held is None:
            free = self._ledger.free(resource, self._devices.get(resource, {}))
            if len(free) < count:
                numbers = f"Requested: {count}, Available: {len(free)}"
                raise RuntimeFailure(FAILED, f"requested number of devices unavailable for {resource}. {numbers}")
            if options.get_preferred_allocation_available:
                free = await self._preferred(resource, free, count)
            chosen = api.Ids(devices_ids=free[:count])
            request = api.AllocateRequest(container_requests=[chosen])
            answer = await self._call(resource, "Allocate", request, api.AllocateResponse)
            held = read_grant(free[:count], answer.container_responses[0])
            self._ledger.take(uid, container, resource, held)
            await asyncio.to_thread(save, self._ledger, self._file)
        if options.pre_start_required:
            await self._call(resource, "PreStartContainer", api.Ids(devices_ids=held.devices), api.Empty)
        return held

    async def _preferred(self, resource: str, free: list[str], count: int) -> list[str]:
        """The ``free`` devices, with those that the plugin prefers first."""
        from orchestrator.kubelet.devices import api_pb2 as api

        asked = api.PreferredRequest(
            container_requests=[api.Preferred(available_deviceIDs=free, allocation_size=count)]
        )
        answer = await self._call(resource, "GetPreferredAllocation", asked, api.PreferredResponse)
        first = [one for each in answer.container_responses for one in each.devices_ids if one in free]
        return [*first, *(one for one in free if one not in first)]

    async def _call(self, resource: str, method: str, request: Any, reply: Any) -> Any:
        from grpclib.client import UnaryUnaryMethod

        channel, _ = self._plugins[resource]
        call = UnaryUnaryMethod(channel, f"/{VERSION}.DevicePlugin/{method}", type(request), reply)
        try:
            return await call(request, timeout=REQUEST_SECONDS)
        except errors() as failure:
            raise RuntimeFailure(FAILED, f"{method} failed for {resource}: {failure}") from failure

    async def release(self, uid: str) -> None:
        """Free the devices of a pod that has ended."""
        if self._ledger.grants.pop(uid, None) is not None:
            with suppress(OSError):
                await asyncio.to_thread(save, self._ledger, self._file)


def errors() -> tuple[type[Exception], ...]:
    """The exceptions that a call of a plugin can raise."""
    from grpclib.exceptions import GRPCError, ProtocolError, StreamTerminatedError

    return GRPCError, ProtocolError, StreamTerminatedError, OSError


def refusal(asked: Any) -> str:
    """Why a plugin may not register; "" if it may."""
    if asked.version != VERSION:
        return f"expected the API version {VERSION}, found {asked.version!r}"
    domain, slash, name = asked.resource_name.partition("/")
    if not (domain and slash and name) or domain.endswith("kubernetes.io"):
        return f"expected the name of an extended resource such as example.com/gpu, found {asked.resource_name!r}"
    if not asked.endpoint or "/" in asked.endpoint or asked.endpoint in (".", "..", SOCKET):
        return f"expected the name of a socket beside {SOCKET}, found {asked.endpoint!r}"
    return ""


def read_grant(devices: list[str], answer: Any) -> Grant:
    return Grant(
        tuple(devices),
        dict(answer.envs),
        tuple(Mount(one.host_path, one.container_path, one.read_only) for one in answer.mounts),
        tuple(Device(one.host_path, one.container_path, one.permissions) for one in answer.devices),
    )
