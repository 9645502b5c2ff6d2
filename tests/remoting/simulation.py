"""A seeded workload of three nodes on an unreliable network, and the guarantees that must hold.

Senders tell and ask actors of other nodes, which have small mailboxes, crash and are watched. Connections are cut,
reset, and dialled from both sides. ``simulate(seed)`` raises ``AssertionError`` if a guarantee is broken.
"""

import asyncio
import logging
import random
from collections import defaultdict
from typing import Any

import structlog

from actors import (
    Actor,
    ActorError,
    Ask,
    Backoff,
    Down,
    Intensity,
    Limits,
    Mailbox,
    Ref,
    Secret,
    System,
    Tell,
    temporary,
)
from actors.testing import MemoryNetwork, run

NODES = ("a", "b", "c")
SENDERS = ("a1", "a2", "b1", "b2", "c1", "c2")
"""Two per node."""
SECRET = Secret(b"the nodes of a simulation")
LIMITS = Limits(
    window_bytes=1500,
    outbox_frames=10,
    outbox_bytes=3000,
    heartbeat_seconds=0.5,
    silence_seconds=2.0,
    handshake_seconds=1.0,
)
STEPS = 40
ASK_SECONDS = 2.0
SLACK_SECONDS = 0.01
HEAL_SECONDS = 40.0
"""Longer than the longest back-off of a dialer and any message still under way."""


class Item(Tell):
    sender: str
    number: int
    filler: str


class Question(Ask[int]):
    number: int


class Ledger:
    """Records sent, handled and reported events outside of the actors."""

    def __init__(self) -> None:
        self.handled: dict[tuple[str, str], list[int]] = defaultdict(list)  # by sender and receiver
        self.downs: dict[str, list[str]] = {}  # by watcher
        self.asks = 0
        self.answers = 0


class Receiver(Actor):
    """Handles messages slowly, and sometimes crashes."""

    def __init__(self, node: str, ledger: Ledger) -> None:
        self.node = node
        self.ledger = ledger

    async def receive(self, message: Any) -> Any:
        rng = self.context.random
        match message:
            case Item(sender, number):
                self.ledger.handled[sender, self.node].append(number)
                if rng.random() < 0.02:
                    raise RuntimeError("as the seed wants it")
                if rng.random() < 0.3:
                    await self.context.clock.sleep(rng.uniform(0.0, 0.05))
            case Question(number):
                if rng.random() < 0.1:
                    await self.context.clock.sleep(rng.uniform(0.0, 2 * ASK_SECONDS))
                return number
        return None


class Watcher(Actor):
    """Watches one actor once."""

    def __init__(self, target: Ref[Any], reasons: list[str]) -> None:
        self.target = target
        self.reasons = reasons

    async def start(self) -> None:
        self.context.watch(self.target)

    async def receive(self, message: Any) -> None:
        assert isinstance(message, Down), f"expected only a Down message, found {message}"
        assert message.ref == self.target, f"{message.ref} is not what it watches"
        self.reasons.append(message.reason)


class RemotingScenario:
    def __init__(self, seed: int) -> None:
        self.rng = random.Random(f"nodes/{seed}")
        self.network = MemoryNetwork(
            seed, loss=self.rng.choice((0.0, 0.02, 0.1)), duplication=self.rng.choice((0.0, 0.1))
        )
        self.ledger = Ledger()
        self.systems = {
            name: System(name, seed=seed, network=self.network.host(name), limits=LIMITS, intensity=Intensity(10_000))
            for name in NODES
        }

    async def start(self) -> None:
        for name, system in self.systems.items():
            await system.listen(f"tcp://{name}:1", SECRET)
            await system.spawn(
                Receiver,
                name,
                self.ledger,
                name="receiver",
                mailbox=Mailbox(self.rng.choice((1, 3, 50))),
                backoff=Backoff(0.01, 0.1),
            )
        pairs = [("a", "b"), ("b", "c"), ("c", "a")]
        crossing = [(target, source) for source, target in pairs if self.rng.random() < 0.5]
        for source, target in pairs + crossing:
            await self.systems[source].connect(f"tcp://{target}:1", SECRET, timeout=None)

    async def run_sender(self, sender: str) -> None:
        rng = random.Random(f"{sender}/{self.rng.random()}")
        node = sender[0]
        system, ledger = self.systems[node], self.ledger
        for number in range(STEPS):
            target_node = rng.choice([name for name in NODES if name != node])
            receiver = system.ref("receiver", target_node)
            if rng.random() < 0.1:
                await system.ref("nobody", target_node).tell(Item(sender, number, "x" * 100))
            if rng.random() < 0.3:
                await self.ask_and_check(receiver, number)
            else:
                await receiver.tell(Item(sender, number, "x" * rng.choice((0, 50, 400))))
            if rng.random() < 0.2:
                down_reasons = ledger.downs[f"{sender}/{number}"] = []
                await system.spawn(Watcher, receiver, down_reasons, restart=temporary)
            await system.clock.sleep(rng.choice((0.0, 0.0, 0.01, 0.2)))

    async def ask_and_check(self, receiver: Ref[Any], number: int) -> None:
        self.ledger.asks += 1
        clock = self.systems["a"].clock
        began = clock.monotonic()
        try:
            assert await receiver.ask(Question(number), timeout=ASK_SECONDS) == number, "an answer to another question"
            self.ledger.answers += 1
        except ActorError:
            pass
        elapsed = clock.monotonic() - began
        assert elapsed <= ASK_SECONDS + SLACK_SECONDS, f"an ask ended after {elapsed} s"

    async def inject_faults(self) -> None:
        rng, clock = self.rng, self.systems["a"].clock
        for _ in range(8):
            await clock.sleep(rng.uniform(0.0, 1.0))
            match rng.randrange(3):
                case 0:
                    first, second = rng.sample(NODES, 2)
                    self.network.partition(first, second)
                    await clock.sleep(rng.choice((0.1, 1.0, 4.0)))
                    self.network.heal()
                case 1:
                    self.network.reset(rng.choice(NODES))
                case 2:
                    self.systems[rng.choice(NODES)].kill("receiver")

    async def heal_and_stop(self) -> None:
        """Repair the network, check that all nodes reach each other, and stop the receivers."""
        self.network.heal()
        self.network.loss = 0.0
        clock = self.systems["a"].clock
        await clock.sleep(HEAL_SECONDS)
        for source, system in self.systems.items():
            for target in NODES:
                if target != source:
                    await self.check_reachable(system.ref("receiver", target), source)
        assert self.network.connections() == 3, f"{self.network.connections()} connections of three pairs"
        for system in self.systems.values():
            await system.stop_actor(system.ref("receiver"))
        await clock.sleep(5.0)

    async def check_reachable(self, receiver: Ref[Any], source: str) -> None:
        try:
            reply = await receiver.ask(Question(7), timeout=5.0)
        except ActorError as error:
            raise AssertionError(f"{source} does not reach {receiver.node}: {error}") from error
        assert reply == 7, "an answer to another question"


async def _run_scenario(seed: int) -> Ledger:
    scenario = RemotingScenario(seed)
    a, b, c = scenario.systems.values()
    async with a, b, c:
        await scenario.start()
        await asyncio.gather(scenario.inject_faults(), *map(scenario.run_sender, SENDERS))
        await scenario.heal_and_stop()
        check_guarantees(scenario)
    remaining = asyncio.all_tasks() - {asyncio.current_task()}
    assert not remaining, f"tasks remain: {remaining}"
    assert scenario.network.connections() == 0, "connections remain"
    return scenario.ledger


def check_guarantees(scenario: RemotingScenario) -> None:
    for (sender, receiver), numbers in scenario.ledger.handled.items():
        assert numbers == sorted(set(numbers)), f"{receiver} handled {numbers} of {sender}"
    for watcher, down_reasons in scenario.ledger.downs.items():
        assert len(down_reasons) == 1, f"the watcher {watcher} was told {down_reasons}"
    for name, system in scenario.systems.items():
        assert system.statistics().asks == 0, f"{name} keeps {system.statistics().asks} asks"
        for peer in system.remoting.statistics().peers:
            counters = (peer.waiting, peer.waiting_bytes, peer.asked, peer.open_asks, peer.watching, peer.watched)
            assert counters == (0,) * 6, f"{name} keeps {peer}"
            assert peer.owed <= LIMITS.window_bytes // 4, f"{name} owes credit to {peer.node}: {peer}"


def simulate(seed: int) -> Ledger:
    """Run one seed. Raises ``AssertionError`` if a guarantee is broken."""
    return run(_run_scenario(seed), seed=seed)


def prepare_process() -> None:
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.CRITICAL))


def run_seed(seed: int) -> dict[str, int]:
    return {"answers": simulate(seed).answers}
