"""A relay between Unix sockets whose connections can die without a reset."""

import asyncio
from contextlib import asynccontextmanager, suppress


class LossyRelay:
    def __init__(self, target):
        self._target = target
        self._generation = 0
        self.writers = []

    def drop_connections(self):
        """Discard all further data of the open connections, and never close them. New connections work."""
        self._generation += 1

    def reset_connections(self):
        for writer in self.writers:
            writer.transport.abort()

    async def serve(self, reader, writer):
        self.writers.append(writer)
        generation = self._generation
        target_reader, target_writer = await asyncio.open_unix_connection(self._target)
        self.writers.append(target_writer)
        await asyncio.gather(
            self._copy(reader, target_writer, generation), self._copy(target_reader, writer, generation)
        )

    async def _copy(self, reader, writer, generation):
        with suppress(OSError):
            while data := await reader.read(65536):
                if generation == self._generation:
                    writer.write(data)
        if generation == self._generation:
            writer.close()


@asynccontextmanager
async def start_lossy_relay(path, target):
    relay, connections = LossyRelay(target), []

    def accept(reader, writer):
        connections.append(asyncio.create_task(relay.serve(reader, writer)))

    server = await asyncio.start_unix_server(accept, path)
    try:
        yield relay
    finally:
        server.close()
        for connection in connections:
            connection.cancel()
        await asyncio.gather(*connections, return_exceptions=True)
        relay.reset_connections()
        await server.wait_closed()
