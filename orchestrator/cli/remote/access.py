"""Selects the cluster of a verb: by option, ``$KUBECONFIG``, ``~/.kube/config``, or the cluster on this machine."""

import os
from collections.abc import Mapping
from pathlib import Path

from orchestrator.cli.clusters.alternatives import add_named_clusters
from orchestrator.cli.errors import CommandError
from orchestrator.client import kubeconfig
from orchestrator.client.errors import KubeconfigError
from orchestrator.client.kubeconfig import ClusterAccess
from orchestrator.cluster.host.directories import default_data_dir


def load_access(path: str | None, context: str | None, environment: Mapping[str, str], home: Path) -> ClusterAccess:
    """Server and credentials from the kubeconfig. Raises ``CommandError`` with the paths searched if there is none."""
    files = list_kubeconfig_candidates(path, environment, home)
    has_file = any(map(os.path.exists, files))
    # Without a path, the reader merges the files of $KUBECONFIG, or uses the service account of a pod.
    only_file = files[0] if len(files) == 1 and (has_file or path) else None
    try:
        return kubeconfig.load_kubeconfig(only_file, context=context or "", environment=environment, home=home)
    except KubeconfigError as error:
        if has_file and not (path or context) and not _has_current_context(files):
            remedy = "select a cluster with --cluster NAME or --context, or for all commands with `podium up [NAME]`"
            raise CommandError(f"{error}; {remedy}") from error
        searched = ", ".join(map(str, files))
        missing = f"there is no kubeconfig at {searched}; `podium up` makes one, --kubeconfig selects another"
        raise CommandError(str(error) if has_file else add_named_clusters(missing)) from error


def find_implicit_kubeconfig(environment: Mapping[str, str], home: Path) -> Path | None:
    """The default cluster's kubeconfig, if a verb without options uses that file although kubectl would not."""
    path = default_data_dir() / "kubeconfig"
    return (
        path if not environment.get("KUBECONFIG") and not (home / ".kube/config").exists() and path.exists() else None
    )


def _has_current_context(files: list[Path]) -> bool:
    from orchestrator.daemon.kubeconfig_editing import KubeconfigFileError, read_document

    try:
        return any(read_document(file).get("current-context") for file in files)
    except KubeconfigFileError:
        return True


def list_kubeconfig_candidates(path: str | None, environment: Mapping[str, str], home: Path) -> list[Path]:
    """The kubeconfig files in kubectl's order of precedence, else the one of the cluster on this machine."""
    files = kubeconfig.list_kubeconfig_paths(path, environment, home)
    if path or environment.get("KUBECONFIG") or files[0].exists():
        return files
    return [default_data_dir() / "kubeconfig"]
