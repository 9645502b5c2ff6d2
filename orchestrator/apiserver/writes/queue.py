"""The queue of all writes: what is requested in one turn of the loop is prepared and committed together.

- **One write of a key at a time.** The next one starts when the one before it got its response, or left the queue.
  Updates that waited for the same key start together: each is made from the result of the one before, and all are
  committed in one proposal.
- If reading the store costs a message, a write is made from the last known value of its object (``last_value_cache``).
  That value may be out of date, so it is never a reason to refuse: the write starts again from a fresh read. A write
  that changes nothing keeps its result if a fresh read shows the same revision.
- A write that waits for an external service, such as a webhook, leaves the queue. When it returns, it goes on if its
  object is still at the revision that it saw; else it starts again.
- A heavy write, whose stages are too long for the event loop, leaves its batch but keeps its key. It continues in a
  batch of its own, whose stages run in a thread.
- Single requests do not wait behind bursts of bulk requests: single and bulk requests have separate queues (``Lane``).
  Each processes a bounded number of batches at a time; a batch is a group of writes that are committed together.
"""

import asyncio
from collections import deque
from collections.abc import Iterable, Sequence
from contextlib import nullcontext
from dataclasses import dataclass, field

from actors import Context
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.work_budget import BudgetSpent, WorkBudget
from orchestrator.apiserver.admission.prefetch import PrefetchRequest, build_prefetch_request, iter_prefetch_keys
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.storage import StoreClient
from orchestrator.apiserver.writes.commit import RETRY_SECONDS
from orchestrator.apiserver.writes.last_value_cache import LastValueCache
from orchestrator.apiserver.writes.no_op_cache import NoOpCache
from orchestrator.apiserver.writes.plan import is_too_large_for_loop
from orchestrator.apiserver.writes.stages import WritePipeline
from orchestrator.apiserver.writes.template_cache import WriteTemplateCache
from orchestrator.apiserver.writes.write import Operation, Write
from orchestrator.store.protocol import Value

PREPARE_SECONDS = 0.005
"""How long writes are prepared before other tasks of the loop run."""
MAX_BATCH_WRITES = 512
"""The maximum number of writes in one proposal. The store writes one proposal to disk while the next is prepared."""
MAX_BATCHES_IN_FLIGHT = 2
"""How many batches of one ``Lane`` may be in progress. More would only wait at the store, ahead of the batches of the
other lane."""
MAX_COALESCED_UPDATES = 128
"""The most updates of one object that are committed in one proposal."""
MAX_EXTERNAL_WAITS = 4096
"""The maximum number of writes that wait for external services. Further ones are refused with 429."""


class Lane:
    """A queue of waiting writes. Single requests and bulk requests each have their own lane."""

    __slots__ = ("batches_in_flight", "dispatch_scheduled", "prepare_lock", "ready", "waiting")

    def __init__(self) -> None:
        self.waiting: deque[Write] = deque()
        self.ready: deque[Write] = deque()
        """Writes whose turn has come, because the previous write of their key has ended."""
        self.batches_in_flight = 0
        """The number of batches in progress."""
        self.dispatch_scheduled = False
        """Whether ``WriteQueue._start_batch`` is already scheduled for this lane."""
        self.prepare_lock = asyncio.Lock()
        """Held while a batch is prepared, because interleaving two batches would delay both."""


@dataclass(slots=True)
class BatchOutcome:
    """The writes of a batch after their stages."""

    prepared: list[Write] = field(default_factory=list)
    """The writes that are ready for the commit."""
    retries: list[Write] = field(default_factory=list)
    """The writes that start again from a fresh read."""
    unconfirmed: list[Write] = field(default_factory=list)
    """The writes that change nothing in the last known value, which a fresh read has to confirm."""
    suspended: list[Write] = field(default_factory=list)
    """The writes that wait for an external service."""
    heavy: list[Write] = field(default_factory=list)
    """The writes that continue in a thread."""


class WriteQueue:
    """The write queue of a server. It needs no size limit, because each caller waits for its responses."""

    def __init__(
        self,
        context: Context,
        stages: WritePipeline,
        templates: WriteTemplateCache,
        no_ops: NoOpCache,
        last_values: LastValueCache,
        mirror: ObjectMirror,
        storage: StoreClient,
        *,
        coalesces_updates: bool = True,
    ) -> None:
        """Create the queue. ``coalesces_updates`` says whether the store commits several updates of one object
        together."""
        self._coalesces_updates = coalesces_updates
        self._stages = stages
        self._templates = templates
        self._no_ops = no_ops
        self._last_values = last_values
        self._mirror = mirror
        self._storage = storage
        self._clock = context.clock
        self._start_task = context.task
        self._log = context.log
        self._single_lane = Lane()
        self._bulk_lane = Lane()
        self._waiters_by_key: dict[str, deque[Write] | None] = {}
        """The keys with a write in progress, each with the writes that wait for it."""
        self._extra_key_holders: dict[str, int] = {}
        """For each key that several updates hold together: the number of these updates, minus one."""
        self._external_waits = 0

    def put(self, writes: Iterable[Write], *, single: bool) -> None:
        """Enqueue the writes. The response to each write goes to its ``collector``."""
        lane = self._single_lane if single else self._bulk_lane
        lane.waiting.extend(writes)
        self._schedule_dispatch(lane)

    def _schedule_dispatch(self, lane: Lane) -> None:
        if (
            not lane.dispatch_scheduled
            and lane.batches_in_flight < MAX_BATCHES_IN_FLIGHT
            and (lane.waiting or lane.ready)
        ):
            lane.dispatch_scheduled = True
            self._start_task(self._start_batch(lane), "writes")

    async def _start_batch(self, lane: Lane) -> None:
        """Run the writes that arrive in this turn of the event loop. Those that do not fit go into the next batch."""
        await asyncio.tasks.sleep(0)
        lane.dispatch_scheduled = False
        if batch := self._dequeue_batch(lane):
            lane.batches_in_flight += 1
            self._schedule_dispatch(lane)
            await self._run_batch(lane, batch)

    def _dequeue_batch(self, lane: Lane) -> list[Write]:
        """Dequeue the next group of writes to commit together. A write whose key is in use waits for that key."""
        batch: list[Write] = []
        keys, ready, waiting = self._waiters_by_key, lane.ready, lane.waiting
        while ready and len(batch) < MAX_BATCH_WRITES:
            batch.append(ready.popleft())
        while waiting and len(batch) < MAX_BATCH_WRITES:
            write = waiting.popleft()
            key = write.queue_key = write.key
            if key[-1] == "/":  # the object's name is yet to be generated
                batch.append(write)
            elif key not in keys:
                keys[key] = None
                batch.append(write)
            else:
                waiters = keys[key]
                if waiters is None:
                    waiters = keys[key] = deque()
                waiters.append(write)
        return batch

    def _release_key(self, key: str) -> None:
        """Release the key, so that the next write that waits for it can start."""
        if key[-1] == "/":
            return
        if key in self._extra_key_holders:
            self._extra_key_holders[key] -= 1
            if not self._extra_key_holders[key]:
                del self._extra_key_holders[key]
            return
        waiters = self._waiters_by_key[key]
        if not waiters:
            del self._waiters_by_key[key]
            return
        next_write = waiters.popleft()
        lane = self._single_lane if next_write.single else self._bulk_lane
        lane.ready.append(next_write)
        if self._coalesces_updates and waiters and next_write.plan.can_chain:
            self._coalesce_waiting_updates(key, next_write, waiters, lane)
        self._schedule_dispatch(lane)

    def _coalesce_waiting_updates(self, key: str, first: Write, waiters: deque[Write], lane: Lane) -> None:
        """Let the updates that wait for the key start together with the first one."""
        count = 0
        reply = self._storage.get_nowait((key,))
        current = self._last_values.get(key) if reply is None else reply.values[0]
        while (
            waiters
            and waiters[0].plan.can_chain
            and waiters[0].single is first.single
            and not is_too_large_for_loop(waiters[0], current)
            and count < MAX_COALESCED_UPDATES
        ):
            lane.ready.append(waiters.popleft())
            count += 1
        if count:
            self._extra_key_holders[key] = count

    async def _run_batch(self, lane: Lane, batch: list[Write]) -> None:
        """Process the writes of a batch. Returns when each write has its response or has left the batch."""
        try:
            while batch:
                if batch := await self._prepare_and_commit(lane, batch):
                    batch = self._detach_heavy_writes(batch)
        finally:
            lane.batches_in_flight -= 1
        self._schedule_dispatch(lane)

    def _detach_heavy_writes(self, writes: list[Write]) -> list[Write]:
        """Start a batch for the heavy writes of each key. Returns the other writes."""
        by_key: dict[str | int, list[Write]] = {}
        for position, write in enumerate(writes):
            if write.is_heavy:
                by_key.setdefault(position if write.queue_key[-1] == "/" else write.queue_key, []).append(write)
        for batch in by_key.values():
            self._start_task(self._run_heavy_batch(batch), "heavy write")
        return [write for write in writes if not write.is_heavy]

    async def _run_heavy_batch(self, batch: list[Write]) -> None:
        while batch:
            batch = await self._prepare_and_commit(None, batch)

    async def _prepare_and_commit(self, lane: Lane | None, batch: list[Write]) -> list[Write]:
        """Prepare and commit. Returns the writes that need another round. Heavy writes have no ``lane``."""
        # copied now: a write that leaves the queue may re-enter it with another key before this round ends
        keys = [write.queue_key for write in batch]
        outcome = BatchOutcome()
        retries = outcome.retries
        try:
            await self._load_current_values(batch)
            async with lane.prepare_lock if lane is not None else nullcontext():
                await self._prepare_batch(batch, outcome, in_thread=lane is None)
            retries += await self._stages.charge_and_commit(outcome.prepared)
        except Exception as bug:
            self._log.exception("a round of writes failed", writes=len(batch))
            retries.clear()
            outcome.unconfirmed.clear()
            suspended_ids = set(map(id, outcome.suspended + outcome.heavy))
            for write in batch:
                if id(write) not in suspended_ids and write.is_pending:
                    write.reject(errors.internal(str(bug)))
        for write in retries:
            write.restart()
        retries += outcome.unconfirmed + outcome.heavy
        retry_ids = set(map(id, retries))
        for write, key in zip(batch, keys, strict=True):
            if id(write) not in retry_ids:
                self._release_key(key)
        return retries

    async def _load_current_values(self, batch: Sequence[Write]) -> None:
        """Give each write its current object: a fresh one, or at the first attempt the last known value."""
        keys_to_read: dict[str, None] = {}
        needs: dict[PrefetchRequest | None, None] = {}
        uncached_writes: list[Write] = []
        is_store_local = self._storage.is_local
        for write in batch:
            write.attempts += 1
            dry_run = write.call.options.dry_run
            if not write.action.creates or dry_run or (write.attempts > 1 and not write.key.endswith("/")):
                value = None if is_store_local or write.attempts > 1 or dry_run else self._last_values.get(write.key)
                if value is None:
                    keys_to_read[write.key] = None
                    uncached_writes.append(write)
                else:
                    write.current = value
            if write.action.operation is not Operation.DELETE:
                needs[build_prefetch_request(write.call)] = None
        for need in needs:
            if need is not None:
                keys_to_read.update(dict.fromkeys(iter_prefetch_keys(self._mirror, need)))
        if not keys_to_read:
            return
        values_by_key: dict[str, Value] = {}
        keys = list(keys_to_read)
        for value in (self._storage.get_nowait(keys) or await self._storage.get(keys)).values:
            if value is not None:
                values_by_key[value.key] = value
                if not is_store_local:
                    self._last_values.put(value)
                self._mirror.put(value.key, value.parts, value.mod_revision)
        for write in uncached_writes:
            write.set_fresh_value(values_by_key.get(write.key))

    async def _prepare_batch(self, batch: Sequence[Write], outcome: BatchOutcome, *, in_thread: bool) -> None:
        """Run the stages of each write, and enter the write in ``outcome`` unless it is refused."""
        prepared = outcome.prepared
        last_prepared: dict[str, Write] = {}  # for each key that several updates share, the last one prepared
        shared_keys = (
            {write.queue_key for write in batch} & self._extra_key_holders.keys() if self._extra_key_holders else None
        )
        monotonic = self._clock.monotonic
        slice_start = monotonic()
        for write in batch:
            if shared_keys and write.queue_key in last_prepared:
                write.chain_after(last_prepared[write.queue_key])
            try:
                if write.is_complete_no_op or self._no_ops.skip_stages(write):
                    self._sort_write(write, outcome, is_complete=True)
                elif in_thread:
                    self._sort_write(write, outcome, is_complete=await self._stages.run_heavy_stages(write))
                else:
                    self._prepare_on_loop(write, outcome)
            except errors.StatusError as error:
                if write.fresh or write.current is None:
                    write.reject(error)
                else:
                    outcome.retries.append(write)
            except Exception as bug:
                self._log.exception("a write handler failed", verb=str(write.call.verb), key=write.key)
                write.reject(errors.internal(str(bug)))
            if shared_keys and write.queue_key in shared_keys and prepared and prepared[-1] is write:
                last_prepared[write.queue_key] = write
            if monotonic() - slice_start >= PREPARE_SECONDS:
                await asyncio.tasks.sleep(0)
                slice_start = monotonic()

    def _prepare_on_loop(self, write: Write, outcome: BatchOutcome) -> None:
        """Run the stages of a write, unless the write is or turns out to be heavy. Raises ``StatusError``."""
        if write.is_heavy or is_too_large_for_loop(write, write.current):
            if write.predecessor is not None:
                write.restart()
        elif write.plan.template_spec is not None and self._templates.apply_template(write):
            outcome.prepared.append(write)
            return
        else:
            try:
                with WorkBudget():
                    is_complete = self._stages.run_inline_stages(write)
            except BudgetSpent:
                write.restart()
            else:
                self._sort_write(write, outcome, is_complete=is_complete)
                return
        write.is_heavy = True
        outcome.heavy.append(write)

    def _sort_write(self, write: Write, outcome: BatchOutcome, *, is_complete: bool) -> None:
        """Decide what follows the stages. A write that is not complete has stopped at an external service."""
        if not is_complete:
            if write.predecessor is not None:
                outcome.retries.append(write)  # an external service must not see an uncommitted object
            elif self._suspend_for_external_call(write):
                outcome.suspended.append(write)
        elif write.is_result_reliable:
            if write.change is None:
                self._no_ops.record_no_op(write)
            elif write.plan.template_spec is not None and not write.is_heavy:
                self._templates.record_template(write)
            else:
                self._no_ops.record_apply(write)
            self._stages.release_decoded_objects(write)
            outcome.prepared.append(write)
        elif write.predecessor is None:
            outcome.unconfirmed.append(write)
        else:
            outcome.retries.append(write)

    def _suspend_for_external_call(self, write: Write) -> bool:
        """Let the write wait for an external service. Meanwhile it holds neither its key, nor a place in the queue, nor
        a slot.

        Returns False if the write was refused, because too many writes are waiting, or because its object changes
        faster than it is admitted.
        """
        if self._external_waits >= MAX_EXTERNAL_WAITS:
            write.reject(errors.too_many_requests("too many requests wait for admission webhooks", 1))
            return False
        if abs(self._clock.time() - write.call.now) > RETRY_SECONDS:
            write.reject(errors.timeout("request did not complete within the allotted timeout"))
            return False
        self._external_waits += 1
        assert write.collector is not None
        write.collector.release_slot()
        self._start_task(self._run_external_stage(write), "admission")
        return True

    async def _run_external_stage(self, write: Write) -> None:
        try:
            await self._stages.run_external_stage(write)
        except errors.StatusError as error:
            write.reject(error)
        except Exception as bug:
            self._log.exception("an admission plugin failed", key=write.key)
            write.reject(errors.internal(str(bug)))
        except BaseException:  # the server ends
            write.release_reservations()
            raise
        else:
            self.put([write], single=write.single)
        finally:
            self._external_waits -= 1
