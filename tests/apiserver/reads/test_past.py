"""Reads of earlier moments, over the whole recorded history and with the rights of today."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from orchestrator import Cluster
from orchestrator.apiserver.frontend_messages import FindRevision, ReadHistory
from orchestrator.apiserver.reads.history import VersionCollector
from orchestrator.client.protocol import ApiRequest, Identity, Options, Request, Response, Target, Verb
from orchestrator.store.protocol import CommittedChange, Compact, Get, Value
from tests.apiserver.harness import ADMIN, body_of, encode

real_loop = pytest.mark.real_loop
ROLE = """
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: reader}
rules: [{apiGroups: [""], resources: [secrets], verbs: [get, list]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: reader}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: reader}
subjects: [{kind: User, name: jane, apiGroup: rbac.authorization.k8s.io}]
"""


def secret(value: str, **labels: str) -> dict[str, Any]:
    metadata = {"name": "door", "labels": labels}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {"code": value}}


@pytest.fixture
async def cluster(tmp_path: Path) -> AsyncIterator[Cluster]:
    async with Cluster(0, data_dir=tmp_path, history=True) as made:
        yield made


async def forget(cluster: Cluster) -> None:
    """Let the recorder read everything, and the store forget it."""
    revision = (await cluster.store.ask(Get([]))).revision
    assert (await cluster.api.ask(FindRevision(str(revision)))).status is None
    await cluster.store.ask(Compact(revision))


async def read(cluster: Cluster, who: Identity, verb: Verb, name: str = "", **options: Any) -> Response:
    target = Target("", "v1", "secrets", "default", name)
    return await cluster.api.ask(ApiRequest(who, Request(verb, target, options=Options(**options))))


@real_loop
async def test_old_values_of_secrets_are_for_those_who_may_read_them_now(cluster: Cluster) -> None:
    jane = Identity("jane", ("system:authenticated",))
    (made,) = await cluster.apply(secret("old"))
    await cluster.apply(secret("new"))
    await forget(cluster)
    then = int(made.metadata.resourceVersion)
    asked = ReadHistory(jane, Target("", "v1", "secrets", "default", "door"))
    assert (await read(cluster, jane, Verb.GET, "door", at=then)).code == 403
    assert (await read(cluster, jane, Verb.LIST, at=then)).code == 403
    assert (await cluster.api.ask(asked)).status["code"] == 403
    await cluster.apply(ROLE)
    assert body_of(await read(cluster, jane, Verb.GET, "door", at=then))["data"] == {"code": "b2xk"}
    assert [item.decode()["data"] for item in (await read(cluster, jane, Verb.LIST, at=then)).items] == [
        {"code": "b2xk"}
    ]
    assert [one.object["data"]["code"] for one in (await cluster.api.ask(asked)).versions] == ["b2xk", "bmV3"]
    await cluster.delete("role/reader")
    assert (await read(cluster, jane, Verb.GET, "door", at=then)).code == 403


@real_loop
async def test_a_list_of_the_past_has_selectors_namespaces_and_pages(cluster: Cluster) -> None:
    for name in "abc":
        await cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": f"space-{name}"}})
        await cluster.apply(secret(name, letter=name), namespace=f"space-{name}")
    then = (await cluster.store.ask(Get([]))).revision
    for name in "abc":
        await cluster.delete("secret/door", namespace=f"space-{name}")
    await forget(cluster)
    target, names = Target("", "v1", "secrets"), []
    options = Options(at=then, limit=2)
    while True:
        page = await cluster.api.ask(ApiRequest(ADMIN, Request(Verb.LIST, target, options=options)))
        assert (page.code, page.revision) == (200, then)
        names += [item.decode()["metadata"]["namespace"] for item in page.items]
        if not page.continue_token:
            break
        options = Options(at=then, limit=2, continue_token=page.continue_token)
    assert names == ["space-a", "space-b", "space-c"]
    options = Options(at=then, label_selector="letter!=b", field_selector="metadata.name=door")
    found = await cluster.api.ask(ApiRequest(ADMIN, Request(Verb.LIST, target, options=options)))
    assert [item.decode()["metadata"]["namespace"] for item in found.items] == ["space-a", "space-c"]


@real_loop
async def test_a_moment_is_a_revision_a_time_or_how_long_ago(cluster: Cluster) -> None:
    async def refusal(text: str) -> str:
        return (await cluster.api.ask(FindRevision(text))).status["message"]

    revision = (await cluster.store.ask(Get([]))).revision
    assert (await cluster.api.ask(FindRevision("0.0s"))).revision >= revision
    assert (await cluster.api.ask(FindRevision(str(revision)))).revision == revision
    assert "is before the recorded history, which begins at revision 0, 20" in await refusal("1h")
    assert "is before the recorded history" in await refusal("2001-02-03T04:05:06+01:00")
    assert "is in the future" in await refusal("2999-02-03T04:05:06Z")
    assert "does not exist yet" in await refusal("999999999")
    for text in ("", "0", "-5m", "yesterday", "9" * 40, "2001-02-31T00:00:00Z", "²"):
        assert "expected a revision, a time" in await refusal(text), text


def written(revision: int, replicas: int, ready: int, *, deleted: bool = False) -> CommittedChange:
    metadata = encode({"name": "web", "resourceVersion": str(revision), "managedFields": [revision]})
    parts = metadata, encode({"ready": ready}), encode({"replicas": replicas})
    return CommittedChange(revision, 0, deleted, b"", Value("apps/deployments/default/web", parts, revision, 1, 1))


def test_of_versions_that_differ_in_their_status_the_one_counts_that_changed_the_rest() -> None:
    every = [written(7, 3, 3, deleted=True), *(written(number, 3, number) for number in (6, 5, 4)), written(3, 2, 2)]
    chosen = VersionCollector(5, status=False)
    for version in every:
        chosen.add_versions([version])
    assert [version.revision for version in chosen.versions] == [7, 4, 3]
    assert not chosen.is_full
    chosen = VersionCollector(2, status=False)
    chosen.add_versions(every)
    assert ([version.revision for version in chosen.versions], chosen.is_full) == ([7, 4], True)


async def test_without_a_record_the_store_answers_for_its_last_minutes() -> None:
    async with Cluster(0) as cluster:
        await cluster.apply(secret("old"))
        then = (await cluster.store.ask(Get([]))).revision
        await cluster.apply(secret("new"))
        assert (await cluster.api.ask(FindRevision(str(then)))).revision == then
        assert body_of(await read(cluster, ADMIN, Verb.GET, "door", at=then))["data"] == {"code": "b2xk"}
        refused = await cluster.api.ask(FindRevision("5m"))
        assert "records no history (setting history)" in refused.status["message"]
        await cluster.store.ask(Compact((await cluster.store.ask(Get([]))).revision))
        assert (await read(cluster, ADMIN, Verb.GET, "door", at=then)).code == 410
