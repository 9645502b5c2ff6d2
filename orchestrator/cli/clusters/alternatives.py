"""Points to the named clusters when a command has used the default cluster, which does not run."""

import argparse
from contextlib import suppress

from orchestrator.cli.hints import COMMANDS_WITH_NAME
from orchestrator.daemon import named_clusters

SELECTING_OPTIONS = ("data_dir_argument", "kubeconfig", "endpoint", "config")
"""If one of these options is set, the user has not left the choice of the cluster to the default."""


def suggest_instead_of_default(options: argparse.Namespace) -> str:
    """A sentence about the named clusters; "" if there are none, or the command does not use a stopped default."""
    if not getattr(options, "needs_cluster", False) or any(getattr(options, name, None) for name in SELECTING_OPTIONS):
        return ""
    suggestion = _suggest_named_clusters(options.command)
    if not suggestion or _find_state(named_clusters.DEFAULT_NAME) != "stopped":
        return ""
    deletes_default = options.command == "reset" and named_clusters.DEFAULT_NAME in named_clusters.list_clusters()
    return "" if deletes_default else suggestion


def add_named_clusters(message: str) -> str:
    """Extend the message of a command that reaches no server."""
    suggestion = _suggest_named_clusters()
    return f"{message}. {suggestion}" if suggestion else message


def _suggest_named_clusters(command: str = "") -> str:
    """Name the named clusters, and say how ``command`` selects one of them; "" if there are none."""
    states: dict[str, str] = {}
    with suppress(OSError):
        names = [name for name in named_clusters.list_clusters() if name != named_clusters.DEFAULT_NAME]
        states = {name: _find_state(name) for name in names}
    if not states:
        return ""
    example = min(states, key=lambda name: states[name] == "stopped")
    usage = f"run `podium {command} {example}`" if command in COMMANDS_WITH_NAME else f"add `--cluster {example}`"
    clusters = ", ".join(f"{name} ({state})" for name, state in states.items())
    return f"Named clusters on this machine: {clusters}. To use {example}, {usage}."


def _find_state(name: str) -> str:
    from orchestrator.daemon import datadir

    contents = datadir.inspect_data_dir(named_clusters.get_data_dir(name))
    if contents.kind is datadir.DataDirKind.CONTAINER:
        return "in a container"  # Only the engine knows whether it runs, and may be slow to say so.
    return "running" if any(map(datadir.read_process_id, contents.daemon_dirs or (contents.path,))) else "stopped"
