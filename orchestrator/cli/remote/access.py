"""Selects the cluster of a verb: by option, ``$KUBECONFIG``, ``~/.kube/config``, or the cluster on this machine."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path

from orchestrator.cli.clusters.alternatives import add_named_clusters
from orchestrator.cli.errors import CommandError
from orchestrator.client import kubeconfig
from orchestrator.client.errors import KubeconfigError
from orchestrator.client.kubeconfig import ClusterAccess
from orchestrator.daemon import datadir


def load_access(path: str | None, context: str | None, environment: Mapping[str, str], home: Path) -> ClusterAccess:
    """Server and credentials from the kubeconfig. Raises ``CommandError`` with the paths searched if there is none."""
    files = list_kubeconfig_candidates(path, environment, home)
    has_file = any(map(os.path.exists, files))
    # Without a path, the reader merges the files of $KUBECONFIG, or uses the service account of a pod.
    only_file = files[0] if len(files) == 1 and (has_file or path) else None
    try:
        return kubeconfig.load_kubeconfig(only_file, context=context or "", environment=environment, home=home)
    except KubeconfigError as error:
        if not (path or context or environment.get("KUBECONFIG")) and _should_use_default_cluster(files[0]):
            return load_access(str(datadir.default_data_dir() / "kubeconfig"), None, environment, home)
        searched = ", ".join(map(str, files))
        missing = f"there is no kubeconfig at {searched}; `podium up` makes one, --kubeconfig selects another"
        raise CommandError(str(error) if has_file else add_named_clusters(missing)) from error


def find_implicit_kubeconfig(environment: Mapping[str, str], home: Path) -> Path | None:
    """The default cluster's kubeconfig, if a verb without options uses that file although kubectl would not."""
    if environment.get("KUBECONFIG") or not _should_use_default_cluster(home / ".kube" / "config"):
        return None
    return datadir.default_data_dir() / "kubeconfig"


def _should_use_default_cluster(user_file: Path) -> bool:
    """Whether the default cluster exists and ``user_file`` selects no context, as after ``podium reset NAME``."""
    from orchestrator.daemon.kubeconfig_editing import KubeconfigFileError, read_document

    try:
        has_context = bool(read_document(user_file).get("current-context"))
    except KubeconfigFileError:
        return False
    return not has_context and (datadir.default_data_dir() / "kubeconfig").exists()


def list_kubeconfig_candidates(path: str | None, environment: Mapping[str, str], home: Path) -> list[Path]:
    """The kubeconfig files in kubectl's order of precedence, else the one of the cluster on this machine."""
    files = kubeconfig.list_kubeconfig_paths(path, environment, home)
    if path or environment.get("KUBECONFIG") or files[0].exists():
        return files
    return [datadir.default_data_dir() / "kubeconfig"]
