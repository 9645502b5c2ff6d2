"""Injects faults into a simulation: a few kinds, drawn from the seed. Most of them hit the leader."""

from __future__ import annotations

from collections.abc import Callable, Generator
from functools import partial
from typing import Protocol

from orchestrator.store.commands import WriteCommand
from orchestrator.store.errors import UnknownFormat
from orchestrator.store.protocol import Change
from orchestrator.store.raft.config import Membership, UnsafeMembershipChange
from orchestrator.store.raft.core import NotLeader
from tests.store.simulation.clients import Client, Passing
from tests.store.simulation.clients import Place as Users
from tests.store.simulation.node import SimulatedMember
from tests.store.simulation.software import CURRENT, NEXT, OLDER
from tests.store.simulation.world import Network

POLL_MILLISECONDS = 5.0
"""The interval at which a script checks the condition that it waits for."""
FIRST_READER = 100
"""The first number of temporary clients."""
SCRIPT_MILLISECONDS = 2500.0
"""Maximum time that a script waits for a condition; then the script is dropped."""

Script = Generator[Callable[[], bool], None, None]


class Place(Users, Protocol):
    """The part of ``Universe`` that faults use."""

    network: Network
    nodes: dict[int, SimulatedMember]

    def leader(self) -> SimulatedMember | None: ...

    def add_node(self) -> int: ...

    def use(self, client: Client) -> None: ...


class Faults:
    """Injects faults from its creation until ``stopped`` is set. It repairs nothing at the end."""

    def __init__(self, place: Place) -> None:
        self._place = place
        self._world = place.world
        self._draw = place.world.random
        self.stopped = False
        self._happened = place.world.tally.happened
        self._readers = FIRST_READER
        draw = self._draw
        kinds = [
            self._crash,
            self._crash_leader,
            self._crash_all,
            self._isolate,
            self._isolate_one_way,
            self._split,
            self._pause,
            self._transfer,
            self._slow_disk,
            self._snapshot,
            self._late_snapshot,
            self._partly_replicated,
            self._break,
        ]
        if draw.random() < 0.35:
            kinds = [self._grow, self._promote, self._remove, self._remove_all, self._isolate, self._crash_leader]
        self._kinds = draw.sample(kinds, draw.randint(2, 5))
        if self._grow in self._kinds and self._promote not in self._kinds:
            self._kinds.append(self._promote)
        if any(node.software is not CURRENT for node in place.nodes.values()):
            self._kinds += [self._upgrade, self._downgrade]
        self._often = draw.choice([250.0, 600.0])
        chance = draw.random()
        if chance < 0.12:
            self._play(self._old_entries_come_back())
        elif chance < 0.34:
            self._play(self._old_leader_is_asked())
        else:
            self._world.after(600 + draw.random() * 600, self._next)

    def _next(self) -> None:
        if not self.stopped:
            self._draw.choice(self._kinds)()
            self._world.after(50 + self._draw.random() * self._often * 2, self._next)

    def led(self, node: SimulatedMember) -> None:
        """Called for each new leader. Crashes at this moment are the most likely to reveal bugs."""
        if self.stopped:
            return
        chance = self._draw.random()
        if chance < 0.15:
            self._world.after(self._draw.random() * 60, self._crash_node, node, node.life)
        elif chance < 0.3:
            # A voter that forgets its vote in a crash could vote again in the same term.
            for number in self._others(node):
                voter = self._place.nodes[number]
                self._happened("crash")
                voter.crash()
                if voter.software is OLDER and self._draw.random() < 0.5:
                    voter.software = CURRENT
                self._world.after(1 + self._draw.random() * 20, self._restart, voter, voter.life)

    # Who

    def _some(self) -> SimulatedMember:
        return self._draw.choice(list(self._place.nodes.values()))

    def _target(self) -> SimulatedMember:
        """The member for the next fault: the leader in more than half of the cases."""
        leader = self._place.leader()
        return leader if leader is not None and self._draw.random() < 0.6 else self._some()

    def _others(self, node: SimulatedMember) -> list[int]:
        return [number for number in self._place.nodes if number != node.number]

    # Machines

    def _crash_node(self, node: SimulatedMember, life: int) -> None:
        if node.life != life or self.stopped:
            return
        self._happened("crash")
        node.crash()
        self._break_connections(node)
        self._world.after(20 + self._draw.random() * self._draw.choice([60, 1500]), self._restart, node, node.life)

    def _restart(self, node: SimulatedMember, life: int) -> None:
        if node.life == life:
            node.start()
            self._happened("restart of one")

    def _crash(self) -> None:
        node = self._target()
        self._crash_node(node, node.life)

    def _crash_leader(self) -> None:
        leader = self._place.leader()
        if leader is not None:
            self._crash_node(leader, leader.life)

    def _crash_all(self) -> None:
        self._happened("restart of all")
        for node in list(self._place.nodes.values()):
            self._crash_node(node, node.life)

    def _pause(self) -> None:
        node = self._target()
        if node.ready:
            self._happened("pause")
            node.pause()
            self._world.after(100 + self._draw.random() * 2000, self._go_on, node, node.life)

    def _go_on(self, node: SimulatedMember, life: int) -> None:
        if node.life == life and node.paused:
            node.go_on()

    def _slow_disk(self) -> None:
        node = self._target()
        node.log.slow = self._draw.choice([1.0, 15.0, 300.0])
        if node.log.slow > 100:
            self._happened("slow disk")

    def _snapshot(self) -> None:
        node = self._target()
        node.snapshot_due = True
        if self._draw.random() < 0.3:
            self._world.after(self._draw.random() * 10, self._crash_node, node, node.life)

    def _late_snapshot(self) -> None:
        """Isolate a member until the others have removed the entries that it lacks, so that it needs a snapshot."""
        node = self._some()
        self._cut(node, 300 + self._draw.random() * 1500)
        for other in self._others(node):
            self._place.nodes[other].snapshot_due = True

    def _upgrade(self) -> None:
        """Restart a member with the next version."""
        node = self._some()
        following = NEXT.get(node.software)
        if following is not None:
            self._happened("crash")
            node.crash()
            node.software = following
            self._world.after(20 + self._draw.random() * 60, self._begin_upgraded, node, node.life)

    def _begin_upgraded(self, node: SimulatedMember, life: int) -> None:
        self._restart(node, life)
        if self._draw.random() < 0.4:
            self._world.after(self._draw.random() * 10, self._crash_node, node, node.life)

    def _downgrade(self) -> None:
        """Start the previous version on a log of the current format, which it must refuse."""
        node = self._some()
        if node.log.format <= OLDER.format:
            return
        installed = node.software
        node.crash()
        node.software = OLDER
        try:
            node.start()
        except UnknownFormat:
            self._happened("older version refused a newer log")
        else:
            raise AssertionError(f"format {node.log.format} was opened by a version that knows {OLDER.format}")
        node.crash()
        node.software = installed
        self._world.after(20 + self._draw.random() * 60, self._restart, node, node.life)

    # The network

    def _break_connections(self, node: SimulatedMember) -> None:
        """Break the connections of ``node``. Most other members notice it soon, even if ``node`` itself works."""
        for number in self._others(node):
            if self._draw.random() < 0.8:
                other = self._place.nodes[number]
                self._happened("connection broken")
                self._world.after(0.5 + self._draw.random() * 30, self._lose, other, other.life, node.number)

    def _lose(self, node: SimulatedMember, life: int, lost: int) -> None:
        if node.life == life and node.up:
            node.do(lambda: node.member.on_connection_lost(lost))

    def _break(self) -> None:
        self._break_connections(self._target())

    def _cut(self, node: SimulatedMember, milliseconds: float, *, inward: bool = True, outward: bool = True) -> None:
        self._happened("partition both ways" if inward and outward else "partition one way")
        self._place.network.isolate(node.number, self._others(node), inward=inward, outward=outward)
        self._world.after(milliseconds, self._rejoin, node)

    def _rejoin(self, node: SimulatedMember) -> None:
        if not self.stopped:
            self._place.network.rejoin(node.number)

    def _isolate(self) -> None:
        self._cut(self._target(), 200 + self._draw.random() * 2000)

    def _isolate_one_way(self) -> None:
        inward = self._draw.random() < 0.5
        self._cut(self._target(), 200 + self._draw.random() * 2000, inward=inward, outward=not inward)

    def _split(self) -> None:
        self._happened("partition into two halves")
        numbers = list(self._place.nodes)
        self._draw.shuffle(numbers)
        half = self._draw.randint(1, max(1, len(numbers) - 1))
        for one in numbers[:half]:
            for two in numbers[half:]:
                self._place.network.cut |= {(one, two), (two, one)}
        self._world.after(200 + self._draw.random() * 2000, self._heal)

    def _heal(self) -> None:
        if not self.stopped:
            self._place.network.cut.clear()

    def _partly_replicated(self) -> None:
        """Let the leader reach at most one member for a moment, then crash it."""
        leader = self._place.leader()
        if leader is None:
            return
        others = self._others(leader)
        self._draw.shuffle(others)
        for other in others[self._draw.choice([0, 1]) :]:
            self._place.network.cut.add((leader.number, other))
        self._world.after(20 + self._draw.random() * 100, self._crash_node, leader, leader.life)
        self._world.after(100 + self._draw.random() * 800, self._rejoin, leader)

    # The membership

    def _transfer(self) -> None:
        leader = self._place.leader()
        if leader is not None and leader.ready:
            to = self._draw.choice(list(self._place.nodes))
            self._ask(leader, lambda: leader.member.replica.raft.transfer_leadership(to))

    def _ask(self, node: SimulatedMember, action: Callable[[], object]) -> None:
        def careful() -> None:
            try:
                action()
            except (NotLeader, UnsafeMembershipChange):
                pass

        node.do(careful)

    def _reconfigure(self, change: Callable[[Membership], Membership]) -> None:
        leader = self._place.leader()
        if leader is not None and leader.ready:
            raft = leader.member.replica.raft
            self._ask(leader, lambda: raft.reconfigure(change(raft.config)))

    def _grow(self) -> None:
        if len(self._place.nodes) < 6 and self._place.leader() is not None:
            number = self._place.add_node()
            self._reconfigure(lambda config: Membership(config.voters, (*config.learners, number)))

    def _promote(self) -> None:
        """Promote all learners at once. The leader refuses those that must not become voters yet."""
        leader = self._place.leader()
        if leader is None:
            return
        learners = leader.member.replica.raft.config.learners
        if self._draw.random() < 0.3:
            for other in self._others(leader):
                if other not in learners:
                    self._place.network.cut |= {(leader.number, other), (other, leader.number)}
            self._world.after(500 + self._draw.random() * 1500, self._heal)
        for learner in learners:
            self._reconfigure(partial(_promoted, learner))

    def _remove(self) -> None:
        number = self._draw.choice(list(self._place.nodes))
        self._reconfigure(partial(_without, number))

    def _remove_all(self) -> None:
        """Isolate the leader and ask it to remove all other members."""
        leader = self._place.leader()
        if leader is None:
            return
        self._cut(leader, 700 + self._draw.random() * 1500)
        for number in self._others(leader):
            self._reconfigure(partial(_without, number))

    # Scripts

    def _play(self, script: Script) -> None:
        try:
            wanted = next(script)
        except StopIteration:
            return
        self._await(script, wanted, self._world.now + SCRIPT_MILLISECONDS)

    def _await(self, script: Script, wanted: Callable[[], bool], deadline: float) -> None:
        if self.stopped or self._world.now > deadline:
            script.close()
        elif wanted():
            self._play(script)
        else:
            self._world.after(POLL_MILLISECONDS, self._await, script, wanted, deadline)

    def _pass(self, milliseconds: float) -> Callable[[], bool]:
        end = self._world.now + milliseconds
        return lambda: self._world.now >= end

    def _other_leads(self, than: SimulatedMember | None) -> Callable[[], bool]:
        return lambda: (found := self._place.leader()) is not None and found is not than

    def _old_entries_come_back(self) -> Script:
        """Figure 8 of the Raft paper: a majority has an entry of an old term, but another member can still become
        leader and replace it."""
        place, draw, network = self._place, self._draw, self._place.network
        network.loss = network.late = 0.0
        network.slow = 40.0
        while len(place.nodes) > 2:
            yield self._other_leads(None)
            yield self._pass(150 + draw.random() * 200)
            first = place.leader()
            if first is None:
                return
            # The entries of its term stay on this member.
            network.isolate(first.number, self._others(first))
            self._propose_to(first)
            yield self._other_leads(first)
            second = place.leader()
            if second is None:
                return
            # The first entry of the next leader stays on that member too.
            network.isolate(second.number, self._others(second))
            yield self._pass(20 + draw.random() * 40)
            network.rejoin(first.number)
            network.isolate(second.number, self._others(second))
            yield self._other_leads(second)
            third = place.leader()
            if third is None:
                return
            self._happened("old entries come back")
            # The new leader, usually the first one, replicates its old entries one by one. Then it crashes, and its
            # messages are lost.
            yield self._pass(20 + draw.random() * 160)
            network.cut.clear()
            network.isolate(third.number, self._others(third))
            self._crash_node(third, third.life)
            yield self._pass(900 + draw.random() * 600)
            network.cut.clear()

    def _old_leader_is_asked(self) -> Script:
        """Read from a deposed leader that does not know of its successor, while the successor accepts writes."""
        place, draw, network = self._place, self._draw, self._place.network
        network.loss = min(network.loss, 0.02)
        network.slow = min(network.slow, 15.0)
        while len(place.nodes) > 1:
            yield self._other_leads(None)
            yield self._pass(100 + draw.random() * 300)
            first = place.leader()
            if first is None:
                return
            end = self._world.now + 1200 + draw.random() * 1200
            for choose, reads in ((lambda old=first: old, 1.0), (self._successor(first), 0.2)) * 2:
                self._readers += 1
                place.use(Passing(place, self._readers, choose, reads, end))
            self._depose(first)
            yield self._other_leads(first)
            self._happened("read of an old leader")
            yield self._pass(end - self._world.now)
            network.rejoin_all()

    def _depose(self, leader: SimulatedMember) -> None:
        """Depose the leader in one of several ways: isolate it, in one direction or both, pause it, or let it transfer
        the leadership without learning the result.

        "late answers": it is isolated, but earlier messages still arrive. "usurped": a member that it does not reach
        stands for election repeatedly, until the other members lose their connection to the leader.
        """
        others = self._others(leader)
        way = self._draw.choice(["cut off", "deaf", "mute", "stopped", "handing over", "late answers", "usurped"])
        if way == "late answers":
            late = 300 + self._draw.random() * 600
            for other in others:
                self._place.network.delayed[other, leader.number] = late
            self._world.after(50 + self._draw.random() * 150, self._silence, leader)
        elif way == "usurped":
            # No writes meanwhile, because a member that lacks an entry cannot be elected.
            self._place.quiet = True
            usurper = self._draw.choice(others)
            self._world.after(100, self._part, leader.number, usurper)
            self._world.after(1000 + self._draw.random() * 600, self._usurp, leader, usurper)
        elif way == "stopped":
            self._happened("pause")
            leader.pause()
            if self._draw.random() < 0.5:
                self._cut_inward(leader)
            self._world.after(500 + self._draw.random() * 700, self._go_on, leader, leader.life)
        elif way == "handing over":
            to = self._draw.choice(others)
            self._ask(leader, lambda: leader.member.replica.raft.transfer_leadership(to))
            self._world.after(self._draw.random() * 30, self._cut_inward, leader)
        else:
            self._place.network.isolate(leader.number, others, inward=way != "mute", outward=way != "deaf")

    def _part(self, one: int, two: int) -> None:
        if not self.stopped:
            self._place.network.isolate(one, [two])

    def _silence(self, node: SimulatedMember) -> None:
        """Lose all new messages of the node. Those that are on their way still arrive."""
        if not self.stopped:
            pairs = [(node.number, other) for other in self._others(node)]
            self._place.network.silenced |= {*pairs, *((other, one) for one, other in pairs)}

    def _usurp(self, leader: SimulatedMember, usurper: int) -> None:
        """Isolate the leader. The members that it could reach are restarted, or only notice the broken connection."""
        self._place.quiet = False
        if self.stopped:
            return
        others = self._others(leader)
        self._place.network.isolate(leader.number, others)
        restarted = self._draw.random() < 0.5
        for number in others:
            node = self._place.nodes[number]
            if number == usurper or not node.ready:
                continue
            if restarted:
                self._happened("crash")
                node.crash()
                self._world.after(1 + self._draw.random() * 20, self._restart, node, node.life)
            else:
                self._lose(node, node.life, leader.number)

    def _cut_inward(self, node: SimulatedMember) -> None:
        if not self.stopped:
            self._place.network.isolate(node.number, self._others(node), outward=False)

    def _successor(self, old: SimulatedMember) -> Callable[[], SimulatedMember | None]:
        def choose() -> SimulatedMember | None:
            others = [node for node in self._place.nodes.values() if node.ready and node is not old]
            leading = [node for node in others if node.member.is_leader]
            return self._draw.choice(leading or others) if others else None

        return choose

    def _propose_to(self, node: SimulatedMember) -> None:
        change = Change("alone", (b"alone %d" % round(self._world.now),))
        node.do(lambda: node.member.propose(WriteCommand(round(self._world.now), [change]), None))


def _without(number: int, config: Membership) -> Membership:
    return Membership(
        tuple(voter for voter in config.voters if voter != number),
        tuple(learner for learner in config.learners if learner != number),
    )


def _promoted(learner: int, config: Membership) -> Membership:
    return Membership((*config.voters, learner), tuple(other for other in config.learners if other != learner))
