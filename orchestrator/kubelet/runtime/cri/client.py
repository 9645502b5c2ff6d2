"""Calls a container runtime by gRPC over its socket."""

import contextlib
from collections.abc import AsyncIterator, Iterator, Mapping
from pathlib import Path
from typing import Any

from grpclib.client import Channel, StreamStreamMethod, UnaryStreamMethod, UnaryUnaryMethod
from grpclib.const import Status
from grpclib.exceptions import GRPCError

from orchestrator.health import report_missed_events
from orchestrator.kubelet.grpc_calls import grpc_errors, guard_grpc_call
from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.errors import RuntimeFailure

REQUEST_SECONDS = 120.0
"""Timeout of a request, like ``runtimeRequestTimeout`` of the Kubernetes kubelet."""
HEALTH_CHECK_SECONDS = 10.0
"""Timeout of a health check."""
IMAGE_CALLS = ("ListImages", "ImageStatus", "PullImage", "RemoveImage")
NO_METADATA: Mapping[str, str] = {}


class CallFailure(RuntimeFailure):
    """A call failed. ``status`` is that of gRPC; None if there was no reply."""

    def __init__(self, reason: str, message: str, status: Status | None = None) -> None:
        super().__init__(reason, message)
        self.status = status

    @property
    def is_missing(self) -> bool:
        """Whether the object of the call does not exist."""
        return self.status is Status.NOT_FOUND

    @property
    def already_exists(self) -> bool:
        """Whether the object to create exists already."""
        return self.status is Status.ALREADY_EXISTS

    @property
    def is_unknown_method(self) -> bool:
        return self.status is Status.UNIMPLEMENTED


class CriClient:
    """The connection to the runtime at ``socket``. After an error, the next call connects again."""

    def __init__(self, socket: Path) -> None:
        self.socket = socket
        self._channel = Channel(path=str(socket))

    async def call[Reply](
        self, method: str, request: Any, reply: type[Reply], *, reason: str, seconds: float | None = REQUEST_SECONDS
    ) -> Reply:
        """Call a method of CRI. Raises ``CallFailure`` with ``reason``."""
        service = "ImageService" if method in IMAGE_CALLS else "RuntimeService"
        return await self.call_path(f"/runtime.v1.{service}/{method}", request, reply, reason=reason, seconds=seconds)

    async def call_path[Reply](
        self,
        path: str,
        request: Any,
        reply: type[Reply],
        *,
        reason: str,
        seconds: float | None = REQUEST_SECONDS,
        metadata: Mapping[str, str] = NO_METADATA,
    ) -> Reply:
        """Like ``call``, for a method of any gRPC service."""
        with self._translate_errors(reason):
            method = UnaryUnaryMethod(self._channel, path, type(request), reply)
            response: Reply = await method(request, timeout=seconds, metadata=dict(metadata))
            return response

    async def stream[Reply](
        self, path: str, request: Any, reply: type[Reply], *, reason: str, metadata: Mapping[str, str] = NO_METADATA
    ) -> AsyncIterator[Reply]:
        """Yield the replies of a method that streams them."""
        with self._translate_errors(reason):
            method = UnaryStreamMethod(self._channel, path, type(request), reply)
            async with method.open(metadata=dict(metadata)) as stream:
                await stream.send_message(request, end=True)
                async for message in stream:
                    yield message

    async def send_stream(
        self, path: str, requests: AsyncIterator[Any], last: Any, *, reason: str, metadata: Mapping[str, str]
    ) -> None:
        """Call a bidirectional streaming method that answers each request. ``last`` is sent after ``requests``."""
        with self._translate_errors(reason):
            method = StreamStreamMethod(self._channel, path, type(last), api.Empty)
            async with method.open(metadata=dict(metadata)) as stream:
                async for request in requests:
                    await stream.send_message(request)
                    await stream.recv_message()
                await stream.send_message(last, end=True)
                await stream.recv_message()

    async def version(self) -> api.Version:
        """The name and version of the runtime. Raises ``CallFailure``, also if it does not serve CRI v1."""
        try:
            return await self.call(
                "Version", api.Empty(), api.Version, reason="EngineFailed", seconds=HEALTH_CHECK_SECONDS
            )
        except CallFailure as failure:
            if not failure.is_unknown_method:
                raise
            text = f"the container runtime at {self.socket} does not serve CRI v1; its configuration may disable it"
            raise CallFailure(failure.reason, text, failure.status) from failure

    async def replace_dead_connection(self) -> None:
        """Close the connection if the runtime answers only on a new connection. Calls in progress then fail.

        The connection to a runtime that is merely slow stays, so that its pulls and starts can finish.
        """
        if await check_socket(self.socket):
            return
        try:
            await self.version()
        except CallFailure as failure:
            if failure.status is None:
                report_missed_events("cri", "the runtime answers only on a new connection")
                self.close()

    def close(self) -> None:
        self._channel.close()

    @contextlib.contextmanager
    def _translate_errors(self, reason: str) -> Iterator[None]:
        try:
            with guard_grpc_call():
                yield
        except GRPCError as error:
            raise CallFailure(reason, error.message or error.status.name, error.status) from error
        except TimeoutError as failure:
            text = f"the container runtime at {self.socket} did not answer in time"
            raise CallFailure(reason, text) from failure
        except grpc_errors() as failure:
            text = f"the container runtime at {self.socket} does not answer: {failure}"
            raise CallFailure(reason, text) from failure


async def check_socket(socket: Path) -> str:
    """Why the runtime at ``socket`` cannot be used; "" if it can."""
    client = CriClient(socket)
    try:
        await client.version()
    except CallFailure as failure:
        return failure.message
    finally:
        client.close()
    return ""
