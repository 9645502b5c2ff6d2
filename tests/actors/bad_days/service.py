"""One system under load: ``python -m tests.actors.bad_days.service NAME URL...``.

It reads commands from its input, and reports what happens on its output. Both are lines of JSON.
"""

import asyncio
import itertools
import json
import logging
import os
import random
import signal
import sys
from contextlib import suppress

from actors import (
    Actor,
    ActorError,
    Ask,
    Backoff,
    Durable,
    Jobs,
    Keyed,
    PoolSize,
    Secret,
    System,
    Tell,
    child,
    submit,
    unlimited,
)
from actors.remoting.limits import Limits

LEASE_SECONDS = 4
LIMITS = Limits(heartbeat_seconds=LEASE_SECONDS * 0.2, silence_seconds=LEASE_SECONDS * 0.8)
"""The defaults have the same proportions to the default lease."""
ACCOUNTS = "uvwxyz"
PAUSE_SECONDS = 0.4
DUE_SECONDS = 2.0


def report(*words):
    print(json.dumps(words), flush=True)


class Append(Ask[tuple[str, int]]):
    entry: str


class Read(Ask[list[str]]):
    pass


class Ledger(Actor):
    entries: Durable[tuple[str, ...]] = ()
    padding: Durable[bytes] = b""

    def __init__(self, key):
        pass

    async def receive(self, message: Append | Read):
        if isinstance(message, Read):
            return list(self.entries)
        self.entries += (message.entry,)
        self.padding = random.randbytes(6000)  # The tables keep growing, so that a full disk is noticed.
        return self.context.system.name, len(self.entries) - 1


class Pay(Ask[None]):
    to: str


class Receive(Tell):
    source: str
    number: int


class Audit(Ask[tuple[int, bool]]):
    """Reply with the balance, and whether the stored state has only the fields."""


class Purse(Actor):
    balance: Durable[int] = 0
    sent: Durable[dict[str, int]]
    received: Durable[dict[str, int]]

    def __init__(self, key):
        self.key = key

    async def receive(self, message: Pay | Receive | Audit):
        match message:
            case Pay(to):
                self.balance -= 1
                self.sent[to] = self.sent.get(to, 0) + 1
                self.context.post(self.context.system.ref("purses").of(to), Receive(self.key, self.sent[to]))
            case Receive(source, number):
                is_next = number == self.received.get(source, 0) + 1
                self.balance += 1 if is_next else 1_000_000
                self.received[source] = number
            case Audit():
                return self.balance, not self.context._require_saver().reminders.records
        return None


class SetAlarm(Ask[None]):
    pass


class Ring(Tell):
    pass


class Alarm(Actor):
    rings: Durable[int] = 0

    def __init__(self, key):
        self.key = key

    async def receive(self, message: SetAlarm | Ring):
        if isinstance(message, Ring):
            report("done", self.key)
        else:
            self.context.remind("ring", DUE_SECONDS, Ring())


class Work(Ask[None]):
    name: str


class Worker(Actor):
    async def receive(self, message: Work):
        report("done", message.name)


async def repeat(call):
    while True:
        try:
            return await call()
        except ActorError, TimeoutError:
            await asyncio.sleep(0.2)


class Service:
    def __init__(self, system):
        self.system = system
        self.entries = (f"{system.name}{number}" for number in itertools.count())

    async def start(self):
        spawn = self.system.spawn
        await self.system.listen("tcp://127.0.0.1:0", Secret(b"a secret of the tests"))
        self.accounts = await spawn(Keyed(Ledger), name="accounts")
        self.visits = await spawn(Keyed(Ledger, idle_seconds=0.5), name="visits")
        self.purses = await spawn(Keyed(Purse, idle_seconds=0.5), name="purses")
        self.is_paying = True
        self.queues = await spawn(Keyed(child(Jobs, Worker, PoolSize(0, 1)), idle_seconds=0.5), name="queues")
        self.own_queue = await repeat(
            lambda: spawn(Jobs, Worker, PoolSize(0, 1), name="queue", backoff=Backoff(maximum=1.0))
        )
        # No other system can stand in for this one with the second kind of alarms.
        self.alarms = [await spawn(Keyed(Alarm, idle_seconds=0.5), name=name) for name in ("alarms", self.system.name)]

    async def append(self, keyed, key):
        entry = next(self.entries)
        holder, position = await keyed.of(key).ask(Append(entry), LEASE_SECONDS / 2)
        report("acknowledged", f"{keyed.path}/{key}", position, entry)
        return holder

    async def load(self, tasks):
        async def append_once(keyed):
            with suppress(ActorError, TimeoutError):
                await self.append(keyed, random.choice(ACCOUNTS))

        async def pay_once():
            with suppress(ActorError, TimeoutError):
                await self.purses.of(random.choice(ACCOUNTS)).ask(Pay(random.choice(ACCOUNTS)), LEASE_SECONDS / 2)
                report("paid")

        for keyed in itertools.cycle([self.accounts, self.visits]):
            tasks.create_task(append_once(keyed))
            if self.is_paying:
                tasks.create_task(pay_once())
            await asyncio.sleep(PAUSE_SECONDS)

    async def find_holders(self):
        """Write to a new key and to every account."""
        new_key = next(self.entries)
        keys = [(self.visits, new_key), *((self.accounts, key) for key in ACCOUNTS)]
        return (await asyncio.gather(*(repeat(lambda key=key: self.append(*key)) for key in keys)))[1:]

    async def plan_work(self):
        """Store reminders and jobs. Their keys are idle by the time that they are due."""
        names = [f"{kind}-{next(self.entries)}" for kind in ("shared-reminder", "own-reminder", "job", "own-job")]
        queue = self.queues.of(self.system.name)
        await asyncio.gather(
            repeat(lambda: self.alarms[0].of(names[0]).ask(SetAlarm())),
            repeat(lambda: self.alarms[1].of(names[1]).ask(SetAlarm())),
            repeat(lambda: submit(queue, Work(names[2]), id=names[2], delay_seconds=DUE_SECONDS)),
            repeat(lambda: submit(self.own_queue, Work(names[3]), id=names[3], delay_seconds=DUE_SECONDS)),
        )
        return names

    async def read(self, *paths):
        ledgers = [repeat(lambda path=path: self.system.ref(path).ask(Read())) for path in paths]
        return dict(zip(paths, await asyncio.gather(*ledgers), strict=True))

    async def stop_paying(self):
        self.is_paying = False

    async def audit(self):
        return await asyncio.gather(*(repeat(lambda key=key: self.purses.of(key).ask(Audit())) for key in ACCOUNTS))

    async def freeze_in_transaction(self, statements, is_within_statement):
        self.system._store.options["connection_class"].trap = [statements, is_within_statement]

    async def answer(self, number, command, *arguments):
        report("reply", number, await getattr(self, command)(*arguments))


def create_store(urls):
    if urls[0].startswith("http"):
        from actors.durable.etcd import EtcdStore

        return EtcdStore(urls, lease_seconds=LEASE_SECONDS)
    import asyncpg

    from actors.durable.postgres import PostgresStore

    class FreezingConnection(asyncpg.Connection):
        """Stops the process before or within the statement of a transaction that ``trap`` counts down to."""

        trap = None

        async def execute(self, *args, **options):
            self._count_statement()
            return await super().execute(*args, **options)

        async def executemany(self, *args, **options):
            self._count_statement()
            return await super().executemany(*args, **options)

        def _count_statement(self):
            if self.trap and self.is_in_transaction():
                self.trap[0] -= 1
                if self.trap[0] == 0 and self.trap[1]:
                    asyncio.get_running_loop().call_soon(freeze)
                elif self.trap[0] == 0:
                    freeze()

    return PostgresStore(urls[0], lease_seconds=LEASE_SECONDS, connection_class=FreezingConnection)


def freeze():
    report("done", "frozen")
    os.kill(os.getpid(), signal.SIGSTOP)


async def main(name, *urls):
    commands = asyncio.StreamReader(limit=1 << 20)
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(commands), sys.stdin)
    system = System(name, store=create_store(urls), limits=LIMITS, intensity=unlimited)
    service = Service(await repeat(system.__aenter__))  # On a busy machine, the first connection can time out.
    await service.start()
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(service.load(tasks))
        async for line in commands:
            tasks.create_task(service.answer(*json.loads(line)))
        os._exit(0)


if __name__ == "__main__":
    logging.basicConfig(format=f"%(asctime)s {sys.argv[1]} %(levelname)s %(message)s")
    asyncio.run(main(*sys.argv[1:]))
