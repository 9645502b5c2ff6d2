"""A scenario of the simulation: the pool's part in the replacement of a worker process.

Virtual time has no processes, so ``Process`` changes the admission of the local ledger as a worker process does. The
invariant is that each job runs once and succeeds at its first attempt, and that no worker outlives its process.
"""

import asyncio

from actors import Actor, Ask, Exit, JobRules, Jobs, Pool, PoolSize, Refused, System, child
from actors.processes.timing import NOT_ADMITTED, Admission
from tests.actors.scene import Scene

JOBS = 8


class Leak(Ask[int]):
    number: int
    seconds: float


class Process:
    def __init__(self, system: System, max_jobs: int) -> None:
        self.ledger, self.max_jobs = system._job_ledger, max_jobs
        self.workers: set[str] = set()
        self.begun: list[int] = []

    def begin_job(self, number: int) -> None:
        if self.ledger.admission is not Admission.OPEN:
            raise Refused(NOT_ADMITTED)
        self.begun.append(number)
        if len(self.begun) % self.max_jobs == 0:
            self.ledger.admission = Admission.RETIRING
            for hold_worker in sorted(self.ledger.on_closed, key=lambda hold: hold.args[0].path):
                hold_worker()

    async def replace_when_retired(self) -> None:
        while True:
            await asyncio.sleep(0.07)
            if not self.workers:
                self.ledger.admission = Admission.OPEN


class Leaker(Actor):
    def __init__(self, process: Process) -> None:
        self.process = process

    async def start(self) -> None:
        self.process.workers.add(self.context.path)

    async def stop(self, exit: Exit) -> None:
        self.process.workers.remove(self.context.path)

    async def receive(self, message: Leak) -> int:
        self.process.begin_job(message.number)
        await asyncio.sleep(message.seconds)
        return message.number


async def check_replacements_cost_nothing(scene: Scene) -> None:
    """Runs for every third seed."""
    if scene.seed % 3 != 0:
        return
    rng = scene.chance("replacements")

    async def ask(number: int) -> int:
        await asyncio.sleep(rng.choice((0.0, 0.0, 0.1)))
        return await pool.ask(Leak(number, rng.choice((0.0, 0.02, 0.2))), 30.0)

    async with System("replaced", seed=scene.seed) as system:
        process = Process(system, rng.randint(1, 3))
        kind, *rules = rng.choice(((Pool,), (Jobs, JobRules(attempts=1))))
        pool = await system.spawn(kind, child(Leaker, process), PoolSize(rng.randint(0, 2), 3), *rules)
        replacing = asyncio.create_task(process.replace_when_retired())
        results = await asyncio.gather(*map(ask, range(JOBS)), return_exceptions=True)
        replacing.cancel()
        scene.ledger.objects(results == sorted(process.begun) == list(range(JOBS)), f"{process.begun} gave {results}")
        scene.ledger.objects(not system.statistics().restarts, "a replacement counts as a restart")
