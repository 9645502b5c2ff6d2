"""The queue of all writes: what is asked for in one turn of the loop is prepared and committed together.

- **One write of a key at a time.** The next one starts when the one before it was answered, or left the queue. Updates
  that waited for the same key start together: each is made from the result of the one before, and all are committed in
  one proposal.
- A write is made from the last known value of its object (``known``). That value may be out of date, so it is never a
  reason to refuse: the write starts again from a fresh read.
- A write that waits for an external service, such as a webhook, leaves the queue. When it returns, it goes on if its
  object is still at the revision that it saw; else it starts again.
- Single requests do not wait behind bursts of batches: single requests and batches have separate queues (``Line``).
  Each processes a bounded number of pieces at a time; a piece is a group of writes that are committed together.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Iterable, Sequence

from actors import Context
from orchestrator.apimachinery import errors
from orchestrator.apiserver.admission.needs import Need, keys_needed, need_of
from orchestrator.apiserver.mirror import Mirror
from orchestrator.apiserver.storage import Storage
from orchestrator.apiserver.writes.cache import EqualWrites
from orchestrator.apiserver.writes.commit import RETRY_SECONDS
from orchestrator.apiserver.writes.known import Known
from orchestrator.apiserver.writes.stages import Stages
from orchestrator.apiserver.writes.write import Operation, Write
from orchestrator.store.protocol import Value

PREPARE_SECONDS = 0.005
"""How long writes are prepared before other tasks of the loop run."""
MAX_PIECE_WRITES = 512
"""The maximum number of writes in one proposal. The store writes one proposal to disk while the next is prepared."""
MAX_PIECES = 2
"""How many pieces (groups of writes that are committed together) of one ``Line`` may be in progress. More would only
wait at the store, ahead of those of the other line."""
MAX_TOGETHER = 128
"""The most updates of one object that are committed in one proposal."""
MAX_OUTSIDE = 4096
"""The maximum number of writes that wait for external services. Further ones are refused with 429."""


class Line:
    """A queue of waiting writes. There is one for single requests and one for batches."""

    __slots__ = ("pieces", "preparing", "ready", "turning", "waiting")

    def __init__(self) -> None:
        self.waiting: deque[Write] = deque()
        self.ready: deque[Write] = deque()
        """Writes whose turn has come, because the previous write of their key has ended."""
        self.pieces = 0
        """The number of pieces (groups of writes that are committed together) in progress."""
        self.turning = False
        """Whether ``Queue._turn`` is already scheduled for this line."""
        self.preparing = asyncio.Lock()
        """Held while a piece is prepared, because interleaving two pieces would delay both."""


class Queue:
    """The write queue of a server. It needs no size limit, because each caller waits for its responses."""

    def __init__(
        self,
        context: Context,
        stages: Stages,
        equal: EqualWrites,
        known: Known,
        mirror: Mirror,
        storage: Storage,
        *,
        joins: bool = True,
    ) -> None:
        """``joins``: whether the store commits several updates of one object together."""
        self._joins = joins
        self._stages = stages
        self._equal = equal
        self._known = known
        self._mirror = mirror
        self._storage = storage
        self._clock = context.clock
        self._start = context.task
        self._log = context.log
        self._single = Line()
        self._bulk = Line()
        self._keys: dict[str, deque[Write] | None] = {}
        """The keys with a write in progress, each with the writes that wait for it."""
        self._sharing: dict[str, int] = {}
        """For each key that several updates hold together: the number of these updates, minus one."""
        self._outside = 0

    def put(self, writes: Iterable[Write], *, single: bool) -> None:
        """Each write is answered through its ``answers``."""
        line = self._single if single else self._bulk
        line.waiting.extend(writes)
        self._go_on(line)

    def _go_on(self, line: Line) -> None:
        if not line.turning and line.pieces < MAX_PIECES and (line.waiting or line.ready):
            line.turning = True
            self._start(self._turn(line), "writes")

    async def _turn(self, line: Line) -> None:
        """Start the writes that arrive in this turn of the event loop, in at most ``MAX_PIECES`` pieces."""
        await asyncio.sleep(0)
        line.turning = False
        while line.pieces < MAX_PIECES and (piece := self._next_piece(line)):
            line.pieces += 1
            self._start(self._carry_out(line, piece), "writes")

    def _next_piece(self, line: Line) -> list[Write]:
        """Dequeue the next group of writes to commit together. A write whose key is in use waits for that key."""
        piece: list[Write] = []
        keys, ready, waiting = self._keys, line.ready, line.waiting
        while ready and len(piece) < MAX_PIECE_WRITES:
            piece.append(ready.popleft())
        while waiting and len(piece) < MAX_PIECE_WRITES:
            write = waiting.popleft()
            key = write.held = write.key
            if key[-1] == "/":  # the object's name is yet to be generated
                piece.append(write)
            elif key not in keys:
                keys[key] = None
                piece.append(write)
            else:
                behind = keys[key]
                if behind is None:
                    behind = keys[key] = deque()
                behind.append(write)
        return piece

    def _pass_on(self, key: str) -> None:
        """Release the key, so that the next write that waits for it can start."""
        if key[-1] == "/":
            return
        if key in self._sharing:
            self._sharing[key] -= 1
            if not self._sharing[key]:
                del self._sharing[key]
            return
        behind = self._keys[key]
        if not behind:
            del self._keys[key]
            return
        following = behind.popleft()
        line = self._single if following.single else self._bulk
        line.ready.append(following)
        if self._joins and behind and following.plan.follows:
            self._share(key, following, behind, line)
        self._go_on(line)

    def _share(self, key: str, first: Write, behind: deque[Write], line: Line) -> None:
        """Let the updates that wait for the key start together with the first one."""
        count = 0
        while behind and behind[0].plan.follows and behind[0].single is first.single and count < MAX_TOGETHER:
            line.ready.append(behind.popleft())
            count += 1
        if count:
            self._sharing[key] = count

    async def _carry_out(self, line: Line, piece: list[Write]) -> None:
        """Process the writes of a piece. Returns when each is answered or has left the piece."""
        try:
            while piece:
                piece = await self._round(line, piece)
        finally:
            line.pieces -= 1
        self._go_on(line)

    async def _round(self, line: Line, piece: list[Write]) -> list[Write]:
        """Prepare and commit. Returns the writes that have to start again."""
        # copied now: a write that leaves the queue may re-enter it with another key before this round ends
        keys = [write.held for write in piece]
        again: list[Write] = []
        left: list[Write] = []
        try:
            await self._read(piece)
            prepared = await self._prepare(line, piece, again, left)
            again += await self._stages.conclude(prepared)
        except Exception as bug:
            self._log.exception("a round of writes failed", writes=len(piece))
            again.clear()
            gone = set(map(id, left))
            for write in piece:
                if id(write) not in gone and write.unanswered:
                    write.refuse(errors.internal(str(bug)))
        stays = set(map(id, again))
        for write in again:
            write.restart()
        for write, key in zip(piece, keys, strict=True):
            if id(write) not in stays:
                self._pass_on(key)
        return again

    async def _read(self, piece: Sequence[Write]) -> None:
        """Give each write its current object: the last known value at the first attempt, else a fresh one."""
        wanted: dict[str, None] = {}
        needs: dict[Need | None, None] = {}
        fresh: list[Write] = []
        for write in piece:
            write.attempts += 1
            dry = write.call.options.dry_run
            if not write.action.creates or dry or (write.attempts > 1 and not write.key.endswith("/")):
                value = None if write.attempts > 1 or dry else self._known.get(write.key)
                if value is None:
                    wanted[write.key] = None
                    fresh.append(write)
                else:
                    write.current = value
            if write.action.operation is not Operation.DELETE:
                needs[need_of(write.call)] = None
        for need in needs:
            if need is not None:
                wanted.update(dict.fromkeys(keys_needed(self._mirror, need)))
        if not wanted:
            return
        found: dict[str, Value] = {}
        for value in (await self._storage.get(list(wanted))).values:
            if value is not None:
                found[value.key] = value
                self._known.put(value)
                self._mirror.put(value.key, value.parts, value.mod_revision)
        for write in fresh:
            write.take(found.get(write.key))

    async def _prepare(self, line: Line, piece: Sequence[Write], again: list[Write], left: list[Write]) -> list[Write]:
        """The writes that are ready for the commit.

        ``again`` gets those that need a fresh read first, ``left`` those that wait for an external service.
        """
        prepared: list[Write] = []
        last: dict[str, Write] = {}  # for each key that several updates share, the last one prepared
        shared = {write.held for write in piece} & self._sharing.keys() if self._sharing else None
        monotonic = self._clock.monotonic
        async with line.preparing:
            began = monotonic()
            for write in piece:
                if shared and write.held in last:
                    write.follow(last[write.held])
                try:
                    alike = write.plan.alike
                    if alike is not None and self._equal.finish(write):
                        prepared.append(write)
                    elif not self._stages.advance(write):
                        if write.before is not None:
                            again.append(write)  # an external service must not see an uncommitted object
                        elif self._leave(write):
                            left.append(write)
                    elif write.is_sure:
                        if alike is not None:
                            self._equal.learn(write)
                        prepared.append(write)
                    else:
                        again.append(write)
                except errors.StatusError as error:
                    if write.fresh or write.current is None:
                        write.refuse(error)
                    else:
                        again.append(write)
                except Exception as bug:
                    self._log.exception("a write handler failed", verb=str(write.call.verb), key=write.key)
                    write.refuse(errors.internal(str(bug)))
                if shared and write.held in shared and prepared and prepared[-1] is write:
                    last[write.held] = write
                if monotonic() - began >= PREPARE_SECONDS:
                    await asyncio.sleep(0)
                    began = monotonic()
        return prepared

    def _leave(self, write: Write) -> bool:
        """Let the write wait for an external service. Meanwhile it holds neither its key, nor a place in the queue, nor
        a slot.

        False: it was refused, because too many wait, or because its object changes faster than it is admitted.
        """
        if self._outside >= MAX_OUTSIDE:
            write.refuse(errors.too_many_requests("too many requests wait for admission webhooks", 1))
            return False
        if self._clock.time() - write.call.now > RETRY_SECONDS:
            write.refuse(errors.timeout("request did not complete within the allotted timeout"))
            return False
        self._outside += 1
        assert write.answers is not None
        write.answers.release_slot()
        self._start(self._ask_outside(write), "admission")
        return True

    async def _ask_outside(self, write: Write) -> None:
        try:
            await self._stages.ask_outside(write)
        except errors.StatusError as error:
            write.refuse(error)
        except Exception as bug:
            self._log.exception("an admission plugin failed", key=write.key)
            write.refuse(errors.internal(str(bug)))
        except BaseException:  # the server ends
            write.give_back()
            raise
        else:
            self.put([write], single=write.single)
        finally:
            self._outside -= 1
