"""The reflector against the fake API server: no change is lost or repeated, whatever ends the watch."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from itertools import pairwise
from typing import Any

import pytest

from actors import Ref
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.client import Client, Listing
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import CONFIGMAPS
from orchestrator.client.protocol import Request, Response
from orchestrator.client.reflector import CREDIT_FRAMES, SILENCE_SECONDS, Reflector, WatchQuery
from orchestrator.client.transport import Subscription, Transport
from orchestrator.health import count_missed_events
from orchestrator.store.protocol import Changes, Event, Refusal, Unwatch, Value
from tests.support.harness import InformerHarness


class RecordingTransport:
    """A transport that can be down. Records the times of watch requests, the credit granted and closed watches."""

    def __init__(self, inner: Transport, clock: Any) -> None:
        self.inner = inner
        self.clock = clock
        self.down = False
        self.is_remote = False
        self.refusal: Exception | None = None
        self.attempts: list[float] = []
        self.credits: list[int] = []
        self.closed = 0

    @property
    def server(self) -> Ref[Any] | None:
        return None if self.is_remote else self.inner.server

    @property
    def may_fall_silent(self) -> bool:
        return self.inner.may_fall_silent

    async def request(self, request: Request) -> Response:
        return await self.inner.request(request)

    async def batch(self, requests: list[Request]) -> list[Response]:
        return await self.inner.batch(requests)

    async def watch(self, request: Request, subscriber: Ref[Any], tag: str) -> Subscription:
        self.attempts.append(self.clock.monotonic())
        if self.refusal is not None:
            refusal, self.refusal = self.refusal, None
            raise refusal
        if self.down:
            raise TransportError("watch", "that the line is down")
        return RecordingSubscription(await self.inner.watch(request, subscriber, tag), self)

    async def close(self) -> None:
        await self.inner.close()


class RecordingSubscription:
    def __init__(self, inner: Subscription, transport: RecordingTransport) -> None:
        self.inner = inner
        self.line = transport

    @property
    def watch(self) -> int:
        return self.inner.watch

    async def credit(self, frames: int) -> None:
        self.line.credits.append(frames)

    async def close(self) -> None:
        self.line.closed += 1
        await self.inner.close()


class NameReflector(Reflector):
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
async def start_reflector() -> AsyncIterator[tuple[InformerHarness, NameReflector, RecordingTransport]]:
    async with InformerHarness.start() as harness:
        await harness.client.create(CONFIGMAPS, make_config_map("first"))
        transport = RecordingTransport(harness.client.transport, harness.system.clock)
        reflector = NameReflector(Client(transport))
        await harness.system.spawn(lambda: reflector, name="names")
        await harness.settle(0.1)
        yield harness, reflector, transport


def make_config_map(name: str) -> Object:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "default"}}


async def test_a_list_comes_first_and_then_each_change_in_order() -> None:
    async with start_reflector() as (harness, reflector, _):
        await harness.client.create(CONFIGMAPS, make_config_map("second"))
        await harness.client.delete(CONFIGMAPS, "first", "default")
        await harness.settle(0.1)
        assert (reflector.lists, reflector.changes) == ([["first"]], ["second", "-first"])


@pytest.mark.parametrize("end", ["the watch ended", "the server died"])
async def test_a_watch_resumes_without_loss_or_duplicates(end: str) -> None:
    async with start_reflector() as (harness, reflector, _):
        await harness.client.create(CONFIGMAPS, make_config_map("before"))
        await harness.settle(0.1)
        if end == "the watch ended":
            harness.fake_api.end_watches(Refusal.STOPPED)
        else:
            harness.system.kill("api")
        await harness.client.create(CONFIGMAPS, make_config_map("meanwhile"))
        await harness.settle(2.0)
        await harness.client.create(CONFIGMAPS, make_config_map("after"))
        await harness.settle(0.1)
        assert (reflector.lists, reflector.changes) == ([["first"]], ["before", "meanwhile", "after"])


@pytest.mark.parametrize("reason", [Refusal.STOPPED, Refusal.COMPACTED])
async def test_an_expired_revision_leads_to_a_new_list(reason: Refusal) -> None:
    async with start_reflector() as (harness, reflector, _):
        harness.fake_api.end_watches(reason)
        await harness.client.create(CONFIGMAPS, make_config_map("second"))
        harness.fake_api.forget_history()
        await harness.settle(2.0)
        await harness.client.create(CONFIGMAPS, make_config_map("third"))
        await harness.settle(0.1)
        assert (reflector.lists, reflector.changes) == ([["first"], ["first", "second"]], ["third"])


@pytest.mark.parametrize(
    ("refusal", "is_remote", "lists"),
    [
        (errors.too_large_resource_version(200, 100), False, 2),
        (errors.timeout("the store is slow"), False, 1),
        (TransportError("watch", "that the server is down"), True, 2),
        (TransportError("watch", "that the server is down"), False, 1),
    ],
)
async def test_a_sign_that_the_state_may_have_gone_back_leads_to_a_new_list(
    refusal: Exception, is_remote: bool, lists: int
) -> None:
    async with start_reflector() as (harness, reflector, transport):
        transport.refusal, transport.is_remote = refusal, is_remote
        harness.fake_api.end_watches(Refusal.STOPPED)
        await harness.settle(2.0)
        assert len(reflector.lists) == lists


async def test_a_silent_watch_is_replaced() -> None:
    async with start_reflector() as (harness, reflector, transport):
        harness.system.ref("api").tell_nowait(Unwatch(1))  # As on a dead connection.
        await harness.client.create(CONFIGMAPS, make_config_map("second"))
        await harness.settle(SILENCE_SECONDS - 1.0)
        assert (reflector.changes, transport.closed) == ([], 0)
        await harness.settle(2.0)
        assert (reflector.lists, reflector.changes, transport.closed) == ([["first"]], ["second"], 1)


@pytest.mark.parametrize("is_remote", [False, True])
@pytest.mark.parametrize("has_changed", [False, True])
async def test_a_silent_watch_is_counted_only_if_it_has_missed_a_change(is_remote: bool, has_changed: bool) -> None:
    async with start_reflector() as (harness, reflector, transport):
        transport.is_remote = is_remote
        harness.system.ref("api").tell_nowait(Unwatch(1))
        if has_changed:
            await harness.client.create(CONFIGMAPS, make_config_map("second"))
        await harness.settle(SILENCE_SECONDS + 5.0)
        await harness.client.create(CONFIGMAPS, make_config_map("third"))
        await harness.settle(0.1)
        assert (transport.closed, reflector.changes[-1]) == (1, "third")
        assert count_missed_events(harness.system) == ({"watch": 1} if has_changed else {})


async def test_progress_without_changes_keeps_a_watch_open() -> None:
    async with start_reflector() as (harness, _, transport):
        for _ in range(4):
            await harness.settle(SILENCE_SECONDS / 2)
            await harness.client.create(
                CONFIGMAPS, {**make_config_map("elsewhere"), "metadata": {"generateName": "a"}}, "other"
            )
        await harness.settle(SILENCE_SECONDS / 2)
        assert (len(transport.attempts), transport.closed) == (1, 0)


async def test_attempts_back_off_up_to_a_bound_and_begin_anew_after_a_success() -> None:
    async with start_reflector() as (harness, reflector, transport):
        transport.down = True
        harness.fake_api.end_watches(Refusal.STOPPED)
        await harness.settle(10.0)
        failed = transport.attempts[1:]
        waits = [later - earlier for earlier, later in pairwise(failed)]
        bounds = [0.1, 0.2, 0.4, 0.8, *[1.0] * (len(waits) - 4)]
        assert len(waits) > 10
        assert all(bound / 2 <= wait <= bound for wait, bound in zip(waits, bounds, strict=True))
        transport.down = False
        await harness.settle(1.0)
        harness.fake_api.end_watches(Refusal.STOPPED)
        await harness.client.create(CONFIGMAPS, make_config_map("second"))
        await harness.settle(0.06)
        assert reflector.changes == ["second"]


async def test_credit_is_granted_for_handled_frames() -> None:
    async with start_reflector() as (harness, _, transport):
        for number in range(2 * CREDIT_FRAMES + 1):
            await harness.client.create(CONFIGMAPS, make_config_map(f"c{number}"))
        await harness.settle(0.1)
        assert transport.credits == [CREDIT_FRAMES, CREDIT_FRAMES]


async def test_frames_of_an_earlier_watch_are_ignored() -> None:
    async with start_reflector() as (harness, reflector, _):
        late = Event(False, True, Value(f"{CONFIGMAPS.prefix}default/late", (b"", b"", b""), 99, 99, 1))
        await harness.system.ref("names").tell(Changes.of(1, "an earlier tag", 99, [late]))
        await harness.client.create(CONFIGMAPS, make_config_map("second"))
        await harness.settle(0.1)
        assert reflector.changes == ["second"]


async def test_the_end_of_the_actor_closes_its_watch() -> None:
    async with start_reflector() as (harness, reflector, transport):
        await harness.system.stop_actor(harness.system.ref("names"))
        await harness.client.create(CONFIGMAPS, make_config_map("second"))
        await harness.settle(SILENCE_SECONDS)
        assert (reflector.changes, transport.closed, len(transport.attempts)) == ([], 1, 1)
