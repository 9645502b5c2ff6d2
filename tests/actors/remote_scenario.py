"""The simulation scenario with a second node, on a network that loses, duplicates and delays packets or breaks."""

import asyncio
import random
from typing import Any

from actors import AskTimeout, Backoff, Down, Ref, Secret, System, Tell
from actors.testing import MemoryNetwork
from tests.actors.ledger import Ledger
from tests.actors.workload import Question, Recorded

SECRET = Secret(b"of the simulation")
ADDRESS = "tcp://far:1"
REMARKS = 8
SETTLE_SECONDS = 15.0
"""Longer than it takes to redial a connection and to resend a packet."""
FAULTS = ("none", "kill", "reset", "partition")
PARTITION_SECONDS = 1.0
"""Shorter than the silence that ends a connection, unless further packets are lost repeatedly."""


class Remark(Tell):
    number: int


class Attend(Tell):
    to: Ref[Any]


class Clerk(Recorded):
    def __init__(self, ledger: Ledger) -> None:
        self.ledger = ledger

    async def receive(self, message: Any) -> Any:
        match message:
            case Remark(number):
                self.ledger.remarks.append(number)
                await self.context.clock.sleep(self.context.random.choice((0.0, 0.001)))
            case Question(number, seconds):
                await self.context.clock.sleep(seconds)
                return number
        return None


class Guard(Recorded):
    def __init__(self, ledger: Ledger) -> None:
        self.ledger = ledger

    async def receive(self, message: Any) -> Any:
        match message:
            case Attend(to):
                self.context.watch(to)
            case Down():
                self.ledger.far_downs += 1


async def run_remote_scenario(near: System, network: MemoryNetwork, ledger: Ledger, rng: random.Random) -> None:
    """Messages between nodes arrive in order and at most once, and all of them if the connection lasts."""
    fault = rng.choice(FAULTS)
    async with System("far", seed=rng.getrandbits(32), network=network.host("far")) as far:
        await far.listen(ADDRESS, SECRET)
        dialer = await near.connect(ADDRESS, SECRET)
        peer = dialer.peer
        await far.spawn(Clerk, ledger, name="clerk", backoff=Backoff(0.01))
        clerk = near.ref("clerk", "far")
        guard = await near.spawn(Guard, ledger, name="guard")
        await guard.tell(Attend(clerk))
        await asyncio.sleep(1.0)
        await asyncio.gather(
            _send_remarks(clerk, rng.choice((0.0, 0.01))),
            _ask_questions(clerk, ledger),
            _inject_fault(fault, far, network, rng.uniform(0.0, 0.03)),
        )
        await asyncio.sleep(SETTLE_SECONDS)
        unbroken = dialer.peer is peer
        await dialer.close()
    await asyncio.sleep(1.0)
    sent, received = list(range(REMARKS)), ledger.remarks
    ledger.objects(received == sorted(set(received)), f"between nodes {sent} was received as {received}")
    ledger.objects(not unbroken or received == sent, f"with trouble {fault!r} the far node only received {received}")
    ledger.objects(ledger.far_downs == 1, f"the end of the far clerk was reported {ledger.far_downs} times")


async def _send_remarks(clerk: Ref[Any], pause: float) -> None:
    for number in range(REMARKS):
        await clerk.tell(Remark(number))
        await asyncio.sleep(pause)


async def _ask_questions(clerk: Ref[Any], ledger: Ledger) -> None:
    for number in range(4):
        try:
            reply = await clerk.ask(Question(number, 0.01 * (number % 2)), 0.008 if number % 2 else 0.2)
        except AskTimeout, Down:
            continue
        ledger.objects(reply == number, f"question {number} between nodes was answered with {reply}")


async def _inject_fault(fault: str, far: System, network: MemoryNetwork, delay: float) -> None:
    await asyncio.sleep(delay)
    match fault:
        case "kill":
            far.kill("clerk")
        case "reset":
            network.reset("far")
        case "partition":
            network.partition(["near"], ["far"])
            await asyncio.sleep(PARTITION_SECONDS)
            network.heal()
