"""The interface of ``GrpcConnection`` on grpclib, for comparison. It handles no failures, which favours grpclib."""

import asyncio
from collections.abc import AsyncGenerator, Callable, Sequence
from typing import Any
from urllib.parse import urlsplit

from grpclib.client import Channel
from grpclib.const import Cardinality
from grpclib.encoding.base import CodecBase
from grpclib.exceptions import GRPCError

from orchestrator.http.grpc_client import MAX_STREAM_ID, MESSAGE_PREFIX_BYTES, OK, GrpcCall


class BytesCodec(CodecBase):
    __content_subtype__ = "proto"

    def encode(self, message: bytes, message_type: Any) -> bytes:
        return message

    def decode(self, data: bytes, message_type: Any) -> bytes:
        return data


class GrpclibConnection:
    max_streams, is_draining = MAX_STREAM_ID, False

    def __init__(self, url: str) -> None:
        self._channel = Channel(urlsplit(url).hostname, urlsplit(url).port, codec=BytesCodec())

    async def call_all(self, method: str, requests: Sequence[bytes], token: str, seconds: float) -> list[GrpcCall]:
        if len(requests) == 1:
            try:
                return [await self._call(method, requests[0])]
            except GRPCError as error:
                return [GrpcCall(method, "", b"", lambda: None, status=error.status.value, reason=error.message or "")]
        return await asyncio.gather(*(self._call(method, request) for request in requests))

    async def _call(self, method: str, request: bytes) -> GrpcCall:
        async with self._channel.request(method, Cardinality.UNARY_UNARY, bytes, bytes) as stream:
            await stream.send_message(request, end=True)
            received = bytearray(MESSAGE_PREFIX_BYTES) + (await stream.recv_message() or b"")
        return GrpcCall(method, "", b"", lambda: None, received=received, status=OK)

    async def stream_responses(
        self, method: str, request: bytes, token: str, on_data: Callable[[], None]
    ) -> AsyncGenerator[list[bytes]]:
        """Like Podium's client, yields the responses that have arrived together as one list."""
        queue: asyncio.Queue[bytes] = asyncio.Queue()

        async def receive_responses() -> None:
            async with self._channel.request(method, Cardinality.STREAM_STREAM, bytes, bytes) as stream:
                await stream.send_message(request)
                async for response in stream:
                    queue.put_nowait(response)

        receiver = asyncio.create_task(receive_responses())
        try:
            while True:
                yield [await queue.get(), *(queue.get_nowait() for _ in range(queue.qsize()))]
        finally:
            receiver.cancel()
            await asyncio.gather(receiver, return_exceptions=True)

    def close(self) -> None:
        self.is_draining = True
        self._channel.close()

    drain = close


async def open_grpc_connection(url: str, build_tls_context: object) -> GrpclibConnection:
    return GrpclibConnection(url)
