"""An in-memory network in the event loop's time, which behaves like TCP over an unreliable link.

    network = MemoryNetwork(seed=7, loss=0.05)
    System("a", network=network.host("a")), System("b", network=network.host("b"))

Packets are delayed, lost and resent, or duplicated. Programs see a byte stream in order, but late and split differently
than it was written. A partition holds back all packets until it is healed.
"""

import asyncio
import random
import ssl
from collections.abc import Callable, Iterable
from typing import Any

from actors.delays import compute_delay
from actors.remoting.network import Listener, ProtocolFactory

RESEND_SECONDS = 0.2
"""Delay before a lost packet is resent for the first time; it doubles each time, as with TCP."""
MAX_RESEND_SECONDS = 5.0
HIGH_WATER_BYTES = 64 * 1024
"""Default limit of undelivered bytes above which a writer is paused."""
FIN = None
"""Marks the end of the stream, in place of a packet's data."""


class MemoryNetwork:
    """The hosts and links of one test. ``delay`` is the range of a packet's delay in seconds."""

    def __init__(
        self,
        seed: int = 0,
        *,
        delay: tuple[float, float] = (0.0001, 0.001),
        loss: float = 0.0,
        duplication: float = 0.0,
    ) -> None:
        self.delay = delay
        self.loss = loss
        self.duplication = duplication
        self.random = random.Random(f"network/{seed}")
        self.listeners: dict[str, tuple[str, ProtocolFactory]] = {}
        self._partitioned_pairs: set[frozenset[str]] = set()
        self._ends: dict[MemoryTransport, None] = {}
        self._resends: dict[MemoryTransport, dict[Callable[[], None], asyncio.TimerHandle]] = {}  # by sending end

    def host(self, name: str) -> MemoryHost:
        """The network access of the host ``name``."""
        return MemoryHost(self, name)

    def partition(self, *sides: Iterable[str]) -> None:
        """Block all packets between hosts on different ``sides``."""
        groups = [sorted(side) for side in sides]
        for index, group in enumerate(groups):
            for other in groups[index + 1 :]:
                self._partitioned_pairs.update(frozenset((first, second)) for first in group for second in other)

    def heal(self) -> None:
        """Remove all partitions."""
        self._partitioned_pairs.clear()

    def cut(self, one: str, two: str) -> bool:
        """Whether a partition separates the two hosts."""
        return frozenset((one, two)) in self._partitioned_pairs

    def reset(self, *hosts: str) -> None:
        """Break all connections of ``hosts`` like a power failure, and notify both ends."""
        for end in list(self._ends):
            if end.host in hosts:
                end.abort()

    def connections(self) -> int:
        """The number of open connections."""
        return len(self._ends) // 2

    def _connect_ends(self, one: MemoryTransport, two: MemoryTransport) -> None:
        """Connect two ends."""
        one.other, two.other = two, one
        self._ends[one] = self._ends[two] = None

    def _remove_end(self, end: MemoryTransport) -> None:
        """Remove an end that was closed. When both ends are closed, their lost packets are no longer resent."""
        self._ends.pop(end, None)
        if end.other is not None and end.other not in self._ends:
            for sender in (end, end.other):
                for timer in self._resends.pop(sender, {}).values():
                    timer.cancel()

    def _carry_packet(self, end: MemoryTransport, arrive: Callable[[], None], attempt: int = 0) -> None:
        """Deliver a packet from ``end`` to the other end after a delay, resending it if it is lost."""
        loop = asyncio.get_running_loop()
        assert end.other is not None, "packets are sent on connections"
        if self.cut(end.host, end.other.host) or self.random.random() < self.loss:
            wait = compute_delay(RESEND_SECONDS, MAX_RESEND_SECONDS, attempt)
            timer = loop.call_later(wait, self._resend_packet, end, arrive, attempt + 1)
            self._resends.setdefault(end, {})[arrive] = timer
            return
        copies = 2 if self.random.random() < self.duplication else 1
        for _ in range(copies):
            loop.call_later(self.random.uniform(*self.delay), arrive)

    def _resend_packet(self, end: MemoryTransport, arrive: Callable[[], None], attempt: int) -> None:
        self._resends[end].pop(arrive, None)
        self._carry_packet(end, arrive, attempt)


class MemoryHost:
    """The network access of one host, for ``System(network=...)``."""

    def __init__(self, network: MemoryNetwork, name: str) -> None:
        self._network = network
        self.name = name

    async def listen(self, address: str, make: ProtocolFactory, tls: ssl.SSLContext | None) -> Listener:
        if address in self._network.listeners:
            raise OSError(f"the address {address} is in use")
        self._network.listeners[address] = (self.name, make)
        return MemoryListener(self._network, address)

    async def connect(self, address: str, make: ProtocolFactory, tls: ssl.SSLContext | None) -> None:
        network = self._network
        attempt = 0
        while True:
            await asyncio.sleep(network.random.uniform(*network.delay))
            listener = network.listeners.get(address)
            if listener is not None and network.cut(self.name, listener[0]):
                await asyncio.sleep(compute_delay(RESEND_SECONDS, MAX_RESEND_SECONDS, attempt))
                attempt += 1
                continue
            if listener is None:
                raise ConnectionRefusedError(f"nobody listens at {address}")
            break
        remote_host, accept = listener
        local_end, remote_end = (
            MemoryTransport(network, self.name, remote_host),
            MemoryTransport(network, remote_host, self.name),
        )
        network._connect_ends(local_end, remote_end)
        remote_end.attach(accept())
        local_end.attach(make())


class MemoryListener:
    def __init__(self, network: MemoryNetwork, address: str) -> None:
        self._network = network
        self.address = address

    def close(self) -> None:
        self._network.listeners.pop(self.address, None)


class MemoryTransport(asyncio.Transport):
    """One end of a connection."""

    def __init__(self, network: MemoryNetwork, host: str, peer: str) -> None:
        super().__init__({"peername": peer})
        self._network = network
        self._protocol: Any = None
        self._sent = 0  # number of packets
        self._awaited = 0  # the number of the next packet to deliver
        self._out_of_order: dict[int, bytes | None] = {}
        self._in_flight_bytes = 0
        self._high_water = HIGH_WATER_BYTES
        self._paused = False
        self._closing = False
        self.host = host
        self.other: MemoryTransport | None = None

    def attach(self, protocol: Any) -> None:
        self._protocol = protocol
        asyncio.get_running_loop().call_soon(protocol.connection_made, self)

    # Called by protocols

    def write(self, data: bytes | bytearray | memoryview[Any]) -> None:
        if self._closing or not data:
            return
        packet = bytes(data)
        cut = self._network.random.randrange(len(packet) + 1)
        for chunk in (packet[:cut], packet[cut:]):
            if chunk:
                self._in_flight_bytes += len(chunk)
                self._send_packet(chunk)
        if self._in_flight_bytes > self._high_water and not self._paused:
            self._paused = True
            self._protocol.pause_writing()

    def close(self) -> None:
        if not self._closing:
            self._closing = True
            self._send_packet(FIN)
            asyncio.get_running_loop().call_soon(self._notify_connection_lost, None)

    def abort(self) -> None:
        if not self._closing:
            self._closing = True
            asyncio.get_running_loop().call_soon(self._notify_connection_lost, None)
            other = self.other
            assert other is not None, "a connection has two ends"
            self._network._carry_packet(self, lambda: other.reset())

    def is_closing(self) -> bool:
        return self._closing

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        self._high_water = HIGH_WATER_BYTES if high is None else high

    def get_write_buffer_size(self) -> int:
        return self._in_flight_bytes

    # Called by the network

    def _send_packet(self, data: bytes | None) -> None:
        number, self._sent = self._sent, self._sent + 1
        other = self.other
        assert other is not None, "a connection has two ends"
        self._network._carry_packet(self, lambda: other.arrived(number, data))

    def arrived(self, number: int, data: bytes | None) -> None:
        if number < self._awaited or number in self._out_of_order:
            return  # a duplicate
        self._out_of_order[number] = data
        while self._awaited in self._out_of_order:
            data = self._out_of_order.pop(self._awaited)
            self._awaited += 1
            if data is FIN:
                if not self._closing:
                    self._protocol.eof_received()
                    self.close()
                return
            assert data is not None, "FIN was handled"
            assert self.other is not None, "a connection has two ends"
            self.other.acknowledged(len(data))
            if not self._closing:
                self._protocol.data_received(data)

    def acknowledged(self, size: int) -> None:
        self._in_flight_bytes -= size
        if self._paused and self._in_flight_bytes <= self._high_water // 4:
            self._paused = False
            if not self._closing:
                self._protocol.resume_writing()

    def reset(self) -> None:
        if not self._closing:
            self._closing = True
            self._notify_connection_lost(ConnectionResetError("the other side is gone"))

    def _notify_connection_lost(self, error: Exception | None) -> None:
        self._network._remove_end(self)
        self._protocol.connection_lost(error)
