"""Informers keep their caches correct, whatever happens to the watch."""

from typing import Any

import pytest

from actors import Actor
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import CONFIGMAPS
from orchestrator.client.messages import Enqueue
from orchestrator.client.reflector import SILENCE_SECONDS
from orchestrator.client.view import View
from orchestrator.controllers.framework.freshness import FreshnessTracker
from orchestrator.store.protocol import Changes, Event, Refusal, Unwatch, Value
from tests.support.harness import InformerHarness


class Listener(Actor):
    def __init__(self) -> None:
        self.frames: list[Enqueue] = []

    async def receive(self, message: Any) -> None:
        self.frames.append(message)

    @property
    def keys(self) -> list[str]:
        return [key for frame in self.frames for key in frame.keys]


def get_own_key(old: View | None, new: View | None) -> list[str]:
    view = new or old
    return [view.key] if view is not None else []


def make_config_map(name: str, **data: str) -> Object:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "default"}, "data": data}


async def start_listener(harness: InformerHarness) -> Listener:
    listener = Listener()
    ref = await harness.system.spawn(lambda: listener, name="listener")
    await harness.informers.subscribe(CONFIGMAPS, ref, get_own_key)
    await harness.informers.synced(CONFIGMAPS)
    await harness.settle(0.1)
    return listener


async def test_a_cache_has_existing_objects_and_follows_changes() -> None:
    async with InformerHarness.start() as harness:
        await harness.client.create(CONFIGMAPS, make_config_map("one"))
        cache = await harness.informers.synced(CONFIGMAPS)
        assert cache.get("default", "one") is not None
        await harness.client.create(CONFIGMAPS, make_config_map("two"))
        await harness.client.delete(CONFIGMAPS, "one", "default")
        await harness.settle(0.1)
        assert [view.name for view in cache.list()] == ["two"]


async def test_a_subscriber_is_notified_of_each_change_with_its_revision() -> None:
    async with InformerHarness.start() as harness:
        await harness.client.create(CONFIGMAPS, make_config_map("one"))
        listener = await start_listener(harness)
        created = await harness.client.create(CONFIGMAPS, make_config_map("two"))
        await harness.settle(0.1)
        assert listener.keys == ["default/one", "default/two"]
        assert listener.frames[-1].causes == [[int(created["metadata"]["resourceVersion"])]]


async def test_all_users_of_a_kind_share_one_informer() -> None:
    async with InformerHarness.start() as harness:
        first = await harness.informers.synced(CONFIGMAPS)
        assert await harness.informers.cache(CONFIGMAPS) is first
        assert harness.fake_api.requests["list configmaps"] == 1


async def test_an_ended_watch_resumes_without_a_list() -> None:
    async with InformerHarness.start() as harness:
        listener = await start_listener(harness)
        harness.fake_api.end_watches(Refusal.SLOW)
        await harness.client.create(CONFIGMAPS, make_config_map("meanwhile"))
        await harness.settle(1.0)
        assert listener.keys == ["default/meanwhile"]
        assert harness.fake_api.requests["list configmaps"] == 1


async def test_changes_that_the_server_no_longer_has_are_found_by_a_list() -> None:
    async with InformerHarness.start() as harness:
        listener = await start_listener(harness)
        await harness.client.create(CONFIGMAPS, make_config_map("kept"))
        await harness.client.create(CONFIGMAPS, make_config_map("lost"))
        await harness.settle(0.1)
        harness.fake_api.end_watches(Refusal.STOPPED)
        await harness.client.delete(CONFIGMAPS, "lost", "default")
        harness.fake_api.forget_history()
        await harness.settle(2.0)
        cache = await harness.informers.synced(CONFIGMAPS)
        assert [view.name for view in cache.list()] == ["kept"]
        assert listener.keys[-1] == "default/lost"


async def test_a_restarted_informer_reports_the_changes_since_its_death() -> None:
    async with InformerHarness.start() as harness:
        listener = await start_listener(harness)
        harness.system.kill("informer-configmaps")
        await harness.client.create(CONFIGMAPS, make_config_map("meanwhile"))
        await harness.settle(5.0)
        assert listener.keys == ["default/meanwhile"]


async def test_a_cache_follows_a_restarted_server() -> None:
    async with InformerHarness.start() as harness:
        cache = await harness.informers.synced(CONFIGMAPS)
        harness.system.kill("api")
        await harness.settle(100.0)
        await harness.client.create(CONFIGMAPS, make_config_map("after"))
        await harness.settle(1.0)
        assert [view.name for view in cache.list()] == ["after"]


async def test_progress_updates_the_revision_of_a_kind_without_changes() -> None:
    async with InformerHarness.start() as harness:
        from orchestrator.client.kinds import SECRETS

        cache = await harness.informers.synced(CONFIGMAPS)
        await harness.client.create(
            SECRETS, {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"}}, "default"
        )
        await harness.settle(15.0)
        assert cache.revision == harness.fake_api.revision


@pytest.mark.parametrize("hastened", [False, True], ids=["left alone", "asked for progress each second"])
async def test_a_silent_watch_is_opened_again(hastened: bool) -> None:
    async with InformerHarness.start() as harness:
        cache = await harness.informers.synced(CONFIGMAPS)
        await harness.settle(0.1)
        harness.system.ref("api").tell_nowait(Unwatch(1))  # As on a dead connection.
        await harness.settle(0.1)
        await harness.client.create(CONFIGMAPS, make_config_map("unseen"))
        for _ in range(round(2 * SILENCE_SECONDS)):
            await harness.settle(1.0)
            if hastened:
                harness.informers.request_progress(CONFIGMAPS)
        assert cache.get("default", "unseen") is not None


@pytest.mark.parametrize("moment", [1.0, 38.2, 47.7])
async def test_the_first_check_after_the_timeout_detects_silence_whenever_it_began(moment: float) -> None:
    async with InformerHarness.start() as harness:
        await harness.settle(moment)
        cache = await harness.informers.synced(CONFIGMAPS)
        await harness.settle(0.1)
        harness.system.ref("api").tell_nowait(Unwatch(1))
        await harness.settle(0.1)
        await harness.client.create(CONFIGMAPS, make_config_map("unseen"))
        await harness.settle(SILENCE_SECONDS + 1.0)
        assert cache.get("default", "unseen") is not None


async def test_a_restarted_informer_ignores_frames_of_the_previous_watch() -> None:
    async with InformerHarness.start() as harness:
        await harness.client.create(CONFIGMAPS, make_config_map("gone"))
        cache = await harness.informers.synced(CONFIGMAPS)
        old = cache.list()[0]
        await harness.client.delete(CONFIGMAPS, "gone", "default")
        await harness.settle(0.1)
        informer = next(path for path in harness.system.cells if path.endswith("informer-configmaps"))
        harness.system.kill(informer)
        await harness.settle(2.0)
        parts = (old.encoded.metadata, old.encoded.status, old.encoded.rest)
        value = Value(f"{CONFIGMAPS.prefix}default/gone", parts, old.revision, old.revision, 1)
        late = Changes.of(1, "1", old.revision, [Event(False, True, value)])
        await harness.system.ref(informer).tell(late)  # Sent to the previous instance, but delivered after its end.
        await harness.settle(0.1)
        assert cache.list() == []


@pytest.mark.parametrize("later_revisions", [0, 100], ids=["behind", "passed"])
async def test_a_cache_takes_older_objects_after_the_state_has_gone_back(later_revisions: int) -> None:
    async with InformerHarness.start() as harness:
        api = harness.fake_api
        await harness.client.create(CONFIGMAPS, make_config_map("one", key="old"))
        objects, revision = dict(api.objects), api.revision
        cache = await harness.informers.synced(CONFIGMAPS)
        changed = await harness.client.patch(CONFIGMAPS, "one", "default", {"data": {"key": "new"}})
        await harness.client.create(CONFIGMAPS, make_config_map("undone"))
        await harness.settle(1.0)
        freshness = FreshnessTracker(harness.informers, CONFIGMAPS, {CONFIGMAPS.label: cache})
        freshness.expect("key", CONFIGMAPS, int(changed["metadata"]["resourceVersion"]) + 1000)
        api.roll_back(objects, revision + later_revisions)
        await harness.settle(1.0)
        assert [view.object["data"] for view in cache.list()] == [{"key": "old"}]
        assert [await freshness.is_fresh("key") for _ in range(2)] == [False, True]
