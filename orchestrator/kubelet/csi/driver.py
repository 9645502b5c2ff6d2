"""Calls a CSI driver on its socket."""

from collections.abc import Collection
from typing import Any

from orchestrator.kubelet.devices.connection import PluginConnection
from orchestrator.kubelet.grpc_calls import grpc_errors, guard_grpc_call
from orchestrator.kubelet.runtime.errors import DriverRefusal, RuntimeFailure

REQUEST_SECONDS = 120.0
"""The timeout of a mount or unmount, the same as in Kubernetes."""
QUICK_CALL_SECONDS = 10.0
"""The timeout of quick driver calls: registration, capabilities and volume statistics."""
TRANSIENT_CODES = ("CANCELLED", "DEADLINE_EXCEEDED", "UNAVAILABLE", "RESOURCE_EXHAUSTED", "ABORTED")
"""After these errors, the driver may still be carrying out the call."""

CAP_STAGE_UNSTAGE, CAP_VOLUME_STATS, CAP_EXPAND_VOLUME, CAP_MULTI_WRITER, CAP_MOUNT_GROUP = 1, 2, 3, 5, 6
"""Capabilities of a driver's node service, by their numbers in CSI."""


class GrpcSocket(PluginConnection):
    """The connection to a driver or to its registrar."""

    async def call(self, method: str, request: Any, reply: Any, seconds: float = REQUEST_SECONDS) -> Any:
        """Call a unary gRPC method. Raises ``RuntimeFailure``."""
        from grpclib.client import UnaryUnaryMethod

        call = UnaryUnaryMethod(self.channel, method, type(request), reply)
        try:
            with guard_grpc_call():
                return await call(request, timeout=seconds)
        except grpc_errors() as failure:
            text, status = (
                f"{method.rpartition('/')[2]}: {_describe_rpc_error(failure)}",
                getattr(failure, "status", None),
            )
            if status is None or status.name in TRANSIENT_CODES:
                raise RuntimeFailure("FailedMount", text) from failure
            raise DriverRefusal(status.name, text) from failure


class CsiDriver:
    """A registered driver. ``capabilities`` are those of its node service."""

    def __init__(self, name: str, socket: GrpcSocket, capabilities: Collection[int] = ()) -> None:
        self.name = name
        self.capabilities = frozenset(capabilities)
        self._socket = socket

    async def call_node_service(self, method: str, request: Any, reply: Any, seconds: float = REQUEST_SECONDS) -> Any:
        """Call the node service. Raises ``RuntimeFailure``."""
        return await self._socket.call(f"/csi.v1.Node/{method}", request, reply, seconds)

    async def check_connection(self) -> str:
        """Why the driver does not answer; "" if it answers."""
        return await self._socket.check("/csi.v1.Node/NodeGetCapabilities", "csi")

    def close(self) -> None:
        self._socket.close()


def _describe_rpc_error(failure: Exception) -> str:
    status = getattr(failure, "status", None)
    if status is not None:
        return f"rpc error: code = {status.name} desc = {getattr(failure, 'message', '')}"
    return str(failure) or type(failure).__name__
