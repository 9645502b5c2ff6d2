"""Cluster-scoped objects that are stored below a namespace are saved, removed and reported, and never take effect.

The commit b3de7e72 wrote ``misplaced-objects.tar.xz``. Its user ``ann`` owns the namespace ``mine`` and created six
such objects, one of which made her an administrator of the cluster. ``objects.json`` has the legitimate objects.
"""

import asyncio
import json
from functools import partial

import pytest

from actors import ActorError
from orchestrator import Cluster
from orchestrator.apimachinery.encoded import encode
from orchestrator.apiserver.bootstrap.misplaced_objects import DIRECTORY
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.server import ApiServer
from orchestrator.cli.doctor.cluster import check_cluster
from orchestrator.client.protocol import ApiRequest, Identity, Verb
from orchestrator.embedding.forks.dump import Dump
from orchestrator.store.protocol import Batch, Change, Get, Range, SetQuota
from tests.apiserver.harness import request, start_api_server
from tests.store.released_data import ARCHIVE, stable_fields
from tests.support.archives import extract_archive
from tests.support.grants import build_binding

KEY = "rbac.authorization.k8s.io/clusterrolebindings/default/bob-cluster-admin"
MISPLACED_KEYS = {
    "apiextensions.k8s.io/customresourcedefinitions/mine/widgets.example.com",
    "example.com/globes/mine/earth",
    "rbac.authorization.k8s.io/clusterrolebindings/mine/owner",
    "rbac.authorization.k8s.io/clusterroles/mine/everything",
    "scheduling.k8s.io/priorityclasses/mine/anns",
    "storage.k8s.io/storageclasses/mine/anns",
}


def list_findings(data_dir):
    return [finding for finding in check_cluster(data_dir) if finding.subject == "misplaced objects"]


@pytest.mark.slow
@pytest.mark.real_loop
async def test_a_released_data_directory_loses_only_its_misplaced_objects(tmp_path, open_umask):
    extract_archive(ARCHIVE.with_name("misplaced-objects.tar.xz"), tmp_path)
    for _ in ("first start", "second start"):
        async with Cluster(data_dir=tmp_path, nodes=2) as cluster:
            assert not MISPLACED_KEYS & {value.key for value in (await cluster._runtime.store.ask(Range(""))).values}
            for item in json.loads((tmp_path / "objects.json").read_text()):
                name = f"{item['kind']}/{item['metadata']['name']}"
                stored = await cluster.get(name, namespace=item["metadata"].get("namespace", ""))
                assert stable_fields(dict(stored)) == stable_fields(item), name
            for namespace, code in (("mine", 200), ("", 403)):
                message = ApiRequest(Identity("ann"), request(Verb.LIST, "secrets", namespace=namespace))
                assert (await cluster._runtime.api.ask(message)).code == code
    [path] = (tmp_path / DIRECTORY).iterdir()
    assert path.stat().st_mode & 0o777 == 0o600
    saved = [f"{entry['namespace']}/{entry['object']['metadata']['name']}" for entry in json.loads(path.read_text())]
    assert sorted(saved) == sorted(key.split("/", 2)[2] for key in MISPLACED_KEYS)
    [finding] = list_findings(tmp_path)
    assert "ClusterRoleBinding/owner in mine" in finding.message
    assert str(path) in finding.remedy
    path.unlink()
    assert not list_findings(tmp_path)


@pytest.fixture
async def api():
    """A running server, whose store has got a misplaced binding from a member that is not upgraded yet."""
    async with start_api_server() as api:
        await api.store.ask(Batch([Change(KEY, encode(build_binding("cluster-admin")).parts())]))
        await asyncio.sleep(1)
        yield api


async def test_a_misplaced_binding_grants_nothing_while_it_is_stored(api):
    assert (await api.as_("bob").list("secrets")).code == 403


async def test_a_fork_leaves_misplaced_objects_out(api):
    assert Dump.from_store((await api.store.ask(Get([KEY]))).values).objects == []


async def test_misplaced_objects_are_removed_from_a_full_store(api, tmp_path):
    await api.store.ask(SetQuota(1))
    await api.system.spawn(partial(ApiServer, api.store, ServerConfig(), data_dir=tmp_path))
    assert (await api.store.ask(Get([KEY]))).values == [None]


async def test_a_server_that_cannot_save_the_objects_neither_deletes_them_nor_starts(api, tmp_path):
    (tmp_path / DIRECTORY).touch()
    with pytest.raises(ActorError, match=DIRECTORY):
        await api.system.spawn(partial(ApiServer, api.store, ServerConfig(), data_dir=tmp_path))
    assert (await api.store.ask(Get([KEY]))).values != [None]
