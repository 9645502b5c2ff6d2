"""Tools for testing applications built with actors. For use in tests only.

``loop`` (virtual time, callbacks in seeded order), ``clock`` (time advanced by the test, on any loop), ``network`` (an
in-memory network with delays, losses, duplicates and partitions), ``probe`` (an actor that records its messages),
``store`` (keeps ``Durable`` fields in memory), ``plugin`` (for pytest: virtual time for every async test),
``seed`` (parses seeds on a command line).
"""

from actors.testing.clock import SimulatedClock
from actors.testing.loop import EPOCH, Deadlock, DeterministicLoop, NotSimulated, run
from actors.testing.network import MemoryNetwork
from actors.testing.probe import Probe
from actors.testing.store import MemoryStore, SharedMemoryStore

__all__ = [
    "EPOCH",
    "Deadlock",
    "DeterministicLoop",
    "MemoryNetwork",
    "MemoryStore",
    "NotSimulated",
    "Probe",
    "SharedMemoryStore",
    "SimulatedClock",
    "run",
]
