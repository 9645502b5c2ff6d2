"""Speaks the device plugin API v1beta1 of Kubernetes: a plugin registers, lists its devices and hands them out.

Until the first plugin connects there is only the listening socket. Sockets are opened by way of their directory's file
descriptor, because a path to a socket has at most 107 bytes.
"""

import asyncio
import os
import socket
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from actors.delays import iterate_delays
from actors.log import Log
from actors.patterns.tasks import BackgroundTasks
from orchestrator.apimachinery.encoded import Object
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.devices.connection import CHECK_SECONDS, PluginConnection
from orchestrator.kubelet.devices.ledger import DeviceAllocation, DeviceLedger
from orchestrator.kubelet.grpc_calls import grpc_errors, guard_grpc_call
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Device, Mount, Notify
from orchestrator.kubelet.state_file import STATE_WRITING, load_state, save_state

if TYPE_CHECKING:
    from grpclib.client import Channel
    from grpclib.server import Server, Stream

VERSION = "v1beta1"
SOCKET = "kubelet.sock"
DEFAULT_PLUGIN_FOLDER = Path("/var/lib/kubelet/device-plugins")
"""Where plugins look for the socket. A pod that mounts this path gets its own node's plugin directory instead."""
REQUEST_SECONDS = 30.0
REOPEN_SECONDS = 1.0
"""The delay before the device list is requested again after its connection broke."""
ADMISSION_ERROR = "UnexpectedAdmissionError"

LISTENING = BackgroundWork(
    "device-plugins",
    "device plugins cannot register",
    "put the data directory on a file system that has Unix sockets, and restart the cluster",
    min_failures=1,
    min_seconds=0,
)

PLUGIN_CALLS = BackgroundWork(
    "device-plugin",
    "a device plugin does not answer",
    "check the pods of the device plugin and their logs, or delete the socket of a plugin that was removed",
    expiry_seconds=90,
)

log = Log(name="orchestrator.kubelet")


class DevicePlugins:
    """The device plugins of one node.

    ``folder`` holds their sockets; ``file`` stores which container has which devices.
    """

    def __init__(self, folder: Path, file: Path) -> None:
        self.folder = folder
        self.version = 0
        """A counter that increases whenever the devices change."""
        self.notify: Notify = lambda uid: None
        """Called with the UID of a pod whose devices may have changed their health."""
        self._file = file
        self._ledger = load_state(DeviceLedger, file)
        self._devices: dict[str, dict[str, bool]] = {}
        """By resource and ID: whether the device is healthy."""
        self._plugins: dict[str, tuple[Channel, Any]] = {}
        """By resource: the connection to its plugin, and the plugin's options."""
        self._tasks = BackgroundTasks()
        self._watches: dict[str, asyncio.Task[None]] = {}
        """By resource: the task that follows its plugin's devices."""
        self._lock = asyncio.Lock()
        self._server: Server | None = None
        self._listener: socket.socket | None = None
        self._folder_fd = -1
        """The file descriptor of the folder."""

    async def open(self) -> None:
        """Wait for plugins. They register again when they see the new socket. Some file systems have no sockets."""
        if self._listener is not None:
            return
        try:
            self._open_listener()
        except OSError as failure:
            log.warning("device plugins cannot register", folder=str(self.folder), reason=str(failure))
            LISTENING.report_failure(failure, subject=str(self.folder))
        else:
            LISTENING.report_success(subject=str(self.folder))

    def _open_listener(self) -> None:
        self.folder.mkdir(parents=True, exist_ok=True)
        for stale in self.folder.iterdir():
            if stale.is_socket():
                stale.unlink()
        self._folder_fd = os.open(self.folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        listener = socket.socket(socket.AF_UNIX)
        try:
            listener.setblocking(False)
            listener.bind(self._socket_path(SOCKET))
            listener.listen()
        except OSError:
            listener.close()
            os.close(self._folder_fd)
            raise
        self._listener = listener
        asyncio.get_running_loop().add_reader(listener, self._on_first_connection)

    def _socket_path(self, name: str) -> str:
        return f"/proc/self/fd/{self._folder_fd}/{name}"

    def _on_first_connection(self) -> None:
        """Start the gRPC server when the first plugin connects."""
        assert self._listener is not None
        asyncio.get_running_loop().remove_reader(self._listener)
        self._tasks.start(self._start_grpc_server(self._listener), "device plugins")

    async def _start_grpc_server(self, listener: socket.socket) -> None:
        from orchestrator.kubelet.devices.grpc_server import DisconnectingServer

        server = DisconnectingServer([self])
        prepared = await server.prepare(listener.dup())
        self._server = server
        await prepared.start_serving()

    def __mapping__(self) -> Mapping[str, Any]:
        """The methods that grpclib serves."""
        from grpclib.const import Cardinality, Handler

        from orchestrator.kubelet.devices import api_pb2 as api

        handler = Handler(self._handle_register, Cardinality.UNARY_UNARY, api.RegisterRequest, api.Empty)
        return {f"/{VERSION}.Registration/Register": handler}

    async def close(self) -> None:
        if self._listener is None:
            return
        asyncio.get_running_loop().remove_reader(self._listener)
        await self._tasks.close()
        if self._server is not None:
            self._server.close()
            await self._server.wait_closed()
            await self._tasks.close()  # A plugin may have registered while the server was closing.
        for channel, _ in self._plugins.values():
            channel.close()
        self._listener.close()
        os.close(self._folder_fd)
        self._watches, self._plugins, self._server, self._listener = {}, {}, None, None

    async def _handle_register(self, stream: Stream[Any, Any]) -> None:
        from grpclib.const import Status
        from grpclib.exceptions import GRPCError

        from orchestrator.kubelet.devices import api_pb2 as api

        request: Any = await stream.recv_message()
        error = validate_registration(request)
        if error:
            raise GRPCError(Status.INVALID_ARGUMENT, error)
        await stream.send_message(api.Empty())
        resource = request.resource_name
        log.info("a device plugin registered", resource=resource)
        if (former := self._watches.pop(resource, None)) is not None:
            former.cancel()
        self._watches[resource] = self._tasks.start(self._watch_devices(request), f"devices {resource}")

    async def _watch_devices(self, registration: Any) -> None:
        """Follow the plugin's devices until the plugin ends its list or removes its socket."""
        resource, path = registration.resource_name, self.folder / registration.endpoint
        subject = f"{resource} at {path}"
        try:
            connection = PluginConnection(path)
        except OSError as failure:
            log.warning("a device plugin is lost", resource=resource, reason=str(failure))
            return
        # The list itself cannot be compared: when a second list is opened or closed, some plugins exit, and others
        # send their updates to the wrong list.
        checking = self._tasks.start(self._check_periodically(connection, subject), f"device plugin {resource}")
        try:
            delays = iterate_delays(REOPEN_SECONDS, CHECK_SECONDS)
            while await self._read_device_lists(registration, connection):
                await asyncio.sleep(next(delays))
                if not await asyncio.to_thread(path.is_socket):
                    break
        finally:
            checking.cancel()
            connection.close()
            PLUGIN_CALLS.report_success(subject=subject)

    async def _check_periodically(self, connection: PluginConnection, subject: str) -> None:
        while True:
            await asyncio.sleep(CHECK_SECONDS)
            if problem := await connection.check(f"/{VERSION}.DevicePlugin/GetDevicePluginOptions", "device-plugin"):
                PLUGIN_CALLS.report_failure(problem, subject=subject)
            else:
                PLUGIN_CALLS.report_success(subject=subject)

    async def _read_device_lists(self, registration: Any, connection: PluginConnection) -> bool:
        """Keep the devices current until the stream ends. Then they are unhealthy.

        Returns True if the connection broke, and False if the plugin itself ended the stream.
        """
        from grpclib.client import UnaryStreamMethod
        from grpclib.exceptions import StreamTerminatedError

        from orchestrator.kubelet.devices import api_pb2 as api

        resource, channel = registration.resource_name, connection.channel
        self._plugins[resource] = (channel, registration.options)
        method = UnaryStreamMethod(channel, f"/{VERSION}.DevicePlugin/ListAndWatch", api.Empty, api.DeviceList)
        try:
            if resource not in self._ledger.resources:
                self._ledger.resources.append(resource)
                save_state(self._ledger, self._file)
            with guard_grpc_call():
                async with method.open() as stream:
                    await stream.send_message(api.Empty(), end=True)
                    async for device_list in stream:
                        self._set_devices(
                            resource, {device.ID: device.health == "Healthy" for device in device_list.devices}
                        )
            log.warning("a device plugin has ended", resource=resource)
            return False
        except grpc_errors() as failure:
            log.warning("a device plugin is lost", resource=resource, reason=str(failure))
            return isinstance(failure, StreamTerminatedError | OSError)
        finally:
            if self._plugins.get(resource, (None,))[0] is channel:
                del self._plugins[resource]
                if any((devices := self._devices.get(resource, {})).values()):
                    self._set_devices(resource, dict.fromkeys(devices, False))

    def _set_devices(self, resource: str, devices: dict[str, bool]) -> None:
        self._devices[resource] = devices
        self.version += 1
        for uid in self._ledger.list_users(resource):
            self.notify(uid)

    def add_health_to_status(self, uid: str, status: Object) -> None:
        """Add ``allocatedResourcesStatus`` to the status of each container of a pod that has devices."""
        allocations = self._ledger.grants.get(uid, {})
        for container in status.get("containerStatuses", ()) if allocations else ():
            if by_resource := allocations.get(container["name"]):
                container["allocatedResourcesStatus"] = [
                    {"name": resource, "resources": self._describe_health(resource, allocation)}
                    for resource, allocation in sorted(by_resource.items())
                ]

    def _describe_health(self, resource: str, allocation: DeviceAllocation) -> list[Object]:
        """As in Kubernetes, a device that no plugin lists counts as healthy."""
        health = self._devices.get(resource, {})
        return [
            {"resourceID": device, "health": "Healthy" if health.get(device, True) else "Unhealthy"}
            for device in sorted(allocation.devices)
        ]

    def capacity_and_allocatable(self) -> tuple[dict[str, str], dict[str, str]]:
        """For each resource, the number of all devices (capacity) and the number of healthy ones (allocatable)."""
        known = {resource: self._devices.get(resource, {}) for resource in self._ledger.resources}
        capacity = {resource: str(len(devices)) for resource, devices in known.items()}
        return capacity, {resource: str(sum(devices.values())) for resource, devices in known.items()}

    async def allocate_for_container(
        self, uid: str, container: str, wanted: Mapping[str, int]
    ) -> list[DeviceAllocation]:
        """The devices for a container that starts; a restarted one keeps its own. Raises ``RuntimeFailure``."""
        allocations = []
        for resource, count in wanted.items():
            if resource in self._ledger.resources and count:
                async with self._lock:
                    allocations.append(await self._allocate_resource(uid, container, resource, count))
        return allocations

    async def _allocate_resource(self, uid: str, container: str, resource: str, count: int) -> DeviceAllocation:
        from orchestrator.kubelet.devices import api_pb2 as api

        allocation = self._ledger.find_allocation(uid, container, resource)
        if resource not in self._plugins:
            if allocation is not None:
                return allocation
            raise RuntimeFailure(
                ADMISSION_ERROR, f"Allocate failed due to can't allocate unregistered device {resource}"
            )
        options = self._plugins[resource][1]
        if allocation is None:
            free = self._ledger.list_free_devices(resource, self._devices.get(resource, {}))
            if len(free) < count:
                numbers = f"Requested: {count}, Available: {len(free)}"
                raise RuntimeFailure(
                    ADMISSION_ERROR, f"requested number of devices unavailable for {resource}. {numbers}"
                )
            if options.get_preferred_allocation_available:
                free = await self._sort_by_preference(resource, free, count)
            chosen = api.Ids(devices_ids=free[:count])
            request = api.AllocateRequest(container_requests=[chosen])
            response = await self._call_plugin(resource, "Allocate", request, api.AllocateResponse)
            allocation = parse_allocation(free[:count], response.container_responses[0])
            self._ledger.record_allocation(uid, container, resource, allocation)
            await asyncio.to_thread(save_state, self._ledger, self._file)
        if options.pre_start_required:
            await self._call_plugin(resource, "PreStartContainer", api.Ids(devices_ids=allocation.devices), api.Empty)
        return allocation

    async def _sort_by_preference(self, resource: str, free: list[str], count: int) -> list[str]:
        """The ``free`` devices, with those that the plugin prefers first."""
        from orchestrator.kubelet.devices import api_pb2 as api

        request = api.PreferredRequest(
            container_requests=[api.Preferred(available_deviceIDs=free, allocation_size=count)]
        )
        response = await self._call_plugin(resource, "GetPreferredAllocation", request, api.PreferredResponse)
        preferred = [
            device
            for container_response in response.container_responses
            for device in container_response.devices_ids
            if device in free
        ]
        return [*preferred, *(device for device in free if device not in preferred)]

    async def _call_plugin(self, resource: str, method: str, request: Any, reply: Any) -> Any:
        from grpclib.client import UnaryUnaryMethod

        if resource not in self._plugins:
            raise RuntimeFailure(ADMISSION_ERROR, f"{method} failed for {resource}: the plugin is gone")
        channel, _ = self._plugins[resource]
        call = UnaryUnaryMethod(channel, f"/{VERSION}.DevicePlugin/{method}", type(request), reply)
        try:
            with guard_grpc_call():
                return await call(request, timeout=REQUEST_SECONDS)
        except grpc_errors() as failure:
            raise RuntimeFailure(ADMISSION_ERROR, f"{method} failed for {resource}: {failure}") from failure

    async def release(self, uid: str) -> None:
        """Free the devices of a pod that has ended."""
        if self._ledger.grants.pop(uid, None) is not None:
            try:
                await asyncio.to_thread(save_state, self._ledger, self._file)
            except OSError as failure:
                STATE_WRITING.report_failure(failure, subject=str(self._file))
            else:
                STATE_WRITING.report_success(subject=str(self._file))


def validate_registration(request: Any) -> str:
    """Why a plugin may not register; "" if it may."""
    if request.version != VERSION:
        return f"expected the API version {VERSION}, found {request.version!r}"
    domain, slash, name = request.resource_name.partition("/")
    if not (domain and slash and name) or domain.endswith("kubernetes.io"):
        return f"expected the name of an extended resource such as example.com/gpu, found {request.resource_name!r}"
    if not request.endpoint or "/" in request.endpoint or request.endpoint in (".", "..", SOCKET):
        return f"expected the name of a socket beside {SOCKET}, found {request.endpoint!r}"
    return ""


def parse_allocation(devices: list[str], response: Any) -> DeviceAllocation:
    return DeviceAllocation(
        tuple(devices),
        dict(response.envs),
        tuple(Mount(mount.host_path, mount.container_path, mount.read_only) for mount in response.mounts),
        tuple(Device(device.host_path, device.container_path, device.permissions) for device in response.devices),
        tuple(device.name for device in response.cdi_devices),
    )
