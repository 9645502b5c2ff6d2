"""Random runs of a group with lost and reordered messages, crashes and partitions. The invariants are checked after
each step."""

import random

import pytest

from orchestrator.store.raft.core import NotLeader, Role
from tests.store.raft.group import SteppedGroup

STEPS = 600


class RandomRun:
    """The run of one seed, with the checks."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        size = self.random.choice([1, 2, 3, 3, 3, 4, 5, 5])
        self.group = SteppedGroup(size, lambda line: None, self.random.randrange, election_ticks=5)
        self.leaders: dict[int, int] = {}
        self.committed: list[tuple[int, bytes]] = []
        self.proposed = 0

    def step(self) -> None:
        group, rng = self.group, self.random
        chance = rng.random()
        running = sorted(group.members)
        if chance < 0.35 and running:
            group.perform(rng.choice(running))
        elif chance < 0.75 and group.mail:
            message = group.mail.pop(rng.randrange(len(group.mail)))
            if rng.random() > 0.08:
                group.deliver(message)
            if rng.random() < 0.05:
                group.mail.append(message)
        elif chance < 0.90 and running:
            group.members[rng.choice(running)].tick()
        elif chance < 0.96 and running:
            self.propose(rng.choice(running))
        elif chance < 0.97 and running:
            self.forget(rng.choice(running))
        elif chance < 0.98 and running:
            self.transfer(rng.choice(running), rng.choice(group.voters))
        else:
            self.disturb()

    def propose(self, member: int) -> None:
        self.proposed += 1
        try:
            self.group.members[member].propose([b"%d" % self.proposed])
        except NotLeader:
            pass

    def transfer(self, member: int, to: int) -> None:
        try:
            self.group.members[member].transfer_leadership(to)
        except NotLeader:
            pass

    def forget(self, member: int) -> None:
        """Replace the applied part of a member's log with a snapshot."""
        raft, disk = self.group.members[member], self.group.disks[member]
        raft.log.compact(min(raft.log.applied, len(disk.applied)))
        disk.mark = raft.log.base
        disk.entries = [entry for entry in disk.entries if entry.index > disk.mark.index]

    def disturb(self) -> None:
        group, member = self.group, self.random.choice(self.group.voters)
        fault = self.random.choice(["crash", "cut", "heal", "heal"])
        if fault == "crash":
            if member in group.members:
                group.crash(member)
            else:
                group.start(member)
        elif fault == "cut":
            group.cut.add(member)
        else:
            group.cut.discard(member)

    def check(self) -> None:
        for member, raft in self.group.members.items():
            if raft.role is Role.LEADER:
                assert self.leaders.setdefault(raft.term, member) == member, f"two leaders in term {raft.term}"
        for member, disk in self.group.disks.items():
            for position, entry in enumerate(disk.applied):
                actual = (entry.term, entry.payload)
                assert entry.index == position + 1, f"member {member} applied {entry.index} as number {position + 1}"
                if position < len(self.committed):
                    assert self.committed[position] == actual, f"member {member} applied another entry {entry.index}"
                else:
                    self.committed.append(actual)

    def heal(self) -> None:
        """Start and connect all members. Within some election timeouts they must agree and make progress."""
        group = self.group
        group.cut.clear()
        for member in group.voters:
            if member not in group.members:
                group.start(member)
        before = len(self.committed)
        for _ in range(200):
            for member in sorted(group.members):
                group.members[member].tick()
            group.stabilize()
            self.propose(self.random.choice(group.voters))
            group.stabilize()
            self.check()
            if len(self.committed) > before + 3 and len({len(disk.applied) for disk in group.disks.values()}) == 1:
                return
        raise AssertionError("the healed group makes no progress")


def run_seed(seed: int) -> RandomRun:
    run = RandomRun(seed)
    for step in range(STEPS):
        run.step()
        if step % 10 == 0:
            run.check()
    run.check()
    run.heal()
    return run


@pytest.mark.parametrize("seed", range(8))
def test_no_history_breaks_a_promise(seed: int) -> None:
    run_seed(seed)


@pytest.mark.slow
def test_no_history_of_many_breaks_a_promise() -> None:
    committed = 0
    for seed in range(1000):
        try:
            committed += len(run_seed(seed).committed)
        except AssertionError as error:
            raise AssertionError(f"seed {seed}: {error}") from error
    assert committed > 10_000
