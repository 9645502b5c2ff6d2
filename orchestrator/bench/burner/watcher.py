"""Watches the objects of one kind, and records when each object reached each stage, by the client's clock."""

import asyncio
import time
from contextlib import suppress
from dataclasses import dataclass, field

import aiohttp
import orjson

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.status_error import StatusError, needs_new_list
from orchestrator.bench.burner.api import ClusterApi
from orchestrator.bench.burner.readiness import Rule, describe_object, is_ready_for_generation, read_stage_generations
from orchestrator.bench.failure import BenchmarkError
from orchestrator.client.kinds import PODS, Kind
from orchestrator.client.requests import watch

BEFORE_JOB = float("-inf")
"""The time of everything that had happened before the watch began."""
RECONNECT_SECONDS = 0.1


@dataclass(slots=True)
class Write:
    """A request that the server has accepted. The times are those of ``time.perf_counter``."""

    kind: Kind
    uid: str
    generation: int
    sent_at: float
    responded_at: float
    is_awaited: bool = False
    done_at: float | None = None
    """When the object was ready, or, after a deletion, gone."""
    was_ready_at_once: bool = False
    """Whether the object was ready in the response, so that ``done_at`` says nothing about its controller."""


@dataclass(slots=True)
class ObjectHistory:
    latest: Object
    seen_at: float
    stages: dict[str, float] = field(default_factory=dict)
    """When the object first reached each stage."""
    is_deleted: bool = False
    current_stages: dict[str, int | None] = field(default_factory=dict)
    arrivals: list[tuple[str, int | None, float]] = field(default_factory=list)
    """Each time that a stage began, or was reported for another generation: the stage, that generation and the time."""


class KindWatcher:
    """Call ``list_objects`` once, and then run ``follow_changes`` in a task."""

    def __init__(self, api: ClusterApi, kind: Kind, selector: str) -> None:
        self.kind = kind
        self.histories: dict[str, ObjectHistory] = {}
        self.pending: dict[str, list[tuple[Write, Rule | None]]] = {}
        """The writes that are not done yet, by the uid of their object. A deletion has no rule."""
        self.has_gaps = False
        """Whether the watch has expired. Some changes were then seen late."""
        self.last_event_at = BEFORE_JOB
        self._api = api
        self._selector = selector
        self._revision = 0
        self._idle = asyncio.Event()

    async def list_objects(self) -> None:
        objects, revision = await self._api.list_objects(self.kind, self._selector)
        now = time.perf_counter() if self.has_gaps else BEFORE_JOB
        self._revision = revision
        for uid in self.histories.keys() - {obj["metadata"]["uid"] for obj in objects}:
            self.record_change(self.histories[uid].latest, now, is_deleted=True)
        for obj in objects:
            self.record_change(obj, now)

    async def follow_changes(self) -> None:
        """Run until cancelled. A watch that ends is continued at its last revision."""
        while True:
            try:
                with suppress(aiohttp.ClientPayloadError, aiohttp.ServerDisconnectedError):
                    await self._read_stream()
            except StatusError as error:
                if not needs_new_list(error.status):
                    raise BenchmarkError(f"cannot watch {self.kind.label}: {error.message}") from error
                self.has_gaps = True
                await self.list_objects()
            except (aiohttp.ClientError, OSError) as error:
                raise BenchmarkError(f"cannot watch {self.kind.label}: {error}") from error
            await asyncio.sleep(RECONNECT_SECONDS)

    async def _read_stream(self) -> None:
        request = watch(self.kind, revision=self._revision, labels=self._selector)
        async for lines in self._api.transport.iter_watch_lines(request):
            now = time.perf_counter()
            for event in map(orjson.loads, lines):
                if event["type"] == "ERROR":
                    raise StatusError(event["object"])
                self._revision = int(event["object"]["metadata"]["resourceVersion"])
                if event["type"] != "BOOKMARK":
                    self.record_change(event["object"], now, is_deleted=event["type"] == "DELETED")

    def record_change(self, obj: Object, now: float, *, is_deleted: bool = False) -> None:
        obj["metadata"].pop("managedFields", None)
        uid, stages = obj["metadata"]["uid"], read_stage_generations(obj)
        history = self.histories.get(uid) or self.histories.setdefault(uid, ObjectHistory(obj, now, {"Created": now}))
        history.latest, history.seen_at, history.is_deleted = obj, now, is_deleted
        for stage, generation in stages.items():
            history.stages.setdefault(stage, now)
            if self.kind != PODS and (stage, generation) not in history.current_stages.items():
                history.arrivals.append((stage, generation, now))
        history.current_stages = stages
        self.last_event_at = now
        if uid in self.pending:
            self._complete_writes(uid)

    def expect(self, write: Write, rule: Rule | None) -> None:
        """Wait for the object of ``write`` to satisfy ``rule``. Without a rule, wait for the object's deletion."""
        write.is_awaited = True
        self.pending.setdefault(write.uid, []).append((write, rule))
        self._idle.clear()
        if write.uid in self.histories:
            self._complete_writes(write.uid)

    def stop_expecting(self, uid: str) -> None:
        if self.pending.pop(uid, None) and not self.pending:
            self._idle.set()

    async def wait_until_done(self) -> None:
        if self.pending:
            await self._idle.wait()

    def _complete_writes(self, uid: str) -> None:
        history, remaining = self.histories[uid], []
        for write, rule in self.pending.pop(uid):
            if history.is_deleted if rule is None else is_ready_for_generation(history.latest, rule, write.generation):
                write.done_at = max(history.seen_at, write.responded_at)
            elif history.is_deleted:
                raise BenchmarkError(f"{describe_object(history.latest)} was deleted before it became ready")
            else:
                remaining.append((write, rule))
        if remaining:
            self.pending[uid] = remaining
        elif not self.pending:
            self._idle.set()
