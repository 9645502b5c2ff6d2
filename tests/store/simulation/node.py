"""One member on its own simulated machine: a disk, a clock that is slightly fast or slow, and crashes at any moment."""

from collections.abc import Callable, Coroutine
from functools import partial
from typing import Any

from actors import Ref, Tell
from orchestrator.store.mvcc.watch import WatchRegistry
from orchestrator.store.raft.ready import Ready
from orchestrator.store.raft.settings import RaftSettings
from orchestrator.store.replication.member import StoreMember
from orchestrator.store.replication.replica import AppliedEntries, Replica
from orchestrator.store.replication.wire import MemberMessage
from tests.store.simulation.disk import DiskDelay, SimulatedLog
from tests.store.simulation.software import StoreVersion
from tests.store.simulation.world import EPOCH_MILLISECONDS, World

TICK_MILLISECONDS = 50.0
ELECTION_TICKS = 10
LEASE_TICKS = 6
"""The longest safe read lease. 6 ticks of a slow leader's clock are 360 ms. A follower elects nobody for at least 9
ticks, which are 375 ms on a fast clock."""
EXPIRE_MILLISECONDS = 300.0
MAX_SKEW = 1.2
"""How much faster or slower than real time a clock may run."""


class _ObservedMember(StoreMember):
    """A member that reports what it has applied."""

    observe: Callable[[AppliedEntries], None]
    extended: Callable[[int, int], None]
    restored: Callable[[], None]

    def _on_entries_applied(self, ready: Ready, done: AppliedEntries) -> None:
        self.observe(done)
        super()._on_entries_applied(ready, done)

    def _renew_lease(self, lease_id: int) -> int:
        ttl = super()._renew_lease(lease_id)
        if ttl:
            self.extended(lease_id, ttl)
        return ttl

    def _on_restored(self) -> None:
        self.restored()
        super()._on_restored()


class SimulatedMember:
    """A store member with a simulated disk and clock. It reports events through callbacks: ``applied`` (node, applied
    entries), ``extended`` (node, lease, milliseconds), ``led`` (node) when the member has become leader,
    ``deliver_frame`` (subscriber, frame) for a frame of a watch."""

    def __init__(
        self,
        world: World,
        number: int,
        founders: tuple[int, ...],
        software: StoreVersion,
        *,
        leases: bool,
        send: Callable[[MemberMessage], None],
        applied: Callable[[SimulatedMember, AppliedEntries], None],
        extended: Callable[[SimulatedMember, int, int], None],
        led: Callable[[SimulatedMember], None],
        deliver_frame: Callable[[Ref[Any], Tell], bool],
    ) -> None:
        rng = world.random
        self.number = number
        self.software = software
        self.log = SimulatedLog(rng, world.tally, software.format)
        self.life = 0
        self.up = False
        self.paused = False
        self.snapshot_due = False
        self._world = world
        self._founders = founders if number in founders else ()
        self._leases = leases
        self._send = send
        self._on_applied = applied
        self._on_lease_extended = extended
        self._on_elected = led
        self._deliver_frame = deliver_frame
        self._rate = rng.choice([1 / MAX_SKEW, MAX_SKEW, rng.uniform(1 / MAX_SKEW, MAX_SKEW)])
        if abs(self._rate - 1) > 0.02:
            world.tally.happened("fast clock" if self._rate > 1 else "slow clock")
        self._offset = rng.uniform(0.0, 1000.0)
        self._append_bytes = rng.choice([1, 1, 500, 1 << 20])
        self._retained_entries = rng.choice([4, 30, 1000])
        self._coroutine: Coroutine[DiskDelay, None, None] | None = None
        self._work_pending = False
        self._backlog: list[Callable[[], None]] = []
        self._last_led_term = 0
        self.member: _ObservedMember

    @property
    def ready(self) -> bool:
        return self.up and not self.paused

    def seconds(self) -> float:
        return self._offset + self._world.now * self._rate / 1000

    def milliseconds(self) -> int:
        return EPOCH_MILLISECONDS + round(self._world.now)

    # Start, crash and pause

    def start(self) -> None:
        """Start the member from its log. Raises ``UnknownFormat`` if a newer version has written the log."""
        self.life += 1
        self._work_pending = False
        settings = RaftSettings(
            self.number,
            self._founders,
            self._world.random.randrange,
            ELECTION_TICKS,
            heartbeat_ticks=2,
            append_bytes=self._append_bytes,
            lease_ticks=LEASE_TICKS if self._leases else 0,
        )
        self._replica = Replica(self.log, settings, self._send, retained_entries=self._retained_entries)
        self.watches = WatchRegistry(self._deliver_frame, partial(self._schedule_watch_retry, self.life))
        self.member = _ObservedMember(
            self._replica,
            send=self._send,
            now=self.seconds,
            name=f"{self.number}.{self.life}",
            watches=self.watches,
            tick_seconds=TICK_MILLISECONDS / 1000,
        )
        self.log.software = self.software.format
        self.member.restored = lambda: self._world.tally.happened("snapshot installed")
        self.member.observe = lambda entries: self._on_applied(self, entries)
        self.member.extended = lambda lease, ttl: self._on_lease_extended(self, lease, ttl)
        self._coroutine = self._open_member()
        self._step_coroutine(self.life)

    def crash(self) -> None:
        if self._coroutine is not None:
            self._coroutine.close()
            self._coroutine = None
        self.up = self.paused = False
        self.life += 1
        self._backlog.clear()
        self.log.crash()

    def pause(self) -> None:
        self.paused = True

    def resume(self) -> None:
        self.paused = False
        backlog, self._backlog = self._backlog, []
        self._world.random.shuffle(backlog)  # inputs of different connections and of the clock have no fixed order
        for action in backlog:
            action()

    # Inputs

    def receive(self, message: MemberMessage) -> None:
        if self.paused:
            self._backlog.append(lambda: self.receive(message))
        elif self.up:
            self.member.receive(message)
            self.kick()

    def do(self, action: Callable[[], None]) -> None:
        """Call ``action`` on the member: at once, after its pause, or never if the member is down."""
        if not self.up:
            return
        if self.paused:
            self._backlog.append(lambda: self.do(action))
            return
        action()
        self.kick()

    def kick(self) -> None:
        if self._coroutine is not None:
            self._work_pending = True
        elif self.up:
            self._coroutine = self._process_until_idle()
            self._step_coroutine(self.life)

    # Time

    def _on_tick_timer(self, life: int) -> None:
        if life == self.life:
            self.do(self.member.process_due_ticks)
            self._world.after(TICK_MILLISECONDS / self._rate, self._on_tick_timer, life)

    def _on_expiry_timer(self, life: int) -> None:
        if life == self.life:
            self.do(lambda: self.member.expire_leases(self.milliseconds()))
            self._world.after(EXPIRE_MILLISECONDS, self._on_expiry_timer, life)

    def _schedule_watch_retry(self, life: int, seconds: float) -> None:
        def retry() -> None:
            if life == self.life:
                self.do(self.watches.retry_stalled)

        self._world.after(seconds * 1000, retry)

    # The one task

    async def _open_member(self) -> None:
        await self.member.open()
        self.up = True
        self._world.after(self._world.random.random() * TICK_MILLISECONDS, self._on_tick_timer, self.life)
        self._world.after(EXPIRE_MILLISECONDS, self._on_expiry_timer, self.life)

    async def _process_until_idle(self) -> None:
        busy = True
        while busy:
            busy = await self.member.process_ready()
            raft = self._replica.raft
            if self.member.is_leader and raft.term != self._last_led_term:
                self._last_led_term = raft.term
                self._on_elected(self)
            if self.snapshot_due and self._replica.applied > 0 and not self._replica.is_restoring:
                self.snapshot_due = False
                await self._replica.take_snapshot()

    def _step_coroutine(self, life: int) -> None:
        if life != self.life:
            return
        if self.paused:
            self._backlog.append(lambda: self._step_coroutine(life))
            return
        coroutine = self._coroutine
        assert coroutine is not None
        try:
            wait = coroutine.send(None)
        except StopIteration:
            self._coroutine = None
            if self._work_pending:
                self._work_pending = False
                self.kick()
        else:
            self._world.after(wait.milliseconds, self._step_coroutine, life)
