"""One run: three members with clients and watchers, one fault, and the checks afterwards."""

import asyncio
import random
from dataclasses import dataclass
from pathlib import Path

from tests.store.checks import Violation
from tests.store.members import final_history
from tests.store.members.clients import PREFIX, RecordingClient, milliseconds
from tests.store.members.faults import FaultKind
from tests.store.members.gateway_client import revision_of, to_base64
from tests.store.members.member_group import NUMBERS, MemberGroup
from tests.store.members.watchers import RecordingWatcher
from tests.store.simulation.clients import Operation

CLIENTS = 6
BEFORE_SECONDS = 0.5, 1.0
AFTER_SECONDS = 0.7
SERVICE_SECONDS = 20.0
"""Maximum time after the repair until each member accepts a write, and until every watcher has received it."""
PREFIXES = PREFIX, PREFIX, "k/0", "k/1"
"""The key prefix of each watcher."""
MARKER = -1
"""The client number of the writes that every watcher receives."""


@dataclass(frozen=True, slots=True)
class RunResult:
    """The result of one run. ``recovery`` is the time in seconds from the fault to the first acknowledgement of a write
    that was sent after it; None if there was none."""

    kind: str
    operations: int
    unknown: int
    writes: int
    recovery: float | None
    undecided: int

    def line(self) -> str:
        recovery = f"served again after {self.recovery:.2f} s" if self.recovery is not None else "not served meanwhile"
        return (
            f"{self.kind}: {self.operations} operations, {self.unknown} without an answer,"
            f" {self.writes} writes acknowledged, {recovery}"
        )


async def run_scenario(seed: int, kind: FaultKind, folder: Path, authority: Path) -> RunResult:
    """Start three members, inject one fault and check the results. Raises ``Violation`` if a guarantee is broken."""
    group = MemberGroup(seed, folder, authority, disks=kind.disk)
    try:
        await group.open()
        return await _Scenario(seed, kind, group).run()
    finally:
        group.close()


class _Scenario:
    def __init__(self, seed: int, kind: FaultKind, group: MemberGroup) -> None:
        self._rng = random.Random(f"life {seed}")
        self._kind = kind
        self._group = group
        self._count = 0
        hosts = [group.hosts[number] for number in NUMBERS]
        self._operations: list[Operation] = []
        self._clients = [
            RecordingClient(number, self._shuffle_hosts(hosts), self._derive_rng(), self._operations)
            for number in range(CLIENTS)
        ]
        self._watchers = [RecordingWatcher(self._shuffle_hosts(hosts), prefix) for prefix in PREFIXES]

    def _shuffle_hosts(self, hosts: list[str]) -> list[str]:
        return self._rng.sample(hosts, len(hosts))

    def _derive_rng(self) -> random.Random:
        return random.Random(self._rng.getrandbits(64))

    async def run(self) -> RunResult:
        group, rng = self._group, self._rng
        await self._wait_until_writable()
        async with asyncio.TaskGroup() as tasks:
            watching = [tasks.create_task(watcher.run()) for watcher in self._watchers]
            running = [tasks.create_task(client.run()) for client in self._clients]
            await asyncio.sleep(rng.uniform(*BEFORE_SECONDS))
            leader = await group.leader()
            others = [number for number in NUMBERS if number != leader]
            began = milliseconds()
            await self._kind.fault(group, leader if self._kind.leader else rng.choice(others), rng)
            group.heal()
            await asyncio.sleep(AFTER_SECONDS)
            for client in self._clients:
                client.stopped = True
            await asyncio.wait(running)
            revision = await self._wait_until_writable()
            await self._wait_for_watchers(revision)
            for task in watching:
                task.cancel()
        return await self._check_results(began, revision)

    async def _wait_until_writable(self) -> int:
        """Wait until a write through each member succeeds. Returns the revision of the last one."""
        revision = 0
        for number in NUMBERS:
            try:
                async with asyncio.timeout(SERVICE_SECONDS):
                    while True:
                        if revision := await self._write_marker(number):
                            break
                        await asyncio.sleep(0.05)
            except TimeoutError as error:
                state = self._group.processes[number].describe_state()
                raise Violation(f"member {number} took no write for {SERVICE_SECONDS} s; it {state}") from error
        return revision

    async def _write_marker(self, member: int) -> int:
        """Write keys with the prefix of each watcher. Returns the revision, or 0 without an answer."""
        self._count += 1
        keys = tuple(dict.fromkeys(prefix if prefix != PREFIX else f"{PREFIX}0" for prefix in PREFIXES))
        values = tuple(f"mark {self._count} of {key}".encode() for key in keys)
        operation = Operation(MARKER, "txn", keys, values, (None,) * len(keys), milliseconds())
        self._operations.append(operation)
        pairs = [
            {"key": to_base64(key.encode()), "value": to_base64(value)} for key, value in zip(keys, values, strict=True)
        ]
        response = await self._group.ask(member, "kv/txn", {"success": [{"request_put": pair} for pair in pairs]})
        if response is None:
            return 0
        operation.ended, operation.revision = milliseconds(), revision_of(response)
        operation.results = [("DONE", operation.revision, None)] * len(keys)
        return operation.revision

    async def _wait_for_watchers(self, revision: int) -> None:
        for number, watcher in enumerate(self._watchers):
            try:
                async with asyncio.timeout(SERVICE_SECONDS):
                    await watcher.reached(revision)
            except TimeoutError as error:
                raise Violation(
                    f"watcher {number}, which began {watcher.begun} times, "
                    f"received events up to {watcher.stretch.end} of"
                    f" {revision} after {SERVICE_SECONDS} s"
                ) from error

    async def _check_results(self, began: float, revision: int) -> RunResult:
        models = [await final_history.read_history(self._group.hosts[number], PREFIX, revision) for number in NUMBERS]
        for watcher in self._watchers:
            watcher.cut(revision)
        refused = [value for client in self._clients for value in client.refused]
        undecided = final_history.check_history(self._operations, refused, self._watchers, models)
        answered = [operation for operation in self._operations if operation.ended is not None]
        writes = [operation for operation in answered if operation.what != "read"]
        ends = [operation.ended for operation in writes if operation.ended is not None and operation.began > began]
        return RunResult(
            self._kind.name,
            len(self._operations),
            len(self._operations) - len(answered),
            len(writes),
            (min(ends) - began) / 1000 if ends else None,
            undecided,
        )
