"""The step of a daemon's start that creates the objects of its settings."""

import asyncio
from contextlib import suppress
from functools import partial
from pathlib import Path

from actors import AskTimeout, Down
from orchestrator.api.files.manifests import Manifest
from orchestrator.client.client import Client
from orchestrator.cluster.degradation import Degradation
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.cluster.membership import list_node_names
from orchestrator.cluster.network.dns_service import DNS_SERVICE, create_dns_service
from orchestrator.cluster.nodes.system_pods import create_workloads
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.cluster.specs import build_component_spec
from orchestrator.daemon.manifests.addon_creator import AddonCreator
from orchestrator.daemon.manifests.applier import ApplyManifests, ManifestApplier, wait_until_usable
from orchestrator.daemon.manifests.classes import create_local_path_class, sync_ingress_classes
from orchestrator.daemon.manifests.files import list_default_folders, read_manifest_file, scan_files
from orchestrator.daemon.manifests.local_registry import publish_local_registry
from orchestrator.health import BackgroundWork
from orchestrator.network.classes import CLASSES

FIRST_APPLY_SECONDS = 20.0
"""How long the start waits for the manifests. Those that take longer are applied while the cluster runs."""
ADDON_SECONDS = 2.0
"""How long the start waits for add-ons such as the Service kube-dns, which a webhook can delay."""
MAX_PROBLEMS = 5
"""The most problems that are shown as degradations. The Events have all of them."""
REMEDY = "correct the file, which is applied when it changes"
LOCAL_REGISTRY = BackgroundWork(
    "local-registry",
    "the ConfigMap of the local registry is not updated",
    "remove the cause",
    min_failures=1,
    min_seconds=0,
)
SYSTEM_PODS = BackgroundWork("system-workloads", "pods of kube-system are missing", "remove the cause")
TAKEN_CLASSES = BackgroundWork(
    "ingress-classes",
    "the built-in router does not serve a class",
    "delete the class or change the setting, then restart the cluster",
    min_failures=1,
    min_seconds=0,
)


async def apply_startup_objects(cluster: ClusterRuntime) -> None:
    """Wait until pods can be created, apply the manifests, and create the add-ons."""
    config, client = cluster.config, cluster.client_for(ADMIN_IDENTITY)
    assert config.data_dir is not None
    await wait_until_usable(client, [("Namespace", "default"), ("Namespace", "kube-system")])
    scan = partial(scan_files, list_default_folders(config.data_dir), config.manifests)
    recorder, publish = cluster.components.get_recorder("controllers"), partial(_publish_problems, cluster)
    factory = partial(ManifestApplier, scan, _read_in_thread, client, recorder, publish)
    applier = await cluster.system.spawn(build_component_spec(factory, "manifests"))
    with suppress(AskTimeout, Down):  # The cluster is usable without its manifests, and the actor keeps trying.
        await applier.ask(ApplyManifests(), timeout=FIRST_APPLY_SECONDS)
    await _create_addons(cluster, client)  # After the manifests, which may have objects of the same names.


async def _create_addons(cluster: ClusterRuntime, client: Client) -> None:
    create_service = partial(create_dns_service, client, cluster.network.dns_address, cluster.config.cluster_domain)
    addons = [(create_service, DNS_SERVICE), (partial(_create_classes, cluster, client), CLASSES)]
    if cluster.config.local_registry or not cluster.config.joins:  # A later member need not repeat the setting.
        addons.append((partial(publish_local_registry, client, cluster.config.local_registry), LOCAL_REGISTRY))
    if cluster.config.system_pods and (nodes := list_node_names(cluster.config)):
        if is_real := cluster.node_factory.runtime != "simulated":
            await cluster.start_stand_in_monitor()
        addons.append((partial(create_workloads, client, nodes, is_real=is_real, config=cluster.config), SYSTEM_PODS))
    attempts = []
    for create, work in addons:
        attempts.append(asyncio.Event())
        await cluster.system.spawn(build_component_spec(partial(AddonCreator, create, work, attempts[-1]), work.name))
    with suppress(TimeoutError):
        async with asyncio.timeout(ADDON_SECONDS):
            for attempted in attempts:
                await attempted.wait()


async def _create_classes(cluster: ClusterRuntime, client: Client) -> None:
    config = cluster.config
    await cluster.ensure_default_storage_class()
    await create_local_path_class(client)
    if config.ingress.classes or not config.joins:
        for name in await sync_ingress_classes(client, config.ingress.classes):
            cause = "the setting ingress.classes names it, but it belongs to another controller"
            TAKEN_CLASSES.report_failure(cause, subject=f"ingressclass/{name}", system=cluster.system)


async def _read_in_thread(path: Path) -> list[Manifest]:
    return await asyncio.to_thread(read_manifest_file, path)  # Parsing a large file would stall the event loop.


def _publish_problems(cluster: ClusterRuntime, problems: list[str]) -> None:
    cluster.components.manifest_degradations = [Degradation(problem, REMEDY) for problem in problems[:MAX_PROBLEMS]]
