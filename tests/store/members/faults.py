"""The faults. Each run has one, whose kind and duration are drawn from the seed."""

import asyncio
import random
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from tests.store.members.member_group import NUMBERS, MemberGroup

Fault = Callable[[MemberGroup, int, random.Random], Awaitable[None]]
"""Called with the number of the member that it hits. Returns after the fault's duration; ``MemberGroup.heal`` then
repairs everything."""
SHORTEST_SECONDS, LONGEST_SECONDS = 0.3, 2.5


@dataclass(frozen=True, slots=True)
class FaultKind:
    """A kind of fault. ``leader`` says whether the fault hits the leader or another member, ``weight`` how often it is
    drawn."""

    name: str
    fault: Fault
    leader: bool
    weight: int = 1
    disk: bool = False
    """Whether each member needs its own disk."""


def _draw_duration(rng: random.Random) -> float:
    return rng.uniform(SHORTEST_SECONDS, LONGEST_SECONDS)


async def _kill_member(group: MemberGroup, number: int, rng: random.Random) -> None:
    group.kill(number)
    await asyncio.sleep(_draw_duration(rng))


async def _kill_all(group: MemberGroup, number: int, rng: random.Random) -> None:
    for member in rng.sample(NUMBERS, len(NUMBERS)):
        group.kill(member)
    await asyncio.sleep(0.1)


async def _suspend_member(group: MemberGroup, number: int, rng: random.Random) -> None:
    group.stop(number)
    await asyncio.sleep(_draw_duration(rng))


async def _cut_both_directions(group: MemberGroup, number: int, rng: random.Random) -> None:
    group.hold(number)
    await asyncio.sleep(_draw_duration(rng))


async def _cut_outward(group: MemberGroup, number: int, rng: random.Random) -> None:
    group.hold(number, inward=False)
    await asyncio.sleep(_draw_duration(rng))


async def _cut_inward(group: MemberGroup, number: int, rng: random.Random) -> None:
    group.hold(number, outward=False)
    await asyncio.sleep(_draw_duration(rng))


async def _cut_one_link(group: MemberGroup, number: int, rng: random.Random) -> None:
    rng.choice(group.links_of(number)).hold(forth=True, back=True)
    await asyncio.sleep(_draw_duration(rng))


async def _break_all_links(group: MemberGroup, number: int, rng: random.Random) -> None:
    for link in group.links_of(number):
        link.break_off()
    await asyncio.sleep(_draw_duration(rng))


async def _break_one_link(group: MemberGroup, number: int, rng: random.Random) -> None:
    rng.choice(group.links_of(number)).break_off()
    await asyncio.sleep(_draw_duration(rng))


async def _slow_down_disk(group: MemberGroup, number: int, rng: random.Random) -> None:
    """Block all writes repeatedly: usually for up to 0.3 s, sometimes for 1.2 s."""
    loop, volume = asyncio.get_running_loop(), group.volumes[number]
    end = loop.time() + _draw_duration(rng)
    while loop.time() < end:
        await loop.run_in_executor(None, volume.freeze)
        await asyncio.sleep(rng.choice([rng.uniform(0.02, 0.3), rng.uniform(0.02, 0.3), 1.2]))
        volume.thaw()
        await asyncio.sleep(0.02)


async def _fill_disk(group: MemberGroup, number: int, rng: random.Random) -> None:
    group.volumes[number].fill()
    await asyncio.sleep(_draw_duration(rng))


KINDS = (
    FaultKind("kill-leader", _kill_member, leader=True, weight=8),
    FaultKind("kill-follower", _kill_member, leader=False, weight=2),
    FaultKind("kill-all", _kill_all, leader=True, weight=2),
    FaultKind("stop-leader", _suspend_member, leader=True, weight=3),
    FaultKind("stop-follower", _suspend_member, leader=False),
    FaultKind("cut-leader", _cut_both_directions, leader=True, weight=2),
    FaultKind("cut-follower", _cut_both_directions, leader=False),
    FaultKind("cut-outward", _cut_outward, leader=True),
    FaultKind("cut-inward", _cut_inward, leader=True),
    FaultKind("cut-one-link", _cut_one_link, leader=True),
    FaultKind("break-off-leader", _break_all_links, leader=True, weight=2),
    FaultKind("break-off-follower", _break_all_links, leader=False),
    FaultKind("break-one-link", _break_one_link, leader=True),
    FaultKind("slow-disk-of-leader", _slow_down_disk, leader=True, weight=3, disk=True),
    FaultKind("slow-disk-of-follower", _slow_down_disk, leader=False, disk=True),
    FaultKind("full-disk-of-leader", _fill_disk, leader=True, weight=3, disk=True),
    FaultKind("full-disk-of-follower", _fill_disk, leader=False, disk=True),
)


def draw_fault_kind(rng: random.Random, *, disks: bool, only: str = "") -> FaultKind:
    """A random kind of fault. ``disks``: also those that need a disk for each member."""
    kinds = [kind for kind in KINDS if (disks or not kind.disk) and kind.name.startswith(only)]
    return rng.choices(kinds, [kind.weight for kind in kinds])[0]
