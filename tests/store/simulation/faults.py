"""Injects faults into a simulation: a few kinds, drawn from the seed. Most of them hit the leader."""

from collections.abc import Callable, Generator
from functools import partial
from typing import Protocol

from orchestrator.store.commands import WriteCommand
from orchestrator.store.errors import UnknownFormat
from orchestrator.store.protocol import Change
from orchestrator.store.raft.config import Membership, UnsafeMembershipChange
from orchestrator.store.raft.core import NotLeader
from tests.store.simulation.clients import BurstClient, SimulatedClient
from tests.store.simulation.clients import ClientEnvironment as Users
from tests.store.simulation.node import SimulatedMember
from tests.store.simulation.software import CURRENT, NEXT, OLDER
from tests.store.simulation.world import SimulatedNetwork

POLL_MILLISECONDS = 5.0
"""The interval at which a script checks the condition that it waits for."""
FIRST_READER = 100
"""The first number of temporary clients."""
SCRIPT_MILLISECONDS = 2500.0
"""Maximum time that a script waits for a condition; then the script is dropped."""

Script = Generator[Callable[[], bool]]


class FaultEnvironment(Users, Protocol):
    """The part of ``Universe`` that faults use."""

    network: SimulatedNetwork
    nodes: dict[int, SimulatedMember]

    def leader(self) -> SimulatedMember | None: ...

    def add_node(self) -> int: ...

    def use(self, client: SimulatedClient) -> None: ...


class FaultInjector:
    """Injects faults from its creation until ``stopped`` is set. It repairs nothing at the end."""

    def __init__(self, environment: FaultEnvironment) -> None:
        self._environment = environment
        self._world = environment.world
        self._rng = environment.world.random
        self.stopped = False
        self._count_event = environment.world.tally.happened
        self._last_client_number = FIRST_READER
        rng = self._rng
        kinds = [
            self._crash_target,
            self._crash_leader,
            self._crash_all,
            self._isolate_target,
            self._isolate_one_way,
            self._split_network,
            self._pause_target,
            self._transfer_leadership,
            self._slow_disk,
            self._force_snapshot,
            self._force_snapshot_transfer,
            self._crash_after_partial_replication,
            self._break_target_connections,
        ]
        if rng.random() < 0.35:
            kinds = [
                self._add_learner,
                self._promote_learners,
                self._remove_member,
                self._remove_all_followers,
                self._isolate_target,
                self._crash_leader,
            ]
        self._kinds = rng.sample(kinds, rng.randint(2, 5))
        if self._add_learner in self._kinds and self._promote_learners not in self._kinds:
            self._kinds.append(self._promote_learners)
        if any(node.software is not CURRENT for node in environment.nodes.values()):
            self._kinds += [self._upgrade_node, self._attempt_downgrade]
        self._mean_interval = rng.choice([250.0, 600.0])
        chance = rng.random()
        if chance < 0.12:
            self._advance_script(self._script_old_term_entries())
        elif chance < 0.34:
            self._advance_script(self._script_deposed_leader_reads())
        else:
            self._world.after(600 + rng.random() * 600, self._inject_next_fault)

    def _inject_next_fault(self) -> None:
        if not self.stopped:
            self._rng.choice(self._kinds)()
            self._world.after(50 + self._rng.random() * self._mean_interval * 2, self._inject_next_fault)

    def led(self, node: SimulatedMember) -> None:
        """Called for each new leader. Crashes at this moment are the most likely to reveal bugs."""
        if self.stopped:
            return
        chance = self._rng.random()
        if chance < 0.15:
            self._world.after(self._rng.random() * 60, self._crash_node, node, node.life)
        elif chance < 0.3:
            # A voter that forgets its vote in a crash could vote again in the same term.
            for number in self._other_numbers(node):
                voter = self._environment.nodes[number]
                self._count_event("crash")
                voter.crash()
                if voter.software is OLDER and self._rng.random() < 0.5:
                    voter.software = CURRENT
                self._world.after(1 + self._rng.random() * 20, self._restart_node, voter, voter.life)

    # Choice of the member

    def _pick_any_node(self) -> SimulatedMember:
        return self._rng.choice(list(self._environment.nodes.values()))

    def _pick_target(self) -> SimulatedMember:
        """The member for the next fault: the leader in more than half of the cases."""
        leader = self._environment.leader()
        return leader if leader is not None and self._rng.random() < 0.6 else self._pick_any_node()

    def _other_numbers(self, node: SimulatedMember) -> list[int]:
        return [number for number in self._environment.nodes if number != node.number]

    # Machines

    def _crash_node(self, node: SimulatedMember, life: int) -> None:
        if node.life != life or self.stopped:
            return
        self._count_event("crash")
        node.crash()
        self._break_connections(node)
        self._world.after(20 + self._rng.random() * self._rng.choice([60, 1500]), self._restart_node, node, node.life)

    def _restart_node(self, node: SimulatedMember, life: int) -> None:
        if node.life == life:
            node.start()
            self._count_event("restart of one")

    def _crash_target(self) -> None:
        node = self._pick_target()
        self._crash_node(node, node.life)

    def _crash_leader(self) -> None:
        leader = self._environment.leader()
        if leader is not None:
            self._crash_node(leader, leader.life)

    def _crash_all(self) -> None:
        self._count_event("restart of all")
        for node in list(self._environment.nodes.values()):
            self._crash_node(node, node.life)

    def _pause_target(self) -> None:
        node = self._pick_target()
        if node.ready:
            self._count_event("pause")
            node.pause()
            self._world.after(100 + self._rng.random() * 2000, self._resume_node, node, node.life)

    def _resume_node(self, node: SimulatedMember, life: int) -> None:
        if node.life == life and node.paused:
            node.resume()

    def _slow_disk(self) -> None:
        node = self._pick_target()
        node.log.slow = self._rng.choice([1.0, 15.0, 300.0])
        if node.log.slow > 100:
            self._count_event("slow disk")

    def _force_snapshot(self) -> None:
        node = self._pick_target()
        node.snapshot_due = True
        if self._rng.random() < 0.3:
            self._world.after(self._rng.random() * 10, self._crash_node, node, node.life)

    def _force_snapshot_transfer(self) -> None:
        """Isolate a member until the others have removed the entries that it lacks, so that it needs a snapshot."""
        node = self._pick_any_node()
        self._partition_node(node, 300 + self._rng.random() * 1500)
        for other in self._other_numbers(node):
            self._environment.nodes[other].snapshot_due = True

    def _upgrade_node(self) -> None:
        """Restart a member with the next version."""
        node = self._pick_any_node()
        following = NEXT.get(node.software)
        if following is not None:
            self._count_event("crash")
            node.crash()
            node.software = following
            self._world.after(20 + self._rng.random() * 60, self._start_upgraded_node, node, node.life)

    def _start_upgraded_node(self, node: SimulatedMember, life: int) -> None:
        self._restart_node(node, life)
        if self._rng.random() < 0.4:
            self._world.after(self._rng.random() * 10, self._crash_node, node, node.life)

    def _attempt_downgrade(self) -> None:
        """Start the previous version on a log of the current format, which it must refuse."""
        node = self._pick_any_node()
        if node.log.format <= OLDER.format:
            return
        installed = node.software
        node.crash()
        node.software = OLDER
        try:
            node.start()
        except UnknownFormat:
            self._count_event("older version refused a newer log")
        else:
            raise AssertionError(f"format {node.log.format} was opened by a version that knows {OLDER.format}")
        node.crash()
        node.software = installed
        self._world.after(20 + self._rng.random() * 60, self._restart_node, node, node.life)

    # The network

    def _break_connections(self, node: SimulatedMember) -> None:
        """Break the connections of ``node``. Most other members notice it soon, even if ``node`` itself works."""
        for number in self._other_numbers(node):
            if self._rng.random() < 0.8:
                other = self._environment.nodes[number]
                self._count_event("connection broken")
                self._world.after(
                    0.5 + self._rng.random() * 30, self._report_connection_lost, other, other.life, node.number
                )

    def _report_connection_lost(self, node: SimulatedMember, life: int, lost: int) -> None:
        if node.life == life and node.up:
            node.do(lambda: node.member.on_connection_lost(lost))

    def _break_target_connections(self) -> None:
        self._break_connections(self._pick_target())

    def _partition_node(
        self, node: SimulatedMember, milliseconds: float, *, inward: bool = True, outward: bool = True
    ) -> None:
        self._count_event("partition both ways" if inward and outward else "partition one way")
        self._environment.network.isolate(node.number, self._other_numbers(node), inward=inward, outward=outward)
        self._world.after(milliseconds, self._rejoin_node, node)

    def _rejoin_node(self, node: SimulatedMember) -> None:
        if not self.stopped:
            self._environment.network.rejoin(node.number)

    def _isolate_target(self) -> None:
        self._partition_node(self._pick_target(), 200 + self._rng.random() * 2000)

    def _isolate_one_way(self) -> None:
        inward = self._rng.random() < 0.5
        self._partition_node(self._pick_target(), 200 + self._rng.random() * 2000, inward=inward, outward=not inward)

    def _split_network(self) -> None:
        self._count_event("partition into two halves")
        numbers = list(self._environment.nodes)
        self._rng.shuffle(numbers)
        half = self._rng.randint(1, max(1, len(numbers) - 1))
        for first in numbers[:half]:
            for second in numbers[half:]:
                self._environment.network.cut |= {(first, second), (second, first)}
        self._world.after(200 + self._rng.random() * 2000, self._heal_partitions)

    def _heal_partitions(self) -> None:
        if not self.stopped:
            self._environment.network.cut.clear()

    def _crash_after_partial_replication(self) -> None:
        """Let the leader reach at most one member for a moment, then crash it."""
        leader = self._environment.leader()
        if leader is None:
            return
        others = self._other_numbers(leader)
        self._rng.shuffle(others)
        for other in others[self._rng.choice([0, 1]) :]:
            self._environment.network.cut.add((leader.number, other))
        self._world.after(20 + self._rng.random() * 100, self._crash_node, leader, leader.life)
        self._world.after(100 + self._rng.random() * 800, self._rejoin_node, leader)

    # The membership

    def _transfer_leadership(self) -> None:
        leader = self._environment.leader()
        if leader is not None and leader.ready:
            successor = self._rng.choice(list(self._environment.nodes))
            self._try_as_leader(leader, lambda: leader.member.replica.raft.transfer_leadership(successor))

    def _try_as_leader(self, node: SimulatedMember, action: Callable[[], object]) -> None:
        def ignore_rejection() -> None:
            try:
                action()
            except NotLeader, UnsafeMembershipChange:
                pass

        node.do(ignore_rejection)

    def _change_membership(self, change: Callable[[Membership], Membership]) -> None:
        leader = self._environment.leader()
        if leader is not None and leader.ready:
            raft = leader.member.replica.raft
            self._try_as_leader(leader, lambda: raft.reconfigure(change(raft.config)))

    def _add_learner(self) -> None:
        if len(self._environment.nodes) < 6 and self._environment.leader() is not None:
            number = self._environment.add_node()
            self._change_membership(lambda config: Membership(config.voters, (*config.learners, number)))

    def _promote_learners(self) -> None:
        """Promote all learners at once. The leader refuses those that must not become voters yet."""
        leader = self._environment.leader()
        if leader is None:
            return
        learners = leader.member.replica.raft.config.learners
        if self._rng.random() < 0.3:
            for other in self._other_numbers(leader):
                if other not in learners:
                    self._environment.network.cut |= {(leader.number, other), (other, leader.number)}
            self._world.after(500 + self._rng.random() * 1500, self._heal_partitions)
        for learner in learners:
            self._change_membership(partial(_with_learner_promoted, learner))

    def _remove_member(self) -> None:
        number = self._rng.choice(list(self._environment.nodes))
        self._change_membership(partial(_without_member, number))

    def _remove_all_followers(self) -> None:
        """Isolate the leader and ask it to remove all other members."""
        leader = self._environment.leader()
        if leader is None:
            return
        self._partition_node(leader, 700 + self._rng.random() * 1500)
        for number in self._other_numbers(leader):
            self._change_membership(partial(_without_member, number))

    # Scripts

    def _advance_script(self, script: Script) -> None:
        try:
            condition = next(script)
        except StopIteration:
            return
        self._poll_condition(script, condition, self._world.now + SCRIPT_MILLISECONDS)

    def _poll_condition(self, script: Script, condition: Callable[[], bool], deadline: float) -> None:
        if self.stopped or self._world.now > deadline:
            script.close()
        elif condition():
            self._advance_script(script)
        else:
            self._world.after(POLL_MILLISECONDS, self._poll_condition, script, condition, deadline)

    def _until_elapsed(self, milliseconds: float) -> Callable[[], bool]:
        end = self._world.now + milliseconds
        return lambda: self._world.now >= end

    def _until_new_leader(self, old_leader: SimulatedMember | None) -> Callable[[], bool]:
        return lambda: (leader := self._environment.leader()) is not None and leader is not old_leader

    def _script_old_term_entries(self) -> Script:
        """Figure 8 of the Raft paper: a majority has an entry of an old term, but another member can still become
        leader and replace it."""
        environment, rng, network = self._environment, self._rng, self._environment.network
        network.loss = network.late = 0.0
        network.slow = 40.0
        while len(environment.nodes) > 2:
            yield self._until_new_leader(None)
            yield self._until_elapsed(150 + rng.random() * 200)
            first = environment.leader()
            if first is None:
                return
            # The entries of its term stay on this member.
            network.isolate(first.number, self._other_numbers(first))
            self._propose_to(first)
            yield self._until_new_leader(first)
            second = environment.leader()
            if second is None:
                return
            # The first entry of the next leader stays on that member too.
            network.isolate(second.number, self._other_numbers(second))
            yield self._until_elapsed(20 + rng.random() * 40)
            network.rejoin(first.number)
            network.isolate(second.number, self._other_numbers(second))
            yield self._until_new_leader(second)
            third = environment.leader()
            if third is None:
                return
            self._count_event("old entries come back")
            # The new leader, usually the first one, replicates its old entries one by one. Then it crashes, and its
            # messages are lost.
            yield self._until_elapsed(20 + rng.random() * 160)
            network.cut.clear()
            network.isolate(third.number, self._other_numbers(third))
            self._crash_node(third, third.life)
            yield self._until_elapsed(900 + rng.random() * 600)
            network.cut.clear()

    def _script_deposed_leader_reads(self) -> Script:
        """Read from a deposed leader that does not know of its successor, while the successor accepts writes."""
        environment, rng, network = self._environment, self._rng, self._environment.network
        network.loss = min(network.loss, 0.02)
        network.slow = min(network.slow, 15.0)
        while len(environment.nodes) > 1:
            yield self._until_new_leader(None)
            yield self._until_elapsed(100 + rng.random() * 300)
            first = environment.leader()
            if first is None:
                return
            end = self._world.now + 1200 + rng.random() * 1200
            for choose, reads in ((lambda old=first: old, 1.0), (self._successor_chooser(first), 0.2)) * 2:
                self._last_client_number += 1
                environment.use(BurstClient(environment, self._last_client_number, choose, reads, end))
            self._depose_leader(first)
            yield self._until_new_leader(first)
            self._count_event("read of an old leader")
            yield self._until_elapsed(end - self._world.now)
            network.rejoin_all()

    def _depose_leader(self, leader: SimulatedMember) -> None:
        """Depose the leader in one of several ways: isolate it, in one direction or both, pause it, or let it transfer
        the leadership without learning the result.

        "late answers": it is isolated, but earlier messages still arrive. "usurped": a member that it does not reach
        stands for election repeatedly, until the other members lose their connection to the leader.
        """
        others = self._other_numbers(leader)
        method = self._rng.choice(["cut off", "deaf", "mute", "stopped", "handing over", "late answers", "usurped"])
        if method == "late answers":
            late = 300 + self._rng.random() * 600
            for other in others:
                self._environment.network.delayed[other, leader.number] = late
            self._world.after(50 + self._rng.random() * 150, self._silence_node, leader)
        elif method == "usurped":
            # No writes meanwhile, because a member that lacks an entry cannot be elected.
            self._environment.quiet = True
            usurper = self._rng.choice(others)
            self._world.after(100, self._partition_pair, leader.number, usurper)
            self._world.after(1000 + self._rng.random() * 600, self._let_usurper_win, leader, usurper)
        elif method == "stopped":
            self._count_event("pause")
            leader.pause()
            if self._rng.random() < 0.5:
                self._cut_inward(leader)
            self._world.after(500 + self._rng.random() * 700, self._resume_node, leader, leader.life)
        elif method == "handing over":
            successor = self._rng.choice(others)
            self._try_as_leader(leader, lambda: leader.member.replica.raft.transfer_leadership(successor))
            self._world.after(self._rng.random() * 30, self._cut_inward, leader)
        else:
            self._environment.network.isolate(leader.number, others, inward=method != "mute", outward=method != "deaf")

    def _partition_pair(self, first: int, second: int) -> None:
        if not self.stopped:
            self._environment.network.isolate(first, [second])

    def _silence_node(self, node: SimulatedMember) -> None:
        """Lose all new messages of the node. Those that are on their way still arrive."""
        if not self.stopped:
            pairs = [(node.number, other) for other in self._other_numbers(node)]
            self._environment.network.silenced |= {*pairs, *((other, sender) for sender, other in pairs)}

    def _let_usurper_win(self, leader: SimulatedMember, usurper: int) -> None:
        """Isolate the leader. The members that it could reach are restarted, or only notice the broken connection."""
        self._environment.quiet = False
        if self.stopped:
            return
        others = self._other_numbers(leader)
        self._environment.network.isolate(leader.number, others)
        restarted = self._rng.random() < 0.5
        for number in others:
            node = self._environment.nodes[number]
            if number == usurper or not node.ready:
                continue
            if restarted:
                self._count_event("crash")
                node.crash()
                self._world.after(1 + self._rng.random() * 20, self._restart_node, node, node.life)
            else:
                self._report_connection_lost(node, node.life, leader.number)

    def _cut_inward(self, node: SimulatedMember) -> None:
        if not self.stopped:
            self._environment.network.isolate(node.number, self._other_numbers(node), outward=False)

    def _successor_chooser(self, old: SimulatedMember) -> Callable[[], SimulatedMember | None]:
        def choose() -> SimulatedMember | None:
            others = [node for node in self._environment.nodes.values() if node.ready and node is not old]
            leading = [node for node in others if node.member.is_leader]
            return self._rng.choice(leading or others) if others else None

        return choose

    def _propose_to(self, node: SimulatedMember) -> None:
        change = Change("alone", (b"alone %d" % round(self._world.now),))
        node.do(lambda: node.member.propose(WriteCommand(round(self._world.now), [change]), None))


def _without_member(number: int, config: Membership) -> Membership:
    return Membership(
        tuple(voter for voter in config.voters if voter != number),
        tuple(learner for learner in config.learners if learner != number),
    )


def _with_learner_promoted(learner: int, config: Membership) -> Membership:
    return Membership((*config.voters, learner), tuple(other for other in config.learners if other != learner))
