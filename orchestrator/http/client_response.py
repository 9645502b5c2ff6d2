"""The class of responses for sessions of aiohttp that read large bodies over TLS."""

import aiohttp
from aiohttp.connector import Connection


class LosslessResponse(aiohttp.ClientResponse):
    """A response that arrives whole, also if the server closes the connection while the reader pauses.

    uvloop's TLS keeps reading the socket during such a pause, and drops what it has not decrypted when it finds the
    end. With the smallest limit for that buffer, it reads nothing further until the buffer is empty.
    """

    async def start(self, connection: Connection) -> aiohttp.ClientResponse:
        if (set_limits := getattr(connection.transport, "set_read_buffer_limits", None)) is not None:
            set_limits(high=1, low=0)
        return await super().start(connection)
