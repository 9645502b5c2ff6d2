"""What the simulated nodes of a process share: behaviours, addresses, and one heap of timers."""

import asyncio
import contextvars
import heapq
import random
from collections.abc import Callable, Coroutine
from ipaddress import IPv4Address, IPv4Network
from sys import intern
from typing import Any, Protocol

from actors import Clock, Handle
from actors.patterns.tasks import BackgroundTasks
from orchestrator.kubelet.runtime.behaviour import Behaviour, Behaviours, Rule
from orchestrator.kubelet.runtime.errors import ImageFailure, never_pull_error
from orchestrator.kubelet.runtime.notices import RunRecord
from orchestrator.kubelet.runtime.runtime import ContainerRole, MachineInfo
from orchestrator.kubelet.runtime.simulated_log import SimulatedLog
from orchestrator.kubelet.runtime.stage import Stage

KILLED_EXIT_CODE = 137
FIRST_ADDRESS = (10 << 24) | (64 << 16) | 1
ADDRESS_COUNT = (1 << 22) - 2
"""Simulated pods get the four million addresses of 10.64.0.0/10 in turn."""
IPV6_PREFIX = "fd00:10:64::"
NODE_ADDRESSES = 256
"""The size of a node's range, as kube-controller-manager assigns it."""
MAX_MEMBERS = 8
"""Each of several control planes of a cluster assigns its own eighth of the addresses, so that they stay unique."""
DEFAULT_MACHINE = MachineInfo(
    cpu_millis=32_000, memory_bytes=256 * 1024**3, storage_bytes=1024**4, runtime_version="simulated://1.0"
)


def format_container_id(pod_uid: str, name: str, attempt: int) -> str:
    return f"{pod_uid}.{name}.{attempt}"


class NotifyingRuntime(Protocol):
    """A runtime whose ``notify_all_pods`` reports all of its pods as changed."""

    def notify_all_pods(self) -> None: ...


class SimulatedWorld:
    """What the simulated nodes of a process share. ``member`` numbers several control planes from 1; 0: only one."""

    def __init__(
        self, clock: Clock, random: random.Random, behaviours: Behaviours | None = None, member: int = 0
    ) -> None:
        self.clock = clock
        self.random = random
        self._behaviours = behaviours or Behaviours()
        self.dual_stack = False
        """Whether pods have an IPv6 address too. Then each node has a range of its own, which its Node object names."""
        self._ranges = 0
        self.runtimes: dict[NotifyingRuntime, None] = {}
        """The runtimes of nodes with a running kubelet."""
        self.machine = DEFAULT_MACHINE
        """The capacity and software that nodes report if they are created from now on."""
        share = (ADDRESS_COUNT + 2) // MAX_MEMBERS
        self._address_count = share - 2 if member else ADDRESS_COUNT
        self._first_address = FIRST_ADDRESS + member % MAX_MEMBERS * share
        self._next_address_index = 0
        self.survivors: set[str] = set()
        """The uids of the pods that are yet to resume from their status."""
        self.inherited_addresses: set[str] = set()
        """The addresses that pods have brought along from another process."""
        self._timers: list[tuple[float, int, Callable[[], None]]] = []
        self._sequence = 0
        self._armed_for: float | None = None
        self._timer: Handle | None = None
        self.record = RunRecord()
        self._plays = BackgroundTasks()
        """The running coroutines that simulate containers."""
        self.labels: dict[str, dict[str, str]] = {}
        """Labels of the pods of all nodes, by pod uid.

        The following attributes are keyed by container id, ``<pod uid>.<...>``.
        """
        self.stages: dict[str, Stage] = {}
        """The controls of containers that a coroutine simulates."""
        self.from_logs: set[str] = set()
        """The containers whose termination message falls back to their log."""
        self.playing: dict[str, asyncio.Task[None]] = {}
        self.roles: dict[str, ContainerRole] = {}
        """The roles of init containers and sidecars."""
        self.logs: dict[str, SimulatedLog] = {}
        """The logs that were written or read."""
        self.batch_behaviours: dict[str, Behaviour] = {}
        """For containers that exit by themselves, the behaviour at their start. Later rules do not change their end."""
        self.commands: dict[str, tuple[str, ...]] = {}
        """The commands of the init containers and of the containers of Jobs, which end even without a rule."""
        self.crash_reports: dict[str, Callable[[], None]] = {}
        """For containers that are to exit with an error, the function that counts their rule as used."""
        self.memory_limits: dict[str, int] = {}
        self.used: dict[str, tuple[float, float]] = {}
        """For containers with a usage curve: when usage was last read, and the CPU nanoseconds until then."""

    @property
    def behaviours(self) -> Behaviours:
        return self._behaviours

    @behaviours.setter
    def behaviours(self, behaviours: Behaviours) -> None:
        """Replace the rules. All kubelets check their pods at once."""
        self._behaviours = behaviours
        for runtime in self.runtimes:
            runtime.notify_all_pods()

    def inherit_pod(self, uid: str, address: str) -> None:
        """Let a pod of another process resume. Call this for all such pods before any node starts a new pod."""
        self.survivors.add(uid)
        if address:
            self.inherited_addresses.add(intern(address))

    def fail_pull(self, rule: Rule, image: str, policy: str = "") -> ImageFailure:
        """Count a rule with ``pull_error`` as used, and return its error."""
        self._behaviours.on_use(rule)
        if policy == "Never":
            return never_pull_error(image)
        return ImageFailure("ErrImagePull", f'failed to pull image "{image}": {rule.behaviour.pull_error}')

    def start_coroutine(self, coroutine: Coroutine[Any, Any, None], name: str) -> asyncio.Task[None]:
        """Run the coroutine of a container as a task of no actor, because containers outlive their kubelet."""
        return contextvars.Context().run(self._plays.start, coroutine, f"container {name}")

    def forget_container(self, container_id: str) -> None:
        for table in (
            self.stages,
            self.roles,
            self.memory_limits,
            self.used,
            self.batch_behaviours,
            self.commands,
            self.crash_reports,
        ):
            if container_id in table:
                del table[container_id]
        self.from_logs.discard(container_id)
        if container_id in self.logs:
            self.logs.pop(container_id).close(KILLED_EXIT_CODE)
        if container_id in self.playing:
            self.playing.pop(container_id).cancel()

    async def cancel_coroutines(self) -> None:
        """Cancel all coroutines that simulate containers, and the timer."""
        await self._plays.close()
        self.close()

    def allocate_pod_range(self) -> IPv4Network:
        """The addresses for the pods of one more node. They repeat after 16,384 nodes."""
        number = self._ranges % ((self._address_count + 2) // NODE_ADDRESSES)
        self._ranges += 1
        return IPv4Network((self._first_address - 1 + number * NODE_ADDRESSES, 24))

    def ipv6_of(self, address: str) -> str:
        """The IPv6 address of a pod, whose last 32 bits are its IPv4 ``address``."""
        high, low = divmod(int(IPv4Address(address)), 1 << 16)
        return f"{IPV6_PREFIX}{high:x}:{low:x}"

    def allocate_address(self) -> str:
        while True:
            number = self._first_address + self._next_address_index
            self._next_address_index = (self._next_address_index + 1) % self._address_count
            address = f"{number >> 24}.{number >> 16 & 255}.{number >> 8 & 255}.{number & 255}"
            if address not in self.inherited_addresses:
                return intern(address)

    def call_later(self, seconds: float, function: Callable[[], None]) -> None:
        """Call ``function`` in ``seconds``. Calls for the same time keep their order."""
        self._sequence += 1
        due = self.clock.monotonic() + seconds
        heapq.heappush(self._timers, (due, self._sequence, function))
        self._arm_timer(due)

    def _arm_timer(self, due: float) -> None:
        if self._armed_for is not None and self._armed_for <= due:
            return
        self.close()
        self._armed_for = due
        self._timer = self.clock.call_later(max(due - self.clock.monotonic(), 0.0), self._fire_due_timers)

    def close(self) -> None:
        """Cancel the timer, so that no container changes by itself any more."""
        if self._timer is not None:
            self._timer.cancel()

    def _fire_due_timers(self) -> None:
        now = self.clock.monotonic()
        self._armed_for = None
        try:
            while self._timers and self._timers[0][0] <= now:
                heapq.heappop(self._timers)[2]()
        finally:  # An exception of one container's behaviour must not stop the other containers.
            if self._timers:
                self._arm_timer(self._timers[0][0])
