"""The changes of many objects, from the recorded history and from the store's own."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from orchestrator import Cluster
from orchestrator.apiserver.frontend_messages import ReadTimeline
from orchestrator.client.protocol import Identity
from tests.apiserver.harness import ADMIN
from tests.apiserver.reads.test_past import ROLE, secret

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]


@pytest.fixture(params=[True, False], ids=["recorded", "store"])
async def cluster(tmp_path: Path, request: pytest.FixtureRequest) -> AsyncIterator[Cluster]:
    async with Cluster(0, data_dir=tmp_path, history=request.param) as made:
        yield made


def settings(name: str, value: int = 0) -> dict:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"value": str(value)}}


async def told(cluster: Cluster, who: Identity = ADMIN, **query) -> list[str]:
    found = await cluster.api.ask(ReadTimeline(who, **query))
    return [f"{one.verb} {one.kind} {one.target.name}" for one in found.changes]


async def test_changes_of_users_in_a_namespace_are_listed_newest_first(cluster: Cluster) -> None:
    await cluster.apply(settings("a"))
    await cluster.apply(settings("elsewhere"), namespace="kube-public")
    await cluster.apply(settings("a", 1))
    await cluster.delete("configmap/a")
    users = await told(cluster, namespace="default", components=False)
    assert users == ["deleted ConfigMap a", "changed ConfigMap a", "created ConfigMap a"]
    assert "created ServiceAccount default" in await told(cluster, namespace="default")


async def test_pages_have_each_change_once(cluster: Cluster) -> None:
    made = [int((await cluster.apply(settings("a", value)))[0].metadata.resourceVersion) for value in range(300)]
    found, before = [], 0
    while True:
        page = await cluster.api.ask(ReadTimeline(ADMIN, "default", made[9], before, 70, components=False))
        found += [one.revision for one in page.changes]
        if not (before := page.next):
            break
    assert found == made[:9:-1]


async def test_a_user_sees_the_changes_of_what_they_may_read_now(cluster: Cluster) -> None:
    jane = Identity("jane", ("system:authenticated",))
    await cluster.apply([secret("old"), settings("a")])
    assert await told(cluster, jane, namespace="default") == []
    await cluster.apply(ROLE)
    assert await told(cluster, jane, namespace="default") == ["created Secret door"]
