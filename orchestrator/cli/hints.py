"""Commands that messages suggest, so that they can be pasted into a shell."""

from __future__ import annotations

from pathlib import Path
from shlex import quote

from orchestrator.daemon import datadir, named_clusters

COMMANDS_WITH_NAME = ("up", "down", "status", "reset", "kubeconfig", "doctor")
"""The commands that take the name of a cluster as their argument. All other commands need ``--cluster``."""


def format_podium_command(arguments: str, data_dir: Path) -> str:
    """Format the ``podium`` command with ``arguments`` for the cluster in ``data_dir``."""
    default = datadir.default_data_dir().expanduser().absolute()
    directory = data_dir.expanduser().absolute()
    if name := named_clusters.get_cluster_name(directory):
        command, *options = arguments.split()
        is_positional = command in COMMANDS_WITH_NAME
        return (
            " ".join(("podium", command, name, *options)) if is_positional else f"podium {arguments} --cluster {name}"
        )
    return f"podium {arguments}" if directory == default else f"podium {arguments} --data-dir {quote(str(directory))}"


def format_kubeconfig_export(kubeconfig: Path) -> str:
    """The command after which kubectl and ``format_podium_command`` talk to the cluster of a kubeconfig."""
    return f"export KUBECONFIG={quote(str(kubeconfig))}"
