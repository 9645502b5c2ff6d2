"""The daemon applies manifest files at its start and when they change, and announces a local registry."""

import asyncio
from functools import partial

import pytest
import yaml

from actors import child
from orchestrator import Cluster
from orchestrator.client.kinds import CONFIGMAPS
from orchestrator.cluster.config import ClusterConfig, document, settings
from orchestrator.cluster.errors import ConfigError
from orchestrator.daemon.manifests.applier import MAX_RETRY_SECONDS, ApplyManifests, ManifestApplier
from orchestrator.daemon.manifests.files import list_default_folders, read_manifest_file, scan_files
from orchestrator.daemon.manifests.local_registry import NAME, NAMESPACE, publish_local_registry

CONFIG_MAP = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings, namespace: %s}\ndata: %s\n"
NAMESPACE_SHOP = "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n"
WIDGET = "apiVersion: example.com/v1\nkind: Widget\nmetadata: {name: first, namespace: shop}\n"
DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, kind: Widget}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
"""


class Events(list):
    def event(self, involved, kind, reason, message):
        self.append(reason)


@pytest.fixture
async def cluster():
    async with Cluster(nodes=0, clock="virtual") as cluster:
        yield cluster


async def read_file(path):
    return read_manifest_file(path)


async def start_applier(cluster, folder, events):
    """Returns a list that always has the current problems."""
    problems = []
    scan, publish = partial(scan_files, [], [folder]), partial(problems.__setitem__, slice(None))
    factory = partial(ManifestApplier, scan, read_file, cluster.client, events, publish)
    applier = await cluster.system.spawn(child(factory), name="manifests")
    await applier.ask(ApplyManifests())
    return problems


async def read_data(cluster, namespace="default"):
    return (await cluster.client.get(CONFIGMAPS, "settings", namespace)).get("data")


async def test_objects_may_come_before_their_namespace_and_definition(cluster, tmp_path):
    (tmp_path / "a.yaml").write_text(WIDGET)
    (tmp_path / "sub").mkdir()
    (tmp_path / "sub" / "z.yaml").write_text(f"{NAMESPACE_SHOP}---{DEFINITION}")
    (tmp_path / ".a.yaml").write_text("the backup of an editor")
    problems = await start_applier(cluster, tmp_path, Events())
    assert problems == []
    assert await cluster.find("widget/first", namespace="shop")


async def test_a_pod_waits_for_the_service_account_of_its_new_namespace(cluster, tmp_path):
    pod = "apiVersion: v1\nkind: Pod\nmetadata: {name: web, namespace: shop}\nspec: {containers: [{name: a, image: a}]}"
    (tmp_path / "a.yaml").write_text(f"{NAMESPACE_SHOP}---\n{pod}")
    await cluster.faults.delay(2.0, verb="create", path="serviceaccounts")
    assert await start_applier(cluster, tmp_path, Events()) == []
    assert await cluster.find("pod/web", namespace="shop")


async def test_a_changed_file_is_applied_and_a_deleted_file_leaves_its_objects(cluster, tmp_path):
    file, events = tmp_path / "a.yaml", Events()
    file.write_text(CONFIG_MAP % ("default", "{a: one, b: two}"))
    await start_applier(cluster, tmp_path, events)
    file.write_text(CONFIG_MAP % ("default", "{a: three}"))
    await asyncio.sleep(5)
    assert await read_data(cluster) == {"a": "three"}
    file.unlink()
    await asyncio.sleep(5)
    assert await read_data(cluster) == {"a": "three"}
    assert events == 2 * ["ManifestApplied"]


async def test_a_problem_is_reported_once_and_does_not_stop_other_files(cluster, tmp_path):
    (tmp_path / "a.yaml").write_text("kind:\n\tPod")
    (tmp_path / "b.yaml").write_text(CONFIG_MAP % ("shop", "{a: late}"))
    (tmp_path / "c.yaml").write_text(CONFIG_MAP % ("default", "{a: one}"))
    events = Events()
    problems = await start_applier(cluster, tmp_path, events)
    assert problems == [
        f"{tmp_path}/a.yaml: line 2 is indented with a tab; use spaces",
        f'{tmp_path}/b.yaml: line 1: namespaces "shop" not found',
    ]
    assert await read_data(cluster) == {"a": "one"}
    await asyncio.sleep(10)
    await cluster.apply(NAMESPACE_SHOP)
    await asyncio.sleep(MAX_RETRY_SECONDS)
    assert await read_data(cluster, "shop") == {"a": "late"}
    assert events.count("ManifestFailed") == 2
    (tmp_path / "a.yaml").unlink()
    await asyncio.sleep(5)
    assert problems == []


async def test_a_missing_path_is_a_problem(cluster, tmp_path):
    problems = await start_applier(cluster, tmp_path / "gone", Events())
    assert problems == [f"{tmp_path}/gone: cannot read it: No such file or directory"]


def test_a_member_also_reads_the_folder_of_its_group(tmp_path):
    (tmp_path / "member-1").mkdir()
    assert list_default_folders(tmp_path / "member-1") == [tmp_path / "manifests", tmp_path / "member-1/manifests"]
    assert scan_files(list_default_folders(tmp_path), []) == {}


async def test_the_local_registry_is_withdrawn_unless_a_user_has_published_it(cluster):
    await publish_local_registry(cluster.client, "localhost:5001")
    published = await cluster.client.get(CONFIGMAPS, NAME, NAMESPACE)
    assert yaml.safe_load(published["data"]["localRegistryHosting.v1"]) == {"host": "localhost:5001"}
    await publish_local_registry(cluster.client, "")
    assert not await cluster.find(f"configmap/{NAME}", namespace=NAMESPACE)
    await cluster.apply({**published, "metadata": {"name": NAME, "namespace": NAMESPACE}})
    await publish_local_registry(cluster.client, "")
    assert await cluster.find(f"configmap/{NAME}", namespace=NAMESPACE)


def test_the_settings_reach_the_daemon(tmp_path):
    config = ClusterConfig(**settings({"manifests": "deploy", "localRegistry": "localhost:5001"}, tmp_path))
    assert config.manifests == (tmp_path / "deploy",)
    assert ClusterConfig(**settings(document(config))) == config
    with pytest.raises(ConfigError, match="expected a host such as localhost:5001"):
        ClusterConfig(local_registry="http://localhost:5001")
