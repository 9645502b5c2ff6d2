"""The cluster of a scenario: one control plane, or three that share a log. Machines can fail and return."""

import asyncio
from collections import Counter

from actors import Clock
from actors.clock import LoopClock
from actors.patterns.tasks import RequestTasks
from actors.remoting.security import Secret
from actors.system import Tap
from actors.testing.network import MemoryNetwork
from orchestrator.cluster.membership import PeerTransportConfig, format_system_name
from orchestrator.embedding import faults
from orchestrator.embedding.cluster import Cluster
from orchestrator.embedding.faults import Fault
from orchestrator.embedding.injection.disk import SimulatedDisk
from orchestrator.embedding.members import Membership
from orchestrator.embedding.runtime import EmbeddedRuntime
from orchestrator.embedding.verbs import get_runtime
from orchestrator.kubelet.runtime.behaviour import Behaviour, Rule
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from orchestrator.testing.swarm.scenario import NODE_CPU, Scenario, node_count

SECRET = Secret(b"the members of a swarm's cluster")
TICK_SECONDS = 0.2
"""Length of a Raft tick. It is longer than in production, so that simulations have fewer events."""
SEED_MULTIPLIER = 8
"""The multiplier that combines a scenario's seed, a member's number and its start count into one seed."""


class MemberRuntime(EmbeddedRuntime):
    cluster: MemberCluster

    async def _start_components(self) -> None:
        self.node_factory.simulation.latency_seconds = self.cluster.latency_seconds
        await super()._start_components()


class MemberCluster(Cluster):
    """One control plane with its nodes, whose runtimes take up to ``latency_seconds`` for an operation."""

    _runtime_type = MemberRuntime
    latency_seconds = 0.0


class SwarmCluster:
    """The control planes of a scenario.

    ``members`` holds the running ones by number; a lone control plane has the number 0. The simulated user sends its
    requests to the member ``current_member``.
    """

    def __init__(self, scenario: Scenario, tap: Tap | None = None) -> None:
        self._scenario = scenario
        self._tap = tap
        self._numbers = list(range(1, scenario.members + 1)) if scenario.members > 1 else [0]
        self._network = MemoryNetwork(scenario.seed)
        self._disks = {number: SimulatedDisk() for number in self._numbers}
        self._starts = Counter[int]()
        self._starting = RequestTasks()
        self._isolated = 0
        self._contact = 0
        self._past_counts: Counter[str] = Counter()
        self.members: dict[int, Cluster] = {}

    async def __aenter__(self) -> SwarmCluster:
        self.clock: Clock = LoopClock(asyncio.get_running_loop())
        await asyncio.gather(*map(self._start_member, self._numbers))
        return self

    async def __aexit__(self, *error: object) -> None:
        await self._starting.close()
        await asyncio.gather(*map(self._stop_member, list(self.members)))

    # The member that the user calls

    @property
    def current_member(self) -> Cluster:
        running = sorted(self.members)
        return self.members[running[self._contact % len(running)]]

    def switch_member(self) -> None:
        """Send the simulated user's requests to the next running member from now on."""
        self._contact += 1

    def list_killable_actors(self) -> list[tuple[int, str]]:
        """Member and path of every actor that a fault may kill."""
        return [
            (number, path)
            for number, member in sorted(self.members.items())
            for path in member.system.cells
            if path and path != "faults"
        ]

    def runtimes(self) -> dict[str, SimulatedRuntime]:
        return {
            name: runtime
            for member in self.members.values()
            for name, runtime in get_runtime(member).node_factory.simulation.runtimes.items()
        }

    def logs(self) -> list[SimulatedDisk]:
        return list(self._disks.values())

    def leaders(self, part: str) -> list[int]:
        """The members that run the elected leader of the component ``part``. There should be at most one."""
        path = f"control-plane/{part}/leader"
        return [number for number, member in sorted(self.members.items()) if path in member.system.cells]

    def count_faults(self) -> Counter[str]:
        """How often each fault was injected, and how often each of its effects occurred."""
        return sum((member.counts for member in self.members.values()), self._past_counts)

    # Faults

    async def inject_fault(self, fault: Fault) -> None:
        """Inject ``fault`` at the members whose nodes it names, or at all."""
        for member in list(self.members.values()):
            if (member_fault := _restrict_to_nodes(fault, member.node_names())) is not None:
                await member.do(member_fault)

    async def kill(self, number: int, path: str) -> None:
        if number in self.members:
            await self.members[number].do(faults.Kill(path))

    async def crash_after_write(self, number: int, path: str, user: str) -> None:
        await self.members[number].do(faults.CrashAfterWrite(path, user))

    def are_all_members_connected(self) -> bool:
        """Whether all members run and are connected, so that one may fail."""
        return len(self.members) == len(self._numbers) and not self._isolated

    async def power_off_member(self, number: int) -> None:
        """Cut the power of a member's machine and its nodes. Its disk is kept."""
        self._partition_member(number)
        self._network.reset(format_system_name(number))
        member = self.members.pop(number)
        for runtime in get_runtime(member).node_factory.simulation.runtimes.values():
            runtime.power_off()
        self._past_counts += member.counts
        self._past_counts["member lost"] += 1
        await member.__aexit__(None, None, None)
        self._restore_links()

    def isolate(self, number: int) -> None:
        """Disconnect a member from the others."""
        self._partition_member(number)
        self._past_counts["member severed"] += 1

    def reconnect(self) -> None:
        """Reconnect all members, and restart those without power."""
        self._restore_links()
        starting = {task.get_name() for task in self._starting}
        for number in self._numbers:
            if number not in self.members and str(number) not in starting:
                self._starting.start(self._start_member(number), str(number))

    async def wait_until_started(self) -> None:
        """Wait until all restarted members run."""
        await asyncio.gather(*self._starting)

    def _partition_member(self, number: int) -> None:
        self._isolated = number
        others = [format_system_name(other) for other in self._numbers if other != number]
        self._network.partition([format_system_name(number)], others)

    def _restore_links(self) -> None:
        self._isolated = 0
        self._network.heal()

    async def _start_member(self, number: int) -> None:
        start = self._starts[number]
        self._starts[number] += 1
        seed = (self._scenario.seed * SEED_MULTIPLIER + number) * SEED_MULTIPLIER + start
        nodes = node_count(self._scenario.nodes, len(self._numbers), number)
        seat = self._build_membership(number)
        member = MemberCluster(nodes, cpu=NODE_CPU, tap=self._tap, seat=seat, seed=seed if number else None)
        member.latency_seconds = self._scenario.latency_seconds
        await member.__aenter__()
        start_seconds = self._scenario.start_seconds
        member.behave(
            Rule(Behaviour(run_seconds=2.0, start_seconds=start_seconds), label="batch.kubernetes.io/job-name"),
            Rule(Behaviour(start_seconds=start_seconds, jitter_seconds=start_seconds)),
        )
        self.members[number] = member

    def _build_membership(self, number: int) -> Membership:
        if not number:
            return Membership(disk=self._disks[0])
        members = {member_number: f"tcp://{format_system_name(member_number)}:1" for member_number in self._numbers}
        peering = PeerTransportConfig(self._network.host(format_system_name(number)), SECRET, TICK_SECONDS)
        return Membership(number, members, peering, self._disks[number])

    async def _stop_member(self, number: int) -> None:
        await self.members[number].__aexit__(None, None, None)


def _restrict_to_nodes(fault: Fault, node_names: list[str]) -> Fault | None:
    """The part of ``fault`` that concerns the nodes ``node_names``."""
    match fault:
        case faults.PowerOff(node=name) | faults.PowerOn(node=name) | faults.ClockSkew(node=name):
            return fault if name in node_names else None
        case faults.Partition(nodes=names):
            local_names = tuple(name for name in names if name in node_names)
            return faults.Partition(local_names) if local_names else None
    return fault
