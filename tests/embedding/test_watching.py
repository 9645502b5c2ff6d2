"""The iterator over changes returns each change once, and raises an error when it cannot continue."""

from __future__ import annotations

import pytest

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import CONFIGMAPS
from orchestrator.client.reflector import WatchQuery
from orchestrator.embedding.watching import watch_changes
from orchestrator.store.protocol import Refusal
from tests.controllers.harness import ControllerHarness

ALL = WatchQuery(CONFIGMAPS)


def config(name: str) -> Object:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "default"}}


async def test_an_iterator_that_lags_gets_each_change_once_and_the_watch_resumes_when_it_has_caught_up() -> None:
    async with ControllerHarness.start() as s:
        changes = watch_changes(s.system, s.client, ALL, s.fake_api.revision)
        await s.client.create(CONFIGMAPS, config("c0"))
        seen = [(await anext(changes)).object.metadata.name]
        for number in range(1, 5):
            await s.client.create(CONFIGMAPS, config(f"c{number}"))
        s.fake_api.end_watches(Refusal.SLOW)
        await s.settle(200.0)
        await s.client.create(CONFIGMAPS, config("c5"))
        seen += [(await anext(changes)).object.metadata.name for _ in range(5)]
        assert seen == [f"c{number}" for number in range(6)]
        await changes.aclose()


@pytest.mark.parametrize("reason", [Refusal.STOPPED, Refusal.COMPACTED])
async def test_changes_that_are_no_longer_kept_are_an_error_and_not_skipped(reason: Refusal) -> None:
    async with ControllerHarness.start() as s:
        changes = watch_changes(s.system, s.client, ALL, s.fake_api.revision)
        await s.client.create(CONFIGMAPS, config("one"))
        await anext(changes)
        s.fake_api.end_watches(reason)
        await s.client.create(CONFIGMAPS, config("two"))
        s.fake_api.forget_history()
        with pytest.raises(StatusError) as refused:
            await anext(changes)
        assert refused.value.code == 410


async def test_an_iterator_does_not_outwait_its_actor() -> None:
    async with ControllerHarness.start() as s:
        changes = watch_changes(s.system, s.client, ALL, s.fake_api.revision)
        await s.client.create(CONFIGMAPS, config("one"))
        await anext(changes)
        s.system.kill(next(path for path in s.system.cells if "queueing" in path))
        with pytest.raises(TransportError, match="killed"):
            await anext(changes)
