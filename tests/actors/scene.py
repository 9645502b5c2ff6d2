"""The state that the scenarios of one simulation run share."""

import random

from actors import Backoff, System
from actors.testing import MemoryNetwork
from tests.actors.ledger import Ledger, Violation
from tests.support.polling import wait_until

WORKERS = 3
FAST = Backoff(0.01, 0.1)


class Scene:
    """One run: its system, actors and random numbers."""

    def __init__(self, system: System, seed: int, network: MemoryNetwork) -> None:
        self.system = system
        self.network = network
        self.seed = seed
        self.ledger = Ledger()
        self.workers = [f"top/w{number}" for number in range(WORKERS)]
        self.refs = [system.ref(path) for path in self.workers]
        self.view: list[str] = []

    def chance(self, scenario: str) -> random.Random:
        return random.Random(f"{self.seed}/{scenario}")

    def alive(self, path: str) -> bool:
        cell = self.system.cells.get(path)
        return cell is not None and cell.state.value == "running"

    async def wait_until_alive(self, path: str) -> None:
        await wait_until(lambda: self.alive(path), timeout_seconds=None, interval_seconds=0.01)

    def kill(self, path: str) -> None:
        if not self.system.kill(path):
            raise Violation(f"{path} runs and cannot be killed")
