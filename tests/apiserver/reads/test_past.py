"""Reads of earlier points in time, over the whole recorded history and with the rights of today."""

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from orchestrator import Cluster
from orchestrator.apiserver.frontend_messages import FindRevision, ReadHistory
from orchestrator.apiserver.reads.history import MAX_RESPONSE_BYTES, VersionCollector
from orchestrator.client.protocol import ApiRequest, Identity, Options, Request, Response, Target, Verb
from orchestrator.store.protocol import CommittedChange, Compact, Get, Value
from tests.apiserver.harness import ADMIN, body_of, encode
from tests.apiserver.reads.objects import ROLE, secret

real_loop = pytest.mark.real_loop


@pytest.fixture
async def cluster(tmp_path: Path) -> AsyncIterator[Cluster]:
    async with Cluster(0, data_dir=tmp_path, history=True) as started:
        yield started


async def record_and_compact(cluster: Cluster) -> None:
    """Let the recorder read everything, and the store forget it."""
    revision = (await cluster._runtime.store.ask(Get([]))).revision
    assert (await cluster._runtime.api.ask(FindRevision(str(revision)))).status is None
    await cluster._runtime.store.ask(Compact(revision))


async def read_secrets(cluster: Cluster, identity: Identity, verb: Verb, name: str = "", **options: Any) -> Response:
    target = Target("", "v1", "secrets", "default", name)
    return await cluster._runtime.api.ask(ApiRequest(identity, Request(verb, target, options=Options(**options))))


@real_loop
async def test_old_values_of_secrets_are_for_those_who_may_read_them_now(cluster: Cluster) -> None:
    jane = Identity("jane", ("system:authenticated",))
    (created,) = await cluster.apply(secret("old"))
    await cluster.apply(secret("new"))
    await record_and_compact(cluster)
    old_revision = int(created.metadata.resourceVersion)
    history_request = ReadHistory(jane, Target("", "v1", "secrets", "default", "door"))
    assert (await read_secrets(cluster, jane, Verb.GET, "door", at=old_revision)).code == 403
    assert (await read_secrets(cluster, jane, Verb.LIST, at=old_revision)).code == 403
    assert (await cluster._runtime.api.ask(history_request)).status["code"] == 403
    await cluster.apply(ROLE)
    assert body_of(await read_secrets(cluster, jane, Verb.GET, "door", at=old_revision))["data"] == {"code": "b2xk"}
    assert [
        item.decode()["data"] for item in (await read_secrets(cluster, jane, Verb.LIST, at=old_revision)).items
    ] == [{"code": "b2xk"}]
    assert [
        version.object["data"]["code"] for version in (await cluster._runtime.api.ask(history_request)).versions
    ] == [
        "b2xk",
        "bmV3",
    ]
    await cluster.delete("role/reader")
    assert (await read_secrets(cluster, jane, Verb.GET, "door", at=old_revision)).code == 403


@real_loop
async def test_a_list_of_the_past_has_selectors_namespaces_and_pages(cluster: Cluster) -> None:
    for name in "abc":
        await cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": f"space-{name}"}})
        await cluster.apply(secret(name, letter=name), namespace=f"space-{name}")
    old_revision = (await cluster._runtime.store.ask(Get([]))).revision
    for name in "abc":
        await cluster.delete("secret/door", namespace=f"space-{name}")
    await record_and_compact(cluster)
    target, names = Target("", "v1", "secrets"), []
    options = Options(at=old_revision, limit=2)
    while True:
        page = await cluster._runtime.api.ask(ApiRequest(ADMIN, Request(Verb.LIST, target, options=options)))
        assert (page.code, page.revision) == (200, old_revision)
        names += [item.decode()["metadata"]["namespace"] for item in page.items]
        if not page.continue_token:
            break
        options = Options(at=old_revision, limit=2, continue_token=page.continue_token)
    assert names == ["space-a", "space-b", "space-c"]
    options = Options(at=old_revision, label_selector="letter!=b", field_selector="metadata.name=door")
    response = await cluster._runtime.api.ask(ApiRequest(ADMIN, Request(Verb.LIST, target, options=options)))
    assert [item.decode()["metadata"]["namespace"] for item in response.items] == ["space-a", "space-c"]


@real_loop
async def test_a_point_in_time_is_a_revision_a_timestamp_or_an_age(cluster: Cluster) -> None:
    async def error_message(text: str) -> str:
        return (await cluster._runtime.api.ask(FindRevision(text))).status["message"]

    revision = (await cluster._runtime.store.ask(Get([]))).revision
    assert (await cluster._runtime.api.ask(FindRevision("0.0s"))).revision >= revision
    assert (await cluster._runtime.api.ask(FindRevision(str(revision)))).revision == revision
    assert "is before the recorded history, which begins at revision 0, 20" in await error_message("1h")
    assert "is before the recorded history" in await error_message("2001-02-03T04:05:06+01:00")
    assert "is in the future" in await error_message("2999-02-03T04:05:06Z")
    assert "does not exist yet" in await error_message("999999999")
    for text in ("", "0", "-5m", "yesterday", "9" * 40, "2001-02-31T00:00:00Z", "²"):
        assert "expected a revision, a time" in await error_message(text), text


def make_committed_change(revision: int, replicas: int, ready: int, *, deleted: bool = False) -> CommittedChange:
    metadata = encode({"name": "web", "resourceVersion": str(revision), "managedFields": [revision]})
    parts = metadata, encode({"ready": ready}), encode({"replicas": replicas})
    return CommittedChange(revision, 0, deleted, b"", Value("apps/deployments/default/web", parts, revision, 1, 1))


def test_of_versions_that_differ_in_their_status_the_one_counts_that_changed_the_rest() -> None:
    all_versions = [
        make_committed_change(7, 3, 3, deleted=True),
        *(make_committed_change(number, 3, number) for number in (6, 5, 4)),
        make_committed_change(3, 2, 2),
    ]
    collector = VersionCollector(5, status=False)
    for version in all_versions:
        collector.add_versions([version])
    assert [version.revision for version in collector.versions] == [7, 4, 3]
    assert not collector.is_full
    collector = VersionCollector(2, status=False)
    collector.add_versions(all_versions)
    assert ([version.revision for version in collector.versions], collector.is_full) == ([7, 4], True)


async def test_without_a_record_the_store_answers_for_its_last_minutes() -> None:
    async with Cluster(0) as cluster:
        await cluster.apply(secret("old"))
        old_revision = (await cluster._runtime.store.ask(Get([]))).revision
        await cluster.apply(secret("new"))
        assert (await cluster._runtime.api.ask(FindRevision(str(old_revision)))).revision == old_revision
        assert body_of(await read_secrets(cluster, ADMIN, Verb.GET, "door", at=old_revision))["data"] == {
            "code": "b2xk"
        }
        refused = await cluster._runtime.api.ask(FindRevision("5m"))
        assert "records no history (setting history)" in refused.status["message"]
        await cluster._runtime.store.ask(Compact((await cluster._runtime.store.ask(Get([]))).revision))
        assert (await read_secrets(cluster, ADMIN, Verb.GET, "door", at=old_revision)).code == 410


@real_loop
@pytest.mark.parametrize(
    ("size", "pages"),
    [(MAX_RESPONSE_BYTES // 5 - 1000, ["abcde"]), (MAX_RESPONSE_BYTES // 5, ["bcde", "a"]), (2**20, ["de", "bc", "a"])],
)
async def test_large_versions_are_returned_in_pages(cluster: Cluster, size: int, pages: list[str]) -> None:
    for letter in "abcde":
        data = {"k": letter * size}
        await cluster.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "large"}, "data": data})
    target, before = Target("", "v1", "configmaps", "default", "large"), 0
    for page in pages:
        history = await cluster._runtime.api.ask(ReadHistory(ADMIN, target, limit=50, before=before))
        assert "".join(version.object["data"]["k"][0] for version in history.versions) == page
        before = history.next
    assert before == 0
