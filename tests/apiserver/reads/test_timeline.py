"""The changes of many objects, from the recorded history and from the store's own."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from orchestrator import Cluster
from orchestrator.apiserver.frontend_messages import ReadTimeline
from orchestrator.client.kinds import CONFIGMAPS
from orchestrator.client.protocol import Identity
from orchestrator.store.protocol import Compact
from tests.apiserver.harness import ADMIN
from tests.apiserver.reads.objects import ROLE, secret

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]


@pytest.fixture(params=[True, False], ids=["recorded", "store"])
async def cluster(tmp_path: Path, request: pytest.FixtureRequest) -> AsyncIterator[Cluster]:
    async with Cluster(0, data_dir=tmp_path, history=request.param) as started:
        yield started


def config_map(name: str, value: int = 0) -> dict:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"value": str(value)}}


async def describe_changes(cluster: Cluster, identity: Identity = ADMIN, **query) -> list[str]:
    timeline = await cluster._runtime.api.ask(ReadTimeline(identity, **query))
    return [f"{change.verb} {change.kind} {change.target.name}" for change in timeline.changes]


async def test_changes_of_users_in_a_namespace_are_listed_newest_first(cluster: Cluster) -> None:
    await cluster.apply(config_map("a"))
    await cluster.apply(config_map("elsewhere"), namespace="kube-public")
    await cluster.apply(config_map("a", 1))
    await cluster.delete("configmap/a")
    users = await describe_changes(cluster, namespace="default", components=False)
    assert users == ["deleted ConfigMap a", "changed ConfigMap a", "created ConfigMap a"]
    assert "created ServiceAccount default" in await describe_changes(cluster, namespace="default")


async def test_the_write_that_begins_a_graceful_deletion_is_a_deletion(cluster: Cluster) -> None:
    held = config_map("a") | {"metadata": {"name": "a", "finalizers": ["example.com/hold"]}}
    await cluster.apply(held)
    await cluster.client.delete(CONFIGMAPS, "a", "default")
    await cluster.apply(held | {"data": {"value": "1"}})
    users = await describe_changes(cluster, namespace="default", components=False)
    assert users == ["changed ConfigMap a", "deleted ConfigMap a", "created ConfigMap a"]


async def test_pages_have_each_change_once(cluster: Cluster) -> None:
    written_revisions = [
        int((await cluster.apply(config_map("a", value)))[0].metadata.resourceVersion) for value in range(300)
    ]
    listed_revisions, before = [], 0
    while True:
        page = await cluster._runtime.api.ask(
            ReadTimeline(ADMIN, "default", written_revisions[9], before, 70, components=False)
        )
        listed_revisions += [change.revision for change in page.changes]
        if not (before := page.next):
            break
    assert listed_revisions == written_revisions[:9:-1]


async def test_a_user_sees_the_changes_of_what_they_may_read_now(cluster: Cluster) -> None:
    jane = Identity("jane", ("system:authenticated",))
    await cluster.apply([secret("old"), config_map("a")])
    assert await describe_changes(cluster, jane, namespace="default") == []
    await cluster.apply(ROLE)
    assert await describe_changes(cluster, jane, namespace="default") == ["created Secret door"]


async def test_a_gap_is_on_the_page_that_covers_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with Cluster(0, data_dir=tmp_path, history=True) as cluster:
        await cluster.apply(config_map("before"))
        await describe_changes(cluster)
        with monkeypatch.context() as full_disk:
            full_disk.setattr("orchestrator.store.archive.files.measure_free_bytes", lambda folder: 0)
            (lost,) = await cluster.apply(config_map("lost"))
            await cluster._runtime.store.ask(Compact(int(lost.metadata.resourceVersion)))
        await describe_changes(cluster)
        await cluster.apply([config_map("after"), config_map("last")])
        pages, before = [], 0
        for _ in range(3):
            page = await cluster._runtime.api.ask(ReadTimeline(ADMIN, "default", 0, before, 1, components=False))
            pages.append((page.changes[0].target.name, len(page.gaps)))
            before = page.next
        assert [name for name, _ in pages] == ["last", "after", "before"]
        assert (pages[0][1], sum(count for _, count in pages)) == (0, 1)
