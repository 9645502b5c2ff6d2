"""A device plugin with two devices, as its author would write it."""

import asyncio
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from grpclib.client import Channel, UnaryUnaryMethod
from grpclib.const import Cardinality, Handler

from orchestrator.kubelet.devices import api_pb2 as api
from orchestrator.kubelet.devices.grpc_server import DisconnectingServer

RESOURCE = "example.com/gadget"


class FakeDevicePlugin:
    """A device plugin that offers the devices in ``health``. ``asked`` records the IDs of each allocation."""

    def __init__(self, folder: Path, *, uses_cdi: bool = False) -> None:
        self._uses_cdi = uses_cdi
        self._folder = folder
        self._server = DisconnectingServer([self])
        self.health = {"a": "Healthy", "b": "Healthy"}
        self.asked: list[list[str]] = []
        self.changed = asyncio.Event()

    def __mapping__(self) -> Mapping[str, Any]:
        unary, streaming = Cardinality.UNARY_UNARY, Cardinality.UNARY_STREAM
        return {
            "/v1beta1.DevicePlugin/ListAndWatch": Handler(self._list_and_watch, streaming, api.Empty, api.DeviceList),
            "/v1beta1.DevicePlugin/Allocate": Handler(
                self._allocate_devices, unary, api.AllocateRequest, api.AllocateResponse
            ),
        }

    async def register(self, **fields: str) -> None:
        """Register with the kubelet. Raises ``GRPCError`` if the kubelet refuses."""
        if not (self._folder / "gadget.sock").exists():
            await self._server.start(path=str(self._folder / "gadget.sock"))
        channel = Channel(path=str(self._folder / "kubelet.sock"))
        request = {"version": "v1beta1", "endpoint": "gadget.sock", "resource_name": RESOURCE, **fields}
        call: Any = UnaryUnaryMethod(channel, "/v1beta1.Registration/Register", api.RegisterRequest, api.Empty)
        try:
            await call(api.RegisterRequest(**request), timeout=10)
        finally:
            channel.close()

    async def close(self) -> None:
        """End as a killed plugin does, which leaves its socket. Since Python 3.13, a server removes the socket."""
        socket, hidden = self._folder / "gadget.sock", self._folder / "gadget.hidden"
        if socket.exists():
            socket.rename(hidden)
        self._server.close()
        await self._server.wait_closed()
        if hidden.exists():
            hidden.rename(socket)

    async def _list_and_watch(self, stream: Any) -> None:
        await stream.recv_message()
        while True:
            self.changed.clear()
            devices = [api.Device(ID=name, health=health) for name, health in self.health.items()]
            await stream.send_message(api.DeviceList(devices=devices))
            await self.changed.wait()

    async def _allocate_devices(self, stream: Any) -> None:
        [request] = (await stream.recv_message()).container_requests
        self.asked.append(list(request.devices_ids))
        allocation = api.Allocated(envs={"GADGETS": ",".join(request.devices_ids)})
        allocation.devices.add(host_path="/dev/null", container_path="/dev/gadget", permissions="rw")
        for name in request.devices_ids if self._uses_cdi else ():
            allocation.cdi_devices.add(name=f"{RESOURCE}={name}")
        await stream.send_message(api.AllocateResponse(container_responses=[allocation]))
