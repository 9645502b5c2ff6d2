"""A user of one namespace sees the history of that namespace, and not of another namespace that had its name."""

import shutil

import pytest

from orchestrator import Cluster
from orchestrator.apimachinery.encoded import encode
from orchestrator.apiserver.frontend_messages import ReadHistory, ReadTimeline
from orchestrator.apiserver.reads.paging import encode_continue_token
from orchestrator.apiserver.reads.visibility import MAX_NAMESPACE_VERSIONS
from orchestrator.client.kinds import NAMESPACES, PRIORITYCLASSES, SECRETS
from orchestrator.client.protocol import ApiRequest, Options, Request, Verb
from orchestrator.diagnostics.search import Subject
from orchestrator.store.backup import restore_snapshot, save_offline
from orchestrator.store.protocol import Batch, Change, Get
from orchestrator.ui.reasons import build_chain_response, build_why_response
from tests.apiserver.harness import ADMIN
from tests.support.grants import BOB, build_binding, build_cluster_role

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]
DB, ALL_SECRETS, STAGING = SECRETS.target("staging", "db"), SECRETS.target("staging"), NAMESPACES.target("", "staging")


@pytest.fixture(params=[True, False], ids=["recorded", "unrecorded"])
async def cluster(request, tmp_path):
    async with Cluster(0, data_dir=tmp_path, history=request.param) as started:
        yield started


async def write_object(cluster, kind, name, team):
    manifest = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "labels": {"team": team}}}
    (written,) = await cluster.apply(manifest, namespace="staging")
    return int(written.metadata.resourceVersion)


async def move_in(cluster, team):
    await write_object(cluster, "Namespace", "staging", team)
    await cluster.apply(build_binding("cluster-admin", "staging"))
    await write_object(cluster, "Secret", team, team)
    return await write_object(cluster, "Secret", "db", team)


async def move_out(cluster):
    await cluster.delete("namespace/staging")
    await cluster.wait("namespace/staging", "deleted")


async def read(cluster, identity, target, **options):
    request = Request(Verb.GET if target.name else Verb.LIST, target, options=Options(**options))
    return await cluster._runtime.api.ask(ApiRequest(identity, request))


async def list_teams(cluster, identity, target, **options):
    history = await cluster._runtime.api.ask(ReadHistory(identity, target, **options))
    assert history.status is None
    return {version.object["metadata"]["labels"]["team"] for version in history.versions}


async def list_changed_names(cluster, identity):
    return {
        change.target.name for change in (await cluster._runtime.api.ask(ReadTimeline(identity, limit=1000))).changes
    }


async def test_a_former_namespace_needs_cluster_wide_permission(cluster):
    then = await move_in(cluster, "former")
    await move_out(cluster)
    now = await move_in(cluster, "present")
    for target in (DB, STAGING):
        assert await list_teams(cluster, BOB, target) == {"present"}
        assert await list_teams(cluster, BOB, target, before=then + 1) == set()
    assert await list_changed_names(cluster, BOB) & {"former", "present", "kube-system"} == {"present"}
    former = Subject(SECRETS, "staging", "former")
    assert "does not exist" in (await build_why_response(cluster._runtime.api, BOB, former))["sentence"]
    assert (await build_chain_response(cluster._runtime.api, BOB, former, None))["steps"] == []
    assert len((await read(cluster, BOB, ALL_SECRETS, at=now)).items) == 2
    reads = [
        *((target, {"at": then}) for target in (DB, STAGING, ALL_SECRETS)),
        (ALL_SECRETS, {"at": then, "field_selector": "metadata.name=db"}),
        (ALL_SECRETS, {"at": now, "resource_version": str(then), "resource_version_match": "Exact"}),
        (ALL_SECRETS, {"at": now, "resource_version": str(then), "limit": 5, "label_selector": "team"}),
        (ALL_SECRETS, {"at": now, "continue_token": encode_continue_token(then, "a", "")}),
    ]
    assert {(await read(cluster, BOB, target, **options)).code for target, options in reads} == {403}
    await cluster.apply([build_cluster_role("reader", ["get", "list"]), build_binding("reader")])
    assert {(await read(cluster, BOB, target, **options)).code for target, options in reads} == {200}
    assert await list_teams(cluster, BOB, DB) == {"former", "present"}
    assert "former" in await list_changed_names(cluster, BOB)


async def test_a_permission_for_some_names_does_not_cover_a_deleted_namespace(cluster):
    await cluster.apply([build_cluster_role("named", ["get", "list"], names=["staging", "db"]), build_binding("named")])
    then = await move_in(cluster, "former")
    await move_out(cluster)
    assert await list_teams(cluster, BOB, DB) == set()
    response = await read(cluster, BOB, NAMESPACES.target(""), at=then, field_selector="metadata.name=staging")
    assert response.code == 403


async def test_a_restored_namespace_does_not_see_its_successor(tmp_path):
    data_dir, snapshot = tmp_path / "data", tmp_path / "snapshot"
    log = data_dir / "store" / "log.sqlite"
    async with Cluster(0, data_dir=data_dir, history=True) as cluster:
        await move_in(cluster, "first")
    await save_offline(str(log), snapshot)
    async with Cluster(0, data_dir=data_dir, history=True) as cluster:
        await move_out(cluster)
        then = await move_in(cluster, "successor")
        assert await list_teams(cluster, BOB, DB) == {"successor"}
    shutil.rmtree(log.parent)
    await restore_snapshot(str(log), snapshot, 1_000_000)
    async with Cluster(0, data_dir=data_dir, history=True) as cluster:
        assert "successor" in await list_teams(cluster, ADMIN, DB)
        await write_object(cluster, "Secret", "db", "restored")
        await write_object(cluster, "Secret", "db", "latest")
        assert await list_teams(cluster, BOB, DB) == {"restored", "latest"}
        assert (await read(cluster, BOB, DB, at=then)).code == 403


async def test_the_history_before_the_examined_versions_of_a_namespace_is_hidden(tmp_path):
    async with Cluster(0, data_dir=tmp_path, history=True) as cluster:
        then = await move_in(cluster, "first")
        for number in range(MAX_NAMESPACE_VERSIONS - 1):
            await write_object(cluster, "Namespace", "staging", str(number))
        assert (await read(cluster, BOB, DB, at=then)).code == 200
        await write_object(cluster, "Namespace", "staging", "last")
        assert (await read(cluster, BOB, DB, at=then)).code == 403


async def test_keys_that_do_not_fit_the_scope_of_their_kind_are_left_out(cluster):
    misplaced = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "misplaced"}}
    key = "scheduling.k8s.io/priorityclasses/default/misplaced"
    await cluster._runtime.store.ask(Batch([Change(key, encode(misplaced).parts())]))
    now = (await cluster._runtime.store.ask(Get([]))).revision
    assert "misplaced" not in await list_changed_names(cluster, ADMIN)
    for limit in (0, 1):
        response = await read(cluster, ADMIN, PRIORITYCLASSES.target(""), at=now, limit=limit)
        assert response.items[0].decode()["metadata"]["name"] == "system-cluster-critical"


async def test_the_timeline_shows_names_only_to_a_user_who_may_list_them(cluster):
    await write_object(cluster, "Namespace", "staging", "a")
    await write_object(cluster, "Secret", "db", "a")
    for verb, names in (("get", set()), ("list", {"db"})):
        await cluster.apply([build_cluster_role(verb, [verb], ["secrets"]), build_binding(verb, "staging")])
        assert await list_changed_names(cluster, BOB) & {"db", "staging"} == names
