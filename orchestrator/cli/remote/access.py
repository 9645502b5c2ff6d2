"""Selects the cluster of a verb: by option, ``$KUBECONFIG``, ``~/.kube/config``, or the cluster on this machine."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path

from orchestrator.cli.errors import CommandError
from orchestrator.client import kubeconfig
from orchestrator.client.errors import KubeconfigError
from orchestrator.client.kubeconfig import ClusterAccess
from orchestrator.daemon import datadir


def load_access(path: str | None, context: str | None, environment: Mapping[str, str], home: Path) -> ClusterAccess:
    """Server and credentials from the kubeconfig. Raises ``CommandError`` with the paths searched if there is none."""
    files = list_kubeconfig_candidates(path, environment, home)
    existing = [file for file in files if file.exists()]
    if not existing:
        searched = ", ".join(str(file) for file in files)
        raise CommandError(f"there is no kubeconfig at {searched}; `podium up` makes one, --kubeconfig selects another")
    try:
        return kubeconfig.load_merged_kubeconfigs(existing, context=context or "")
    except KubeconfigError as error:
        raise CommandError(str(error)) from error


def list_kubeconfig_candidates(path: str | None, environment: Mapping[str, str], home: Path) -> list[Path]:
    """The kubeconfig files in kubectl's order of precedence, else the one of the cluster on this machine."""
    if path:
        return [Path(path).expanduser()]
    if from_environment := [part for part in environment.get("KUBECONFIG", "").split(os.pathsep) if part]:
        return [Path(part).expanduser() for part in from_environment]
    default_file = home / ".kube" / "config"
    return [default_file] if default_file.exists() else [datadir.default_data_dir() / "kubeconfig"]
