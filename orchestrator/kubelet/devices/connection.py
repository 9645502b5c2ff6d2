"""The gRPC connection to a device plugin or a CSI driver, and the check that the connection still works."""

import os
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from orchestrator.health import report_missed_events
from orchestrator.kubelet.grpc_calls import grpc_errors, guard_grpc_call

if TYPE_CHECKING:
    from grpclib.client import Channel

CHECK_SECONDS = 20.0
"""The interval at which a plugin is called to check its connection."""
CHECK_TIMEOUT_SECONDS = 10.0
CLOSED = -1
"""Stands for the descriptor of a closed connection."""


class PluginConnection:
    """A connection that is opened with the first call, and again after an error.

    The socket is opened by way of its directory's descriptor, because a path to a socket has at most 107 bytes.
    """

    def __init__(self, path: Path) -> None:
        """Prepare a connection to the socket at ``path``. Raises ``OSError`` if the directory is missing."""
        from grpclib.client import Channel

        self.path = path
        self._folder = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        self.channel: Channel = Channel(path=f"/proc/self/fd/{self._folder}/{path.name}")

    async def check(self, method: str, source: str) -> str:
        """Call ``method``, which takes no arguments and has no effect. Returns why the plugin does not answer, or "".

        If the plugin answers only on a new connection, this connection is dropped, which ends its calls and streams.
        The connection to a plugin that is merely slow stays.
        """
        if not (problem := await self._ping(method)):
            return ""
        try:
            second = PluginConnection(self.path)
        except OSError:
            return problem
        try:
            if await second._ping(method):
                return problem
        finally:
            second.close()
        if self._folder != CLOSED and await self._ping(method):
            report_missed_events(source, f"{self.path.name} answers only on a new connection")
            self.channel.close()
        return ""

    async def _ping(self, method: str) -> str:
        from grpclib.client import UnaryUnaryMethod
        from grpclib.exceptions import GRPCError

        from orchestrator.kubelet.devices import api_pb2 as api

        call: Any = UnaryUnaryMethod(self.channel, method, api.Empty, api.Empty)
        try:
            with guard_grpc_call():
                await call(api.Empty(), timeout=CHECK_TIMEOUT_SECONDS)
        except GRPCError:
            return ""  # An error status is an answer too.
        except TimeoutError:
            return f"no answer within {CHECK_TIMEOUT_SECONDS:g} s"
        except grpc_errors() as failure:
            return str(failure) or type(failure).__name__
        return ""

    def close(self) -> None:
        self.channel.close()
        folder, self._folder = self._folder, CLOSED
        with suppress(OSError):
            os.close(folder)
