"""A TCP proxy between two members, which can hold back bytes in each direction or break the connections."""

import asyncio
from typing import Any


class _ProxySocket(asyncio.Protocol):
    """One of the two sockets of a proxied connection. ``forth``: its data goes from the dialling member to the
    listening one."""

    def __init__(self, link: ProxyLink, *, forth: bool) -> None:
        self._link = link
        self.forth = forth
        self.other: _ProxySocket | None = None
        self.transport: Any = None
        self._buffered: list[bytes] = []

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = transport
        self._link.ends.add(self)
        self.update_reading()

    def data_received(self, data: bytes) -> None:
        if self.other is None or self.other.transport is None:
            self._buffered.append(data)
        else:
            self.other.transport.write(data)

    def pair_with(self, other: _ProxySocket) -> None:
        self.other = other
        for data in self._buffered:
            other.transport.write(data)
        self._buffered.clear()

    def update_reading(self) -> None:
        """Pause or resume reading. Held data is not lost, as in a short network outage."""
        paused = self._link.held_forth if self.forth else self._link.held_back
        (self.transport.pause_reading if paused else self.transport.resume_reading)()

    def pause_writing(self) -> None:
        if self.other is not None:
            self.other.transport.pause_reading()

    def resume_writing(self) -> None:
        if self.other is not None and not self.other.transport.is_closing():
            self.other.update_reading()

    def connection_lost(self, exc: Exception | None) -> None:
        self._link.ends.discard(self)
        if self.other is not None and not self.other.transport.is_closing():
            self.other.transport.close()


class ProxyLink:
    """The proxy for the connections from the member ``source``, which dials, to the member ``target``."""

    def __init__(self, source: int, target: int, address: tuple[str, int]) -> None:
        self.source = source
        self.target = target
        self._address = address
        self.held_forth = False
        self.held_back = False
        self.broken = False
        self.ends: set[_ProxySocket] = set()
        self._tasks: set[asyncio.Task[None]] = set()
        self.port = 0

    async def open(self) -> None:
        self._server = await asyncio.get_running_loop().create_server(self._accept_connection, "127.0.0.1", 0)
        self.port = self._server.sockets[0].getsockname()[1]

    def close(self) -> None:
        self._server.close()
        self.break_off()

    def hold(self, *, forth: bool, back: bool) -> None:
        self.held_forth, self.held_back = forth, back
        for end in self.ends:
            end.update_reading()

    def break_off(self) -> None:
        """Reset all connections, and new ones too until ``heal``."""
        self.broken = True
        for end in list(self.ends):
            end.transport.abort()

    def heal(self) -> None:
        self.broken = False
        self.hold(forth=False, back=False)

    def _accept_connection(self) -> _ProxySocket:
        end = _ProxySocket(self, forth=True)
        task = asyncio.get_running_loop().create_task(self._connect_to_target(end))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return end

    async def _connect_to_target(self, end: _ProxySocket) -> None:
        await asyncio.sleep(0)  # asyncio calls ``connection_made`` first
        if self.broken:
            end.transport.abort()
            return
        other = _ProxySocket(self, forth=False)
        try:
            await asyncio.get_running_loop().create_connection(lambda: other, *self._address)
        except OSError:
            end.transport.abort()
            return
        if end.transport.is_closing():
            other.transport.abort()
            return
        other.pair_with(end)
        end.pair_with(other)
