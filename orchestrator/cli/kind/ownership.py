"""Decides which clusters belong to ``podium kind``, and which names something else uses.

A cluster belongs to the command if its data directory has ``KIND_NAME_FILE``, which only ``claim_name`` writes.
Kubeconfig entries are recognized by their certificates and their data directory, and never by their names.
"""

import argparse
import http.client
import json
import os
import re
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote

from orchestrator.cli.errors import CommandError
from orchestrator.cluster.owner_labels import CLUSTERS_DIRECTORY, KIND_NAME_FILE
from orchestrator.daemon import datadir, kubeconfig_files, named_clusters
from orchestrator.daemon.kubeconfig_editing import KubeconfigFileError, read_document
from orchestrator.daemon.kubeconfig_entries import SECTIONS, index_section
from orchestrator.kubelet.runtime.docker.address import find_address
from orchestrator.private_files import create_private_directory, write_private_file

DEFAULT_NAME = "kind"
NODE_CONTAINER_LABEL = "io.x-k8s.kind.cluster"
MAX_NAME_LENGTH = 48
"""With ``-control-plane`` and a number, a node's name must fit into the 63 characters of a label value."""


class KindCluster(NamedTuple):
    """The cluster that ``podium kind`` has, or would have, under the name ``name``."""

    name: str

    @property
    def data_dir(self) -> Path:
        return named_clusters.get_kind_data_dir(self.name)

    @property
    def context(self) -> str:
        return named_clusters.format_kind_context(self.name)

    def exists(self) -> bool:
        return not self.data_dir.is_symlink() and named_clusters.read_kind_name(self.data_dir) == self.name != ""

    def list_nodes(self) -> list[str]:
        from orchestrator.cluster.membership import read_restored_node_names

        return read_restored_node_names(self.data_dir) if self.exists() else []


def select_cluster(options: argparse.Namespace, configured_name: str = "") -> KindCluster:
    return KindCluster(options.name or os.environ.get("KIND_CLUSTER_NAME") or configured_name or DEFAULT_NAME)


def list_clusters() -> list[KindCluster]:
    folders = datadir.default_data_dir().expanduser().glob(f"{CLUSTERS_DIRECTORY}/*")
    return [
        cluster for cluster in sorted(map(KindCluster, map(named_clusters.read_kind_name, folders))) if cluster.exists()
    ]


def check_name(cluster: KindCluster) -> None:
    """Raise ``CommandError`` unless the name can begin the name of a node."""
    if not re.fullmatch(r"([a-z0-9]([-a-z0-9]*[a-z0-9])?\.)*[a-z0-9][-a-z0-9]*", cluster.name):
        raise CommandError(f"{cluster.name!r} is not a valid cluster name; use lower-case letters, digits, '-' and '.'")
    if len(cluster.name) > MAX_NAME_LENGTH:
        raise CommandError(f"expected a cluster name of at most {MAX_NAME_LENGTH} characters, found {cluster.name!r}")


def check_no_other_cluster(cluster: KindCluster) -> None:
    """Raise ``CommandError`` if the name is that of a real kind cluster, or of a cluster of ``podium up``."""
    if os.path.lexists(cluster.data_dir) and not cluster.exists():
        raise CommandError(f"{cluster.data_dir} was not created by `podium kind`, which leaves it alone")
    filters = quote(json.dumps({"label": [f"{NODE_CONTAINER_LABEL}={cluster.name}"]}))
    if query_engine(f"/containers/json?all=1&filters={filters}"):
        raise CommandError(
            f'the cluster "{cluster.name}" belongs to the real kind, and Podium leaves it alone; '
            "delete it with the real kind, or choose another name"
        )


def check_context_is_free(cluster: KindCluster, paths: list[Path]) -> None:
    """Raise ``CommandError`` if an entry of another cluster has the name of the cluster's context."""
    entries = kubeconfig_files.load_entries(cluster.data_dir)
    for path in paths:
        try:
            document = read_document(path)
        except KubeconfigFileError as error:
            raise CommandError(str(error)) from error
        own_names = entries.find(document)
        if not entries.current and cluster.context in own_names.clusters:
            continue  # Left by this data directory, which was deleted without `podium kind`.
        for section, names in zip(SECTIONS, own_names, strict=True):
            if cluster.context in index_section(document, section) and cluster.context not in names:
                raise CommandError(
                    f"{path} has a {SECTIONS[section]} {cluster.context} that is not this cluster's; choose another "
                    f"name, or remove the entry with `kubectl config delete-{SECTIONS[section]} {cluster.context}`"
                )


def list_kubeconfigs(options: argparse.Namespace) -> list[Path]:
    """The kubeconfigs of a command. As with kind, new entries go to the first file that exists, or else to the last."""
    if options.kubeconfig:
        return [Path(options.kubeconfig).expanduser().absolute()]
    paths = kubeconfig_files.list_user_kubeconfigs(os.environ)
    return [path for path in paths if path.exists()] or paths[-1:]


def list_merge_targets(options: argparse.Namespace) -> list[Path]:
    """Like ``list_kubeconfigs``, but raises ``CommandError`` for a file that another cluster replaces and deletes."""
    paths = list_kubeconfigs(options)
    if kubeconfig_files.is_in_data_dir(paths[0]):
        raise CommandError(f"{paths[0]} is the file of another cluster; unset KUBECONFIG, or give --kubeconfig")
    return paths


def claim_name(cluster: KindCluster) -> None:
    """Create the data directory. Of several commands with one name, all but the first raise ``CommandError``."""
    create_private_directory(cluster.data_dir.parent)
    try:
        cluster.data_dir.mkdir(mode=0o700)
    except FileExistsError:
        raise build_exists_error(cluster) from None
    write_private_file(cluster.data_dir / KIND_NAME_FILE, f"{cluster.name}\n".encode())


def build_exists_error(cluster: KindCluster) -> CommandError:
    text = f'node(s) already exist for a cluster with the name "{cluster.name}"'  # Scripts search for kind's words.
    return CommandError(text)


def query_engine(target: str) -> Any:
    """The response of the Docker engine of this machine; None if the engine or the object is missing."""
    from orchestrator.cluster.network.engine_range import get_engine_json

    try:
        path = find_address().socket
        return None if path is None else get_engine_json(str(path), target)
    except OSError, ValueError, http.client.HTTPException:
        return None
