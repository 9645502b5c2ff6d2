"""Gives a new cluster the node labels and the StorageClass of a kind cluster."""

import time
from collections.abc import Callable, Sequence
from contextlib import closing
from pathlib import Path

from orchestrator.api.volumes import DEFAULT_CLASS
from orchestrator.apimachinery.conditions import has_true_condition
from orchestrator.cli.errors import CommandError
from orchestrator.cli.kind.plan import NodePlan
from orchestrator.cli.remote.access import load_access
from orchestrator.cli.remote.connection import MERGE, ApiConnection
from orchestrator.daemon.datadir import find_admin_kubeconfig

NODES = "/api/v1/nodes"
STORAGE_CLASSES = "/apis/storage.k8s.io/v1/storageclasses"
SYSTEM_PODS = "/api/v1/namespaces/kube-system/pods"
REGISTRATION_SECONDS = 60.0
POLL_SECONDS = 0.02


def prepare_cluster(data_dir: Path, nodes: Sequence[NodePlan], wait_seconds: float) -> bool:
    """Returns False if the nodes were not ready within a ``wait_seconds`` above 0. Raises ``CommandError``."""
    with closing(ApiConnection(load_access(str(find_admin_kubeconfig(data_dir)), None, {}, data_dir))) as api:
        _delay_volume_binding(api)
        if not poll(lambda: len(api.get(NODES)["items"]) >= len(nodes), REGISTRATION_SECONDS):
            raise CommandError(f"the nodes have not registered within {REGISTRATION_SECONDS:g} s")
        for node in nodes:
            if node.labels:  # A node may not give itself a role, so the administrator does.
                api.request("PATCH", f"{NODES}/{node.name}", body={"metadata": {"labels": node.labels}}, content=MERGE)
        # `kubectl wait` fails at once if no pod matches.
        for label in ("kube-dns", "kube-proxy"):
            query = {"labelSelector": f"k8s-app={label}"}
            if not poll(lambda: bool(api.get(SYSTEM_PODS, query)["items"]), REGISTRATION_SECONDS):  # noqa: B023
                raise CommandError(f"the pods of {label} were not created within {REGISTRATION_SECONDS:g} s")
        return not wait_seconds or poll(lambda: _are_nodes_ready(api), wait_seconds)


def _delay_volume_binding(api: ApiConnection) -> None:
    """Replace the default StorageClass, whose binding mode cannot be changed."""
    from orchestrator.controllers.volumes.default_class import build_default_storage_class
    from orchestrator.controllers.volumes.local_path import LOCAL_PATH_FIELDS

    api.request("DELETE", f"{STORAGE_CLASSES}/{DEFAULT_CLASS}")
    api.request("POST", STORAGE_CLASSES, body=build_default_storage_class() | LOCAL_PATH_FIELDS)


def _are_nodes_ready(api: ApiConnection) -> bool:
    return all(has_true_condition(node, "Ready") for node in api.get(NODES)["items"])


def poll(check: Callable[[], bool], seconds: float) -> bool:
    deadline = time.monotonic() + seconds
    while not check():
        if time.monotonic() > deadline:
            return False
        time.sleep(POLL_SECONDS)
    return True
