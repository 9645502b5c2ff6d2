"""A TCP relay on loopback that stands for a network."""

import asyncio
import time
from contextlib import suppress


class Relay:
    """Forwards connections to the port ``target``. While ``target`` is None, it accepts them and stays silent."""

    def __init__(self, target):
        self.target = target
        self.refuses = lambda first_bytes: False
        self.used_at = 0.0
        self._links = {}  # the first bytes of each connection that is forwarded, by the writers of its two ends
        self._writers = []

    async def start(self, stack):
        server = await asyncio.start_server(self._serve, "127.0.0.1", 0)
        self.port = server.sockets[0].getsockname()[1]
        stack.callback(lambda: [writer.transport.abort() for writer in self._writers])
        stack.callback(server.close)
        return self

    def silence(self):
        """Neither end of the present connections ever hears of the other again, not even of its close."""
        self._links.clear()

    def cut(self, refuses):
        """Close the connections whose first bytes satisfy ``refuses``, now and in the future."""
        self.refuses = refuses
        for link, first_bytes in list(self._links.items()):
            if refuses(first_bytes):
                self._close(link)

    async def _serve(self, reader, writer):
        self._writers.append(writer)
        with suppress(asyncio.CancelledError):
            try:
                first_bytes = await reader.read(65536)
                if self.target is None:
                    return
                if self.refuses(first_bytes):
                    raise ConnectionRefusedError
                server_reader, server_writer = await asyncio.open_connection("127.0.0.1", self.target)
            except OSError:
                writer.close()
                return
            link = writer, server_writer
            self._writers.append(server_writer)
            self._links[link] = first_bytes
            if self.refuses(first_bytes):
                self._close(link)
            server_writer.write(first_bytes)
            await asyncio.gather(self._copy(link, reader, server_writer), self._copy(link, server_reader, writer))

    async def _copy(self, link, reader, writer):
        with suppress(OSError):
            while (data := await reader.read(65536)) and link in self._links:
                self.used_at = time.monotonic()
                writer.write(data)
        self._close(link)

    def _close(self, link):
        if self._links.pop(link, None) is not None:
            for writer in link:
                writer.close()
