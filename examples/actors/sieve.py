"""The actor that ``examples.actors.processes`` places in worker processes, which import it from this module."""

import os

from actors import Actor, Ask


class Primes(Ask[int]):
    """Count the primes from ``low`` up to, but excluding, ``high``."""

    low: int
    high: int


class Pid(Ask[int]):
    pass


class Sieve(Actor):
    async def receive(self, message: Primes | Pid) -> int:
        match message:
            case Primes(low, high):
                return count(low, high)
            case Pid():
                return os.getpid()


def count(low: int, high: int) -> int:
    """May block the event loop, as it is alone in its process."""
    return sum(all(number % factor for factor in range(2, int(number**0.5) + 1)) for number in range(max(low, 2), high))
