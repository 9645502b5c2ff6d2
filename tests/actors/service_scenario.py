"""A scenario of the simulation: a service with keys, timers, a pool, jobs and a topic, and its shutdown.

The invariant is that every accepted message and job is handled or reported as a dead letter. The service also checks
that actors see only their own context variables, that cancelled timers stay silent, and that every ``stop`` completes.
"""

import asyncio
import random
from collections import Counter
from contextvars import ContextVar
from typing import Any

import anyio

from actors import (
    Actor,
    Ask,
    DeadLetter,
    Exit,
    Jobs,
    Keyed,
    Mailbox,
    Pool,
    PoolSize,
    Ref,
    Subscribe,
    System,
    Tell,
    Topic,
    child,
    drop_newest,
    drop_oldest,
    submit,
    wait,
)
from actors.testing import MemoryStore
from tests.actors.scene import Scene

TENANT: ContextVar[str | None] = ContextVar("tenant", default=None)
KEYS = 8
ORDERS = 20
IDLE_SECONDS = 0.4
SAVE_SECONDS = 0.6
STOP_SECONDS = 3.0
"""Enough for the keys to save at the same time, but not for one key after the other."""
REST_SECONDS = 25.0
ACTIONS = ("nothing", "pipe", "timer", "quiet timer", "flood", "cancel", "ticks")


class Order(Tell):
    action: str
    seconds: float


class Piped(Tell):
    pass


class Rang(Tell):
    pass


class Cancelled(Tell):
    pass


class Beat(Tell):
    pass


class Bulletin(Tell):
    pass


class Errand(Tell):
    pass


class Export(Ask[None]):
    pass


class Accounts:
    """The numbers of accepted, handled and dead messages, by the name of their class."""

    def __init__(self, scene: Scene) -> None:
        self.objects = scene.ledger.objects
        self.accepted: Counter[str] = Counter()
        self.handled: Counter[str] = Counter()
        self.dead: Counter[str] = Counter()
        self.open_instances = 0

    def record_dead_letter(self, letter: DeadLetter) -> None:
        if letter.reason != "late":  # The message of a late reply was handled.
            self.dead[letter.header.type.rpartition(".")[2]] += 1

    def check_balance(self, *kinds: str) -> None:
        for kind in kinds:
            accepted, handled, dead = self.accepted[kind], self.handled[kind], self.dead[kind]
            self.objects(accepted == handled + dead, f"of {accepted} {kind}, {handled} were handled and {dead} dead")


class Session(Actor):
    def __init__(self, key: str, accounts: Accounts) -> None:
        self.key, self.accounts = key, accounts

    async def start(self) -> None:
        self.accounts.objects(TENANT.get() is None, f"{self.key} starts with the tenant {TENANT.get()}")
        self.accounts.open_instances += 1
        self.task = asyncio.current_task()
        TENANT.set(self.key)

    async def receive(self, message: Order | Piped | Rang | Cancelled | Beat) -> None:
        self.accounts.handled[type(message).__name__] += 1
        if isinstance(message, Order):
            await self._carry_out(message.action, message.seconds)
            await asyncio.sleep(0.02)
        self.accounts.objects(TENANT.get() == self.key, f"{self.key} sees the tenant {TENANT.get()}")

    async def _carry_out(self, action: str, seconds: float) -> None:
        context, accounts = self.context, self.accounts
        if action == "pipe":
            accounts.accepted["Piped"] += 1
            context.pipe_to(asyncio.sleep(seconds, Piped()), context.ref)
        elif action in ("timer", "quiet timer"):
            accounts.accepted["Rang"] += 1
            context.send_after(seconds, Rang(), activity=action == "timer")
        elif action == "flood":  # The timer is due while a small mailbox is full.
            accounts.accepted.update(Rang=1, Order=2)
            context.send_after(0.01, Rang())
            for _ in range(2):
                context.ref.tell_nowait(Order("nothing", 0.0))
        elif action == "cancel":
            timer = context.send_after(0.01, Cancelled())
            await asyncio.sleep(0.02)
            timer.cancel()
        elif action == "ticks":
            queued = context.statistics().mailbox
            timer = context.send_every(0.001, Beat())
            sent = accounts.accepted.total()
            await asyncio.sleep(0.004)
            ticks = context.statistics().mailbox - queued
            if accounts.accepted.total() == sent and not accounts.accepted["Piped"] + accounts.accepted["Rang"]:
                accounts.objects(ticks <= 1, f"{ticks} ticks of one timer are pending")
            timer.cancel()

    async def stop(self, exit: Exit) -> None:
        await asyncio.sleep(SAVE_SECONDS)
        self.accounts.objects(asyncio.current_task() is self.task, f"{self.key} stops in another task than it started")
        self.accounts.open_instances -= 1


class Helper(Actor):
    def __init__(self, accounts: Accounts, key: str = "") -> None:
        self.accounts = accounts

    async def receive(self, message: Errand | Export | Bulletin) -> None:
        self.accounts.handled[type(message).__name__] += 1
        await asyncio.sleep(0.3)


async def check_nothing_is_lost(scene: Scene) -> None:
    """The service ends at rest, by a drain or abruptly; in half of the runs an anyio scope cancels its block."""
    rng, accounts = scene.chance("service"), Accounts(scene)
    ending, store = rng.choice(("rest", "drain", "abrupt")), rng.choice((None, MemoryStore()))
    drain_seconds = REST_SECONDS if ending == "drain" else 0.0
    system = System("service", seed=scene.seed, store=store, drain_seconds=drain_seconds, stop_seconds=STOP_SECONDS)
    with anyio.CancelScope() as scope:
        async with system:
            system.dead_letters.subscribe(accounts.record_dead_letter)
            await _send_orders(system, accounts, rng)
            await asyncio.sleep(REST_SECONDS if ending == "rest" else rng.choice((0.0, 0.1)))
            if rng.random() < 0.5:
                scope.cancel()
                await anyio.sleep_forever()
    accounts.objects(not accounts.open_instances, f"{accounts.open_instances} stop hooks did not complete")
    accounts.objects(not accounts.handled["Cancelled"] + accounts.handled["Beat"], "a cancelled timer was handled")
    if store is not None and ending != "rest":
        await _finish_stored_jobs(store, accounts)
    accounts.check_balance("Order", "Errand", "Export")
    if ending != "abrupt":  # A stop ends the tasks and streams of actors.
        accounts.check_balance("Piped", "Bulletin")
        accounts.objects(not accounts.dead["Errand"] + accounts.dead["Export"], f"{ending} left work undone")
    if ending == "rest":  # A drain does not wait for timers.
        accounts.check_balance("Rang")


def _build_queues(accounts: Accounts) -> Keyed:
    return Keyed(lambda key: Jobs(child(Helper, accounts), PoolSize(0, 1, IDLE_SECONDS)), IDLE_SECONDS)


async def _send_orders(system: System, accounts: Accounts, rng: random.Random) -> None:
    mailbox = Mailbox(rng.choice((1, 2, 64)), rng.choice((wait, wait, drop_oldest, drop_newest)))
    sessions = await system.spawn(Keyed(child(Session, accounts, mailbox=mailbox), IDLE_SECONDS), name="sessions")
    queues = await system.spawn(_build_queues(accounts), name="queues")
    pool = await system.spawn(Pool, child(Helper, accounts), PoolSize(1, 2))
    readers = await system.spawn(Keyed(lambda key: Helper(accounts, key), IDLE_SECONDS), name="readers")
    topic = (await system.spawn(Keyed(lambda key: Topic(), IDLE_SECONDS), name="topics")).of("news")
    await topic.ask(Subscribe(readers.of("ann")))

    async def tell(ref: Ref[Any], message: Tell) -> None:
        await ref.tell(message)
        accounts.accepted[type(message).__name__] += 1

    for _ in range(ORDERS):
        await tell(sessions.of(rng.randrange(KEYS)), Order(rng.choice(ACTIONS), rng.choice((0.01, IDLE_SECONDS, 1.5))))
        match rng.randrange(6):
            case 0:
                await tell(pool, Errand())
            case 1:
                await tell(topic, Bulletin())
            case 2:
                await submit(queues.of("exports"), Export())
                accounts.accepted["Export"] += 1
        await asyncio.sleep(rng.choice((0.0, 0.0, 0.0, 0.0, 0.01, IDLE_SECONDS)))
    for key in range(KEYS):  # Timers keep all keys active until the service stops, unless it rests first.
        await tell(sessions.of(key), Order("timer", 2 * STOP_SECONDS))


async def _finish_stored_jobs(store: MemoryStore, accounts: Accounts) -> None:
    """Let another system do the stored jobs, without any message."""
    async with System("service", store=store) as system:
        await system.spawn(_build_queues(accounts), name="queues")
        await asyncio.sleep(REST_SECONDS)
