"""The iterator over changes returns each change once, and raises an error when it cannot continue."""

import pytest

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import CONFIGMAPS
from orchestrator.client.reflector import WatchQuery
from orchestrator.embedding.watching import watch_changes
from orchestrator.store.protocol import Refusal
from tests.support.harness import InformerHarness

ALL = WatchQuery(CONFIGMAPS)


def make_config_map(name: str) -> Object:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "default"}}


async def test_an_iterator_that_lags_gets_each_change_once_and_the_watch_resumes_when_it_has_caught_up() -> None:
    async with InformerHarness.start() as harness:
        changes = watch_changes(harness.system, harness.client, ALL, harness.fake_api.revision)
        await harness.client.create(CONFIGMAPS, make_config_map("c0"))
        names = [(await anext(changes)).object.metadata.name]
        for number in range(1, 5):
            await harness.client.create(CONFIGMAPS, make_config_map(f"c{number}"))
        harness.fake_api.end_watches(Refusal.SLOW)
        await harness.settle(200.0)
        await harness.client.create(CONFIGMAPS, make_config_map("c5"))
        names += [(await anext(changes)).object.metadata.name for _ in range(5)]
        assert names == [f"c{number}" for number in range(6)]
        await changes.aclose()


@pytest.mark.parametrize("reason", [Refusal.STOPPED, Refusal.COMPACTED])
async def test_changes_that_are_no_longer_kept_are_an_error_and_not_skipped(reason: Refusal) -> None:
    async with InformerHarness.start() as harness:
        changes = watch_changes(harness.system, harness.client, ALL, harness.fake_api.revision)
        await harness.client.create(CONFIGMAPS, make_config_map("one"))
        await anext(changes)
        harness.fake_api.end_watches(reason)
        await harness.client.create(CONFIGMAPS, make_config_map("two"))
        harness.fake_api.forget_history()
        with pytest.raises(StatusError) as refused:
            await anext(changes)
        assert refused.value.code == 410


async def test_an_iterator_does_not_outwait_its_actor() -> None:
    async with InformerHarness.start() as harness:
        changes = watch_changes(harness.system, harness.client, ALL, harness.fake_api.revision)
        await harness.client.create(CONFIGMAPS, make_config_map("one"))
        await anext(changes)
        harness.system.kill(next(path for path in harness.system.cells if "queueing" in path))
        with pytest.raises(TransportError, match="killed"):
            await anext(changes)
