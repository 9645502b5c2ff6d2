"""The reflector against the fake API server: no change is lost or repeated, whatever ends the watch."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from itertools import pairwise
from typing import Any

import pytest

from actors import Ref
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.client import Client, Listing
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import CONFIGMAPS
from orchestrator.client.protocol import Request, Response
from orchestrator.client.reflector import CREDIT_FRAMES, SILENCE_SECONDS, Reflector, WatchQuery
from orchestrator.client.transport import Subscription, Transport
from orchestrator.store.protocol import Changes, Event, Refusal, Unwatch, Value
from tests.controllers.harness import ControllerHarness


class Line:
    """A transport that can be down. Records the times of watch requests, the credit granted and closed watches."""

    def __init__(self, inner: Transport, clock: Any) -> None:
        self.inner = inner
        self.clock = clock
        self.down = False
        self.attempts: list[float] = []
        self.credits: list[int] = []
        self.closed = 0

    @property
    def server(self) -> Ref[Any] | None:
        return self.inner.server

    @property
    def may_fall_silent(self) -> bool:
        return self.inner.may_fall_silent

    async def request(self, request: Request) -> Response:
        return await self.inner.request(request)

    async def batch(self, requests: list[Request]) -> list[Response]:
        return await self.inner.batch(requests)

    async def watch(self, request: Request, subscriber: Ref[Any], tag: str) -> Subscription:
        self.attempts.append(self.clock.monotonic())
        if self.down:
            raise TransportError("watch", "that the line is down")
        return Recorded(await self.inner.watch(request, subscriber, tag), self)

    async def close(self) -> None:
        await self.inner.close()


class Recorded:
    def __init__(self, inner: Subscription, line: Line) -> None:
        self.inner = inner
        self.line = line

    @property
    def watch(self) -> int:
        return self.inner.watch

    async def credit(self, frames: int) -> None:
        self.line.credits.append(frames)

    async def close(self) -> None:
        self.line.closed += 1
        await self.inner.close()


class Names(Reflector):
    """Records the names in each list and in each change; a deleted name has a minus sign."""

    backoff_max_seconds = 1.0

    def __init__(self, client: Client) -> None:
        super().__init__(client)
        self.lists: list[list[str]] = []
        self.changes: list[str] = []

    def _build_watch_query(self) -> WatchQuery:
        return WatchQuery(CONFIGMAPS, "default")

    async def _replace_objects(self, listing: Listing) -> None:
        self.lists.append([obj["metadata"]["name"] for obj in listing.objects()])

    def _apply_watch_events(self, events: list[Event]) -> None:
        self.changes += [f"{'-' * event.deleted}{event.value.key.rpartition('/')[2]}" for event in events]


@asynccontextmanager
async def following() -> AsyncIterator[tuple[ControllerHarness, Names, Line]]:
    async with ControllerHarness.start() as s:
        await s.client.create(CONFIGMAPS, config("first"))
        line = Line(s.client.transport, s.system.clock)
        names = Names(Client(line))
        await s.system.spawn(lambda: names, name="names")
        await s.settle(0.1)
        yield s, names, line


def config(name: str) -> Object:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "default"}}


async def test_a_list_comes_first_and_then_each_change_in_order() -> None:
    async with following() as (s, names, _):
        await s.client.create(CONFIGMAPS, config("second"))
        await s.client.delete(CONFIGMAPS, "first", "default")
        await s.settle(0.1)
        assert (names.lists, names.changes) == ([["first"]], ["second", "-first"])


@pytest.mark.parametrize("end", ["the watch ended", "the server died"])
async def test_a_watch_resumes_without_loss_or_duplicates(end: str) -> None:
    async with following() as (s, names, _):
        await s.client.create(CONFIGMAPS, config("before"))
        await s.settle(0.1)
        if end == "the watch ended":
            s.fake_api.end_watches(Refusal.STOPPED)
        else:
            s.system.kill("api")
        await s.client.create(CONFIGMAPS, config("meanwhile"))
        await s.settle(2.0)
        await s.client.create(CONFIGMAPS, config("after"))
        await s.settle(0.1)
        assert (names.lists, names.changes) == ([["first"]], ["before", "meanwhile", "after"])


@pytest.mark.parametrize("reason", [Refusal.STOPPED, Refusal.COMPACTED])
async def test_an_expired_revision_leads_to_a_new_list(reason: Refusal) -> None:
    async with following() as (s, names, _):
        s.fake_api.end_watches(reason)
        await s.client.create(CONFIGMAPS, config("second"))
        s.fake_api.forget_history()
        await s.settle(2.0)
        await s.client.create(CONFIGMAPS, config("third"))
        await s.settle(0.1)
        assert (names.lists, names.changes) == ([["first"], ["first", "second"]], ["third"])


async def test_a_silent_watch_is_replaced() -> None:
    async with following() as (s, names, line):
        s.system.ref("api").tell_nowait(Unwatch(1))  # As on a dead connection.
        await s.client.create(CONFIGMAPS, config("second"))
        await s.settle(SILENCE_SECONDS - 1.0)
        assert (names.changes, line.closed) == ([], 0)
        await s.settle(2.0)
        assert (names.lists, names.changes, line.closed) == ([["first"]], ["second"], 1)


async def test_progress_without_changes_keeps_a_watch_open() -> None:
    async with following() as (s, _, line):
        for _ in range(4):
            await s.settle(SILENCE_SECONDS / 2)
            await s.client.create(CONFIGMAPS, {**config("elsewhere"), "metadata": {"generateName": "a"}}, "other")
        await s.settle(SILENCE_SECONDS / 2)
        assert (len(line.attempts), line.closed) == (1, 0)


async def test_attempts_back_off_up_to_a_bound_and_begin_anew_after_a_success() -> None:
    async with following() as (s, names, line):
        line.down = True
        s.fake_api.end_watches(Refusal.STOPPED)
        await s.settle(10.0)
        failed = line.attempts[1:]
        waits = [later - earlier for earlier, later in pairwise(failed)]
        bounds = [0.1, 0.2, 0.4, 0.8, *[1.0] * (len(waits) - 4)]
        assert len(waits) > 10
        assert all(bound / 2 <= wait <= bound for wait, bound in zip(waits, bounds, strict=True))
        line.down = False
        await s.settle(1.0)
        s.fake_api.end_watches(Refusal.STOPPED)
        await s.client.create(CONFIGMAPS, config("second"))
        await s.settle(0.06)
        assert names.changes == ["second"]


async def test_credit_is_granted_for_handled_frames() -> None:
    async with following() as (s, _, line):
        for number in range(2 * CREDIT_FRAMES + 1):
            await s.client.create(CONFIGMAPS, config(f"c{number}"))
        await s.settle(0.1)
        assert line.credits == [CREDIT_FRAMES, CREDIT_FRAMES]


async def test_frames_of_an_earlier_watch_are_ignored() -> None:
    async with following() as (s, names, _):
        late = Event(False, True, Value(f"{CONFIGMAPS.prefix}default/late", (b"", b"", b""), 99, 99, 1))
        await s.system.ref("names").tell(Changes.of(1, "an earlier tag", 99, [late]))
        await s.client.create(CONFIGMAPS, config("second"))
        await s.settle(0.1)
        assert names.changes == ["second"]


async def test_the_end_of_the_actor_closes_its_watch() -> None:
    async with following() as (s, names, line):
        await s.system.stop_actor(s.system.ref("names"))
        await s.client.create(CONFIGMAPS, config("second"))
        await s.settle(SILENCE_SECONDS)
        assert (names.changes, line.closed, len(line.attempts)) == ([], 1, 1)
