"""Runs a seed: even seeds have one member, odd seeds three. No actor may crash."""

import asyncio
import logging
import random
from collections import Counter
from contextlib import suppress

import structlog

from actors import ActorError
from orchestrator.cluster.host.disk_reserve import START_BYTES
from orchestrator.store.backup import load_log_state
from orchestrator.store.protocol import Batch, Change, Get
from tests.store.checks import Violation
from tests.store.full_disks.clients import Client
from tests.store.full_disks.disk import NUMBERS, WRITES, SmallDisk, mount_disks
from tests.store.full_disks.member import (
    HEARTBEAT_KEY,
    SCALE,
    Member,
    ThreadlessLoop,
    ThreadlessSystem,
    shrink_and_announce,
)
from tests.support.degradations import read_causes

CLIENTS = 4
FAULTS = 2
LEFT_BYTES = (0, 0, 0, 8192, 60_000, 200_000, 320_000, 850_000)
RECOVERY_SECONDS = 60
REQUIRED_EVENTS = (
    *(f"full at {write}" for write in WRITES),
    "requests to a stalled store",
    "postponed snapshots",
    "failed starts",
    "gaps",
)


def prepare_process() -> None:
    mount_disks()
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.CRITICAL))


def run_seed(seed: int) -> dict[str, int]:
    events = Counter({"runs of three members" if seed % 2 else "runs of one member": 1})
    disks = [SmallDisk(number, events) for number in NUMBERS[: 3 if seed % 2 else 1]]
    rng = random.Random(seed)
    with shrink_and_announce(disks, rng), asyncio.Runner(loop_factory=lambda: ThreadlessLoop(seed)) as runner:
        runner.run(run_scenario(rng, disks, events))
    return events


async def run_scenario(rng: random.Random, disks: list[SmallDisk], events: Counter[str]) -> None:
    async with ThreadlessSystem() as system:
        voters = NUMBERS[: len(disks)]
        members = [Member(system, number, voters, disks[number - 1], rng) for number in voters]
        clients = [Client(f"key/{number}", members, rng, events) for number in range(CLIENTS)]
        crashes, finished = [], asyncio.Event()

        def record_crash(path, exit):
            if members[int(path[-1]) - 1].is_running:
                crashes.append(f"{path}: {exit.error!r}")

        system.crash_listeners.append(record_crash)
        for member in members:
            await member.start()
        await members[0].store.ask(Get([]), RECOVERY_SECONDS)
        async with asyncio.TaskGroup() as tasks:
            for client in clients:
                tasks.create_task(client.run(finished))
            tasks.create_task(send_heartbeats(members[0], finished))
            for _ in range(FAULTS):
                await asyncio.sleep(rng.uniform(0.5, 2))
                hit = rng.sample(members, min(len(members), rng.choice([1, 1, 1, 2, 3])))
                await asyncio.gather(*(fill_disk(member, clients, rng, events, len(members)) for member in hit))
                events["postponed snapshots"] += "store-snapshot" in read_causes(system)
                if crashes:
                    raise Violation(f"an actor crashed: {crashes[0]}")
            for disk in disks:
                disk.clear()
            finished.set()
        for member in members:
            await check_recovery(member, clients)
        if crashes:
            raise Violation(f"an actor crashed: {crashes[0]}")


async def send_heartbeats(member: Member, finished: asyncio.Event) -> None:
    while not finished.is_set():
        with suppress(ActorError):
            await member.store.ask(Batch([Change(HEARTBEAT_KEY, (b"alive",))]))
        await asyncio.sleep(0.7)


async def fill_disk(member: Member, clients: list[Client], rng: random.Random, events: Counter[str], size: int) -> None:
    """Fills the disk for some seconds, perhaps with a restart, and then frees some or all of it."""
    write, disk = rng.choice(WRITES), member.disk
    disk.fill_before(write, rng.choice(LEFT_BYTES), is_greedy=rng.random() < 0.7)
    await asyncio.sleep(rng.uniform(2, 6) if write != "reopening" else 0)
    if write == "reopening" or rng.random() < 0.3:
        await member.stop()
        if not await member.start():
            events["failed starts"] += 1
            machine = await load_log_state(str(member.log_path))  # As a backup reads it.
            for client in clients if size == 1 else ():
                client.check_value(machine.live.get(client.key))
            disk.stop_filling()
            disk.leave_free(START_BYTES // SCALE)
            if not await member.start():
                raise Violation("the store does not start with the space that `podium up` asks for")
        await asyncio.sleep(rng.uniform(1, 3))
    if rng.random() < 0.5:
        disk.clear()
    else:
        disk.stop_filling()
        disk.leave_free(rng.choice([13 << 20, 20 << 20]) // SCALE)


async def check_recovery(member: Member, clients: list[Client]) -> None:
    """With room on all disks, the member accepts writes again, and has every acknowledged write."""
    async with asyncio.timeout(RECOVERY_SECONDS):
        for client in clients:
            while not await client.check_history(member):  # noqa: ASYNC110
                await asyncio.sleep(0.5)
            client.check_value((await member.store.ask(Get([client.key]), RECOVERY_SECONDS)).values[0])
        while not await clients[0].write(member):  # noqa: ASYNC110
            await asyncio.sleep(0.5)
