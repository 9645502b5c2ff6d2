"""Groups of real store actors with random kills, stops and partitions: the answers to the clients must be
linearizable."""

import asyncio
import random

import pytest

from actors import ActorError, System
from actors.testing import run
from orchestrator.store.protocol import Batch, Change, Get
from tests.store.checks import Violation, registers
from tests.store.group import StoreGroup
from tests.store.simulation.clients import KEYS, Operation

SEEDS = 25
TROUBLE_SECONDS = 12.0
CLIENTS = 3


class FaultScenario:
    """The group of one seed with its clients and faults."""

    def __init__(self, system: System, seed: int) -> None:
        self.random = random.Random(seed)
        self.members = StoreGroup(system, self.random.choice([3, 3, 5]))
        self.operations: list[Operation] = []
        self._system = system
        self._finished = False
        self._down: set[int] = set()

    async def live(self) -> None:
        await self.members.start_all()
        clients = [asyncio.create_task(self._run_client(number)) for number in range(CLIENTS)]
        end = self._current_time() + TROUBLE_SECONDS
        while self._current_time() < end:
            await self._system.clock.sleep(0.1 + self.random.random())
            await self._inject_fault()
        self.members.cut.clear()
        for number in sorted(self._down):
            await self.members.start(number)
        self._finished = True
        await asyncio.gather(*clients)
        await self.members.leader()
        for number in self.members.numbers:
            await self._record_read(CLIENTS, number, KEYS[0])

    def _current_time(self) -> float:
        return self._system.clock.monotonic()

    async def _inject_fault(self) -> None:
        rng, number = self.random, self.random.choice(self.members.numbers)
        match rng.choice(["stop", "start", "start", "isolate", "heal", "kill"]):
            case "stop" if number not in self._down:
                self._down.add(number)
                await self.members.stop(number)
            case "start" if self._down:
                restarted = min(self._down)
                self._down.discard(restarted)
                await self.members.start(restarted)
            case "isolate":
                self.members.isolate(number)
            case "heal":
                self.members.cut.clear()
            case "kill":
                self._system.kill(self.members.ref(number).path)  # its supervisor starts it again

    async def _run_client(self, number: int) -> None:
        count = 0
        while not self._finished:
            key, member = self.random.choice(KEYS), self.random.choice(self.members.numbers)
            if self.random.random() < 0.5:
                await self._record_read(number, member, key)
            else:
                count += 1
                await self._record_write(number, member, key, b"%d.%d" % (number, count))
            await self._system.clock.sleep(self.random.random() * 0.1)

    async def _record_write(self, client: int, member: int, key: str, value: bytes) -> None:
        operation = Operation(client, "write", (key,), (value,), (None,), self._current_time())
        self.operations.append(operation)
        try:
            reply = await self.members.ref(member).ask(Batch([Change(key, (value,))]), timeout=3.0)
        except ActorError:
            return
        operation.ended = self._current_time()
        operation.results = [(result.outcome.name, result.revision, None) for result in reply.results]

    async def _record_read(self, client: int, member: int, key: str) -> None:
        operation = Operation(client, "read", (key,), (None,), (None,), self._current_time())
        self.operations.append(operation)
        try:
            value = (await self.members.ref(member).ask(Get([key]), timeout=3.0)).values[0]
        except ActorError:
            return
        operation.ended = self._current_time()
        operation.results = [("READ", value.mod_revision if value else 0, value.parts[0] if value else None)]


async def run_scenario(seed: int) -> FaultScenario:
    async with System(seed=seed) as system:
        scenario = FaultScenario(system, seed)
        await scenario.live()
        return scenario


@pytest.mark.slow
@pytest.mark.real_loop
def test_what_clients_of_a_group_in_trouble_saw_has_an_order() -> None:
    answered = 0
    for seed in range(SEEDS):
        scenario = run(run_scenario(seed), seed=seed)
        try:
            registers.check(scenario.operations)
        except Violation as error:
            raise AssertionError(f"seed {seed}: {error}") from error
        answered += sum(operation.ended is not None for operation in scenario.operations)
    assert answered > 100 * SEEDS
