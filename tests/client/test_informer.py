"""Informers keep their caches correct, whatever happens to the watch."""

from __future__ import annotations

from typing import Any

import pytest

from actors import Actor
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import CONFIGMAPS
from orchestrator.client.messages import Enqueue
from orchestrator.client.reflector import SILENCE_SECONDS
from orchestrator.client.view import View
from orchestrator.store.protocol import Changes, Event, Refusal, Unwatch, Value
from tests.controllers.harness import ControllerHarness


class Listener(Actor):
    def __init__(self) -> None:
        self.frames: list[Enqueue] = []

    async def receive(self, message: Any) -> None:
        self.frames.append(message)

    @property
    def keys(self) -> list[str]:
        return [key for frame in self.frames for key in frame.keys]


def own(old: View | None, new: View | None) -> list[str]:
    view = new or old
    return [view.key] if view is not None else []


def config(name: str, **data: str) -> Object:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "default"}, "data": data}


async def listen(s: ControllerHarness) -> Listener:
    listener = Listener()
    ref = await s.system.spawn(lambda: listener, name="listener")
    await s.informers.subscribe(CONFIGMAPS, ref, own)
    await s.informers.synced(CONFIGMAPS)
    await s.settle(0.1)
    return listener


async def test_a_cache_has_existing_objects_and_follows_changes() -> None:
    async with ControllerHarness.start() as s:
        await s.client.create(CONFIGMAPS, config("one"))
        cache = await s.informers.synced(CONFIGMAPS)
        assert cache.get("default", "one") is not None
        await s.client.create(CONFIGMAPS, config("two"))
        await s.client.delete(CONFIGMAPS, "one", "default")
        await s.settle(0.1)
        assert [view.name for view in cache.list()] == ["two"]


async def test_a_subscriber_is_notified_of_each_change_with_its_revision() -> None:
    async with ControllerHarness.start() as s:
        await s.client.create(CONFIGMAPS, config("one"))
        listener = await listen(s)
        made = await s.client.create(CONFIGMAPS, config("two"))
        await s.settle(0.1)
        assert listener.keys == ["default/one", "default/two"]
        assert listener.frames[-1].causes == [[int(made["metadata"]["resourceVersion"])]]


async def test_all_users_of_a_kind_share_one_informer() -> None:
    async with ControllerHarness.start() as s:
        first = await s.informers.synced(CONFIGMAPS)
        assert await s.informers.cache(CONFIGMAPS) is first
        assert s.fake_api.requests["list configmaps"] == 1


async def test_an_ended_watch_resumes_without_a_list() -> None:
    async with ControllerHarness.start() as s:
        listener = await listen(s)
        s.fake_api.end_watches(Refusal.SLOW)
        await s.client.create(CONFIGMAPS, config("meanwhile"))
        await s.settle(1.0)
        assert listener.keys == ["default/meanwhile"]
        assert s.fake_api.requests["list configmaps"] == 1


async def test_changes_that_the_server_no_longer_has_are_found_by_a_list() -> None:
    async with ControllerHarness.start() as s:
        listener = await listen(s)
        await s.client.create(CONFIGMAPS, config("kept"))
        await s.client.create(CONFIGMAPS, config("lost"))
        await s.settle(0.1)
        s.fake_api.end_watches(Refusal.STOPPED)
        await s.client.delete(CONFIGMAPS, "lost", "default")
        s.fake_api.forget_history()
        await s.settle(2.0)
        cache = await s.informers.synced(CONFIGMAPS)
        assert [view.name for view in cache.list()] == ["kept"]
        assert listener.keys[-1] == "default/lost"


async def test_a_restarted_informer_reports_the_changes_since_its_death() -> None:
    async with ControllerHarness.start() as s:
        listener = await listen(s)
        s.system.kill("informer-configmaps")
        await s.client.create(CONFIGMAPS, config("meanwhile"))
        await s.settle(5.0)
        assert listener.keys == ["default/meanwhile"]


async def test_a_cache_follows_a_restarted_server() -> None:
    async with ControllerHarness.start() as s:
        cache = await s.informers.synced(CONFIGMAPS)
        s.system.kill("api")
        await s.settle(100.0)
        await s.client.create(CONFIGMAPS, config("after"))
        await s.settle(1.0)
        assert [view.name for view in cache.list()] == ["after"]


async def test_progress_updates_the_revision_of_a_kind_without_changes() -> None:
    async with ControllerHarness.start() as s:
        from orchestrator.client.kinds import SECRETS

        cache = await s.informers.synced(CONFIGMAPS)
        await s.client.create(SECRETS, {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"}}, "default")
        await s.settle(15.0)
        assert cache.revision == s.fake_api.revision


@pytest.mark.parametrize("hastened", [False, True], ids=["left alone", "asked for progress each second"])
async def test_a_silent_watch_is_opened_again(hastened: bool) -> None:
    async with ControllerHarness.start() as s:
        cache = await s.informers.synced(CONFIGMAPS)
        await s.settle(0.1)
        s.system.ref("api").tell_nowait(Unwatch(1))  # As on a dead connection.
        await s.settle(0.1)
        await s.client.create(CONFIGMAPS, config("unseen"))
        for _ in range(round(2 * SILENCE_SECONDS)):
            await s.settle(1.0)
            if hastened:
                s.informers.request_progress(CONFIGMAPS)
        assert cache.get("default", "unseen") is not None


@pytest.mark.parametrize("moment", [1.0, 38.2, 47.7])
async def test_the_first_check_after_the_timeout_detects_silence_whenever_it_began(moment: float) -> None:
    async with ControllerHarness.start() as s:
        await s.settle(moment)
        cache = await s.informers.synced(CONFIGMAPS)
        await s.settle(0.1)
        s.system.ref("api").tell_nowait(Unwatch(1))
        await s.settle(0.1)
        await s.client.create(CONFIGMAPS, config("unseen"))
        await s.settle(SILENCE_SECONDS + 1.0)
        assert cache.get("default", "unseen") is not None


async def test_a_restarted_informer_ignores_frames_of_the_previous_watch() -> None:
    async with ControllerHarness.start() as s:
        await s.client.create(CONFIGMAPS, config("gone"))
        cache = await s.informers.synced(CONFIGMAPS)
        old = cache.list()[0]
        await s.client.delete(CONFIGMAPS, "gone", "default")
        await s.settle(0.1)
        informer = next(path for path in s.system.cells if path.endswith("informer-configmaps"))
        s.system.kill(informer)
        await s.settle(2.0)
        parts = (old.encoded.metadata, old.encoded.status, old.encoded.rest)
        value = Value(f"{CONFIGMAPS.prefix}default/gone", parts, old.revision, old.revision, 1)
        late = Changes.of(1, "1", old.revision, [Event(False, True, value)])
        await s.system.ref(informer).tell(late)  # Sent to the previous instance, but delivered after its end.
        await s.settle(0.1)
        assert cache.list() == []
