"""One session with a kubelet on another machine, as the stream that a ``SessionActor`` owns."""

from collections.abc import AsyncIterator

import aiohttp
import msgspec

from actors import Refused
from orchestrator.client.nodes.frames import (
    STDIN,
    Begun,
    Declined,
    Ended,
    NoMoreInput,
    OpenSessionMessage,
    Sized,
    build_begin_frame,
    decode_frame,
    encode_frame,
)

BEGIN_SECONDS = 25.0
"""How long the kubelet may take to open the session. The API server's caller waits 30 s."""


class RemoteStream:
    def __init__(self, socket: aiohttp.ClientWebSocketResponse) -> None:
        self._socket = socket
        self._ended: Ended | None = None

    async def open_session(self, message: OpenSessionMessage) -> None:
        """Ask the kubelet to open the session that ``message`` describes. Raises ``Refused``."""
        await self._socket.send_str(encode_frame(build_begin_frame(message)))
        try:
            reply = decode_frame(await self._socket.receive_str(timeout=BEGIN_SECONDS))
        except (TypeError, TimeoutError, msgspec.DecodeError) as failure:
            raise Refused("failed", f"the kubelet did not open the session: {failure}") from failure
        if isinstance(reply, Declined):
            raise Refused(reply.code, reply.text)
        assert isinstance(reply, Begun), "a kubelet answers with nothing else"

    async def output(self) -> AsyncIterator[tuple[int, bytes]]:
        """Yield the channel and data of each output frame. Raises ``OSError`` if the connection ends before the
        session."""
        async for message in self._socket:
            if message.type is aiohttp.WSMsgType.BINARY:
                yield message.data[0], message.data[1:]
            elif message.type is aiohttp.WSMsgType.TEXT:
                frame = decode_frame(message.data)
                if isinstance(frame, Ended):
                    self._ended = frame
                    return
        raise ConnectionError("the connection to the node is lost")

    async def finish(self) -> int | None:
        """The exit code of the program. Raises ``OSError`` if the session failed."""
        assert self._ended is not None, "the output ends with it"
        if self._ended.error:
            raise OSError(self._ended.error)
        return self._ended.exit_code

    async def input(self, data: bytes) -> None:
        await self._socket.send_bytes(bytes((STDIN,)) + data)

    async def end_input(self) -> None:
        await self._socket.send_str(encode_frame(NoMoreInput()))

    async def resize(self, columns: int, rows: int) -> None:
        await self._socket.send_str(encode_frame(Sized(columns, rows)))

    async def close(self) -> None:
        await self._socket.close()
