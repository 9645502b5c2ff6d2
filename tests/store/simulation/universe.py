"""The simulation of one seed: a group with clients, watchers and faults. After the faults have ended the group must
recover."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from actors import Ref, Tell
from orchestrator.store import reply_cache
from orchestrator.store.commands import RevokeLeaseCommand, WriteCommand, decode_command
from orchestrator.store.mvcc.machine import ApplyResult
from orchestrator.store.protocol import Change, CompactReply, LeaseReply
from orchestrator.store.raft.config import Membership, decode_config
from orchestrator.store.raft.messages import TimeoutNow
from orchestrator.store.replication.member import TOO_LATE, ProposalFailure
from orchestrator.store.replication.replica import AppliedEntries
from orchestrator.store.replication.wire import ForwardReply, MemberMessage
from tests.store.checks import Violation, clients, leases, registers, watching
from tests.store.checks.model import check_final_state, replay
from tests.store.checks.safety import SafetyChecker, check_log_matching
from tests.store.simulation.clients import MAX_TRIES, LeaseHolder, Operation, Renewal, SimulatedClient
from tests.store.simulation.faults import FaultInjector
from tests.store.simulation.node import SimulatedMember
from tests.store.simulation.software import CURRENT, NEWER, OLDER
from tests.store.simulation.watchers import SimulatedWatcher
from tests.store.simulation.world import SimulatedNetwork, World

FAULT_MILLISECONDS = 5000.0
PEACE_MILLISECONDS = 8000.0
"""Maximum time until the group serves all clients after the last fault: enough for some elections, a snapshot and the
longest timeouts."""
RECOVERY_STEP = 250.0
SIZES = (1, 2, 3, 3, 3, 3, 4, 5, 5)
SMALL_REPLY_CACHE_SHARE = 0.25
"""The share of simulations whose members store only a few replies to proposals. The usual limit of some thousands is
never reached here."""
INITIAL_VERSIONS = ((CURRENT,), (CURRENT,), (CURRENT,), (OLDER,), (OLDER, CURRENT), (OLDER, CURRENT, NEWER))
"""The versions that members can run at the beginning. Each member gets one of the chosen tuple."""


class Simulation:
    """The simulation of one seed. ``live`` runs it, and raises ``Violation`` if a check fails, or ``AssertionError`` if
    an assertion in the store fails."""

    def __init__(self, seed: int) -> None:
        self.world = World(seed)
        rng = self.world.random
        self.tally = self.world.tally
        small_reply_cache = self.world.apart.random() < SMALL_REPLY_CACHE_SHARE
        self._max_cached_replies = (
            self.world.apart.choice([3, 4, 6, 12]) if small_reply_cache else reply_cache.MAX_CACHED_REPLIES
        )
        self.tries = 1 if small_reply_cache else MAX_TRIES
        self._installed = rng.choice(INITIAL_VERSIONS)
        if small_reply_cache:
            self._installed = (CURRENT,)  # the older version accepts retries whose reply may have been dropped
            self.tally.happened("answers soon forgotten")
        mixed = self._installed != (CURRENT,)
        self.network = SimulatedNetwork(
            self.world, self._deliver_message, lambda number: self.nodes[number].software, mixed=mixed
        )
        self.nodes: dict[int, SimulatedMember] = {}
        self.safety = SafetyChecker()
        self.operations: list[Operation] = []
        self.renewals: list[Renewal] = []
        self.undecided = 0
        self.quiet = False
        self._expired: dict[int, float] = {}
        self._renewal_checkers: dict[int, leases.RenewalChecker] = {}
        self._leases = rng.random() < 0.5
        founders = tuple(range(1, rng.choice(SIZES) + 1))
        self._founders = founders
        self.tally.happened(f"group of {len(founders)}")
        self._config = Membership(founders)
        self._term = 0
        # ``_config`` and ``_term``: the last membership in the log, and the highest term with a leader.
        self._last_transfer = (0, 0)
        # ``_last_transfer``: the term and the member of the last leadership transfer.
        for number in founders:
            self._create_node(number)
        self._clients: list[SimulatedClient | LeaseHolder] = [
            SimulatedClient(self, number) for number in range(rng.randint(2, 4))
        ]
        if rng.random() < 0.3:
            self._clients += [LeaseHolder(self, number) for number in range(2)]
        self._watchers = [SimulatedWatcher(self.world, number, self.nodes) for number in range(rng.randint(0, 3))]
        self._by_path = {watcher.path: watcher for watcher in self._watchers}
        self._faults = FaultInjector(self)

    def live(self) -> None:
        with _limit_cached_replies(self._max_cached_replies):
            self.world.run(FAULT_MILLISECONDS)
            self._check_logs_match()
            self._end_faults()
            self._wait_for_recovery()
            self._run_checks()

    # Used by clients and faults

    def some_node(self) -> SimulatedMember | None:
        up = [node for node in self.nodes.values() if node.up]
        return self.world.random.choice(up) if up else None

    def leader(self) -> SimulatedMember | None:
        """The leader with the highest term."""
        leading = [node for node in self.nodes.values() if node.ready and node.member.is_leader]
        return max(leading, key=lambda node: node.member.replica.raft.term, default=None)

    def add_node(self) -> int:
        number = max(self.nodes) + 1
        self._create_node(number)
        return number

    def _create_node(self, number: int) -> None:
        self.nodes[number] = node = SimulatedMember(
            self.world,
            number,
            self._founders,
            self.world.random.choice(self._installed),
            leases=self._leases,
            send=self.network.send,
            applied=self._on_applied,
            extended=self._on_lease_extended,
            led=self._on_elected,
            deliver_frame=self._deliver_frame,
        )
        node.start()

    def use(self, client: SimulatedClient) -> None:
        """Add a client."""
        self._clients.append(client)

    # What happens

    def _deliver_message(self, message: MemberMessage) -> None:
        node = self.nodes.get(message.to)
        if node is not None:
            if isinstance(message, TimeoutNow):
                self._last_transfer = (message.term + 1, message.to)
            elif isinstance(message, ForwardReply) and message.index == TOO_LATE:
                self.tally.happened("retry refused as too late")
            node.receive(message)

    def _deliver_frame(self, subscriber: Ref[Any], message: Tell) -> bool:
        return self._by_path[subscriber.path].accept_frame(message)

    def _on_applied(self, node: SimulatedMember, entries: AppliedEntries) -> None:
        for entry, result in entries:
            fresh = entry.index not in self.safety.committed
            if fresh and result is None:
                self._on_reconfigured(decode_config(entry.payload))
            elif fresh and result is not None and isinstance(result.reply, CompactReply):
                self.tally.happened("compaction")
            self.safety.applied(node.number, node.member.replica.raft.term, entry, result)
            if fresh and result is not None and len(entry.payload) < 32:
                command = decode_command(entry.payload)
                if isinstance(command, RevokeLeaseCommand) and command.expired:
                    self._expired.setdefault(command.lease, self.world.now)
                    self.tally.happened("store lease expired")
            if result is not None and isinstance(result.reply, LeaseReply) and node.member.is_leader:
                self._renewal_checker_for(node).granted(
                    node.member.replica.raft.term, result.reply.lease, node.seconds()
                )

    def _on_reconfigured(self, config: Membership | None) -> None:
        if config is not None:
            old, self._config = self._config, config
            for member in config.members:
                if member not in old.members:
                    self.tally.happened("learner added")
                elif member in config.voters and member in old.learners:
                    self.tally.happened("learner promoted")
            self.tally["member removed"] += len(set(old.members) - set(config.members))

    def _on_lease_extended(self, node: SimulatedMember, lease: int, milliseconds: int) -> None:
        self._renewal_checker_for(node).extended(
            node.member.replica.raft.term, lease, milliseconds / 1000, node.seconds()
        )

    def _renewal_checker_for(self, node: SimulatedMember) -> leases.RenewalChecker:
        return self._renewal_checkers.setdefault(node.number, leases.RenewalChecker())

    def _on_elected(self, node: SimulatedMember) -> None:
        raft = node.member.replica.raft
        if raft.term > self._term:
            self.tally["leader changed"] += self._term > 0
            self._term = raft.term
            self.tally["leader transferred"] += self._last_transfer == (raft.term, node.number)
        self.safety.check_leader(node.number, raft)
        self._faults.led(node)

    # The end

    def _end_faults(self) -> None:
        self._faults.stopped = True
        for client in self._clients:
            client.stopped = True
        self.network.heal()
        for node in self.nodes.values():
            node.log.slow = 1.0
            if node.paused:
                node.resume()
            if not node.up:
                node.crash()
                node.start()

    def _wait_for_recovery(self) -> None:
        """Wait until a write through each member succeeds and all members have applied the same entries."""
        written: set[int] = set()
        requested: set[int] = set()
        end = self.world.now + PEACE_MILLISECONDS
        while self.world.now < end:
            self.world.run(self.world.now + RECOVERY_STEP)
            leader = self.leader()
            if leader is None:
                continue
            members = leader.member.replica.raft.config.members
            for number in members:
                if number not in requested and self.nodes[number].up:
                    requested.add(number)
                    self._propose_probe_write(self.nodes[number], written, requested)
            applied_indexes = [self.nodes[number].member.replica.applied for number in members]
            if written >= set(members) and len(set(applied_indexes)) == 1:
                return
        raise Violation(
            f"no progress {PEACE_MILLISECONDS:.0f} ms after everything was healed: {self._describe_state()}"
        )

    def _propose_probe_write(self, node: SimulatedMember, written: set[int], requested: set[int]) -> None:
        def on_result(result: ApplyResult | ProposalFailure) -> None:
            if isinstance(result, ApplyResult):
                written.add(node.number)
            else:
                requested.discard(node.number)

        command = WriteCommand(round(self.world.now), [Change(f"peace/{node.number}", (b"now",))])
        node.do(lambda: node.member.propose(command, on_result))

    def _run_checks(self) -> None:
        self._check_logs_match()
        model = replay(self.safety.committed, self.safety.first)
        self.tally["proposal repeated in the log"] += model.repeated
        leader = self.leader()
        assert leader is not None, "the group has recovered"
        for number in leader.member.replica.raft.config.members:
            check_final_state(model, number, self.nodes[number].member.replica.machine)
        clients.check(self.operations, model)
        self.undecided += registers.check(self.operations)
        leases.check(self.renewals, self._expired)
        for number, watcher in enumerate(self._watchers):
            watching.check(number, watcher.stretches, model.events)

    def _check_logs_match(self) -> None:
        check_log_matching({number: node.member.replica.raft for number, node in self.nodes.items() if node.up})

    def _describe_state(self) -> str:
        parts = []
        for number, node in self.nodes.items():
            raft = node.member.replica.raft if node.up else None
            description = (
                f"{raft.role.value} of term {raft.term}, log {raft.log.last_index}/{raft.log.commit}"
                if raft
                else "down"
            )
            parts.append(f"{number}: {description}")
        return "; ".join(parts)


@contextmanager
def _limit_cached_replies(count: int) -> Iterator[None]:
    """Within this context members store only ``count`` replies to proposals."""
    usual, reply_cache.MAX_CACHED_REPLIES = reply_cache.MAX_CACHED_REPLIES, count
    try:
        yield
    finally:
        reply_cache.MAX_CACHED_REPLIES = usual
