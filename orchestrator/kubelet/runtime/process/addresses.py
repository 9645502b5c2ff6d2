"""Assigns each pod its own address, so that replicas can listen on the same port. Pure."""

import ipaddress

LOOPBACK = ipaddress.IPv4Network("127.64.0.0/10")
"""Four million addresses that are local on every Linux machine, for pods that share the machine's network."""
RESERVED = 2
"""The number of addresses at the start of a range that pods cannot have: the network address and the gateway."""


class AddressAllocator:
    """Assigns addresses round robin from the offset ``start``, which differs between the data directories of a
    machine."""

    def __init__(self, network: ipaddress.IPv4Network = LOOPBACK, start: int = 0) -> None:
        self.network = network
        self._size = network.num_addresses - RESERVED - 1
        if self._size < 1:
            raise ValueError(f"expected a network with room for pods, /29 or larger, found {network}")
        self._next = start % self._size
        self._used: set[str] = set()

    def allocate(self) -> str:
        """Assign a free address. Raises RuntimeError if there is none."""
        for _ in range(self._size):
            address = str(self.network[RESERVED + self._next])
            self._next = (self._next + 1) % self._size
            if address not in self._used:
                self._used.add(address)
                return address
        raise RuntimeError(f"expected a free address in {self.network}, found {len(self._used)} in use")

    def reassign(self, address: str) -> str:
        """Assign ``address`` again, or a free address if the network has changed, as after a move of the data
        directory."""
        if ipaddress.IPv4Address(address) not in self.network:
            self.release(address)
            return self.allocate()
        self.reserve(address)
        return address

    def reserve(self, address: str) -> None:
        """Mark an address as used."""
        self._used.add(address)

    def release(self, address: str) -> None:
        self._used.discard(address)
