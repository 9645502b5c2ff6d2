"""``podium kubeconfig``: print the cluster's kubeconfig, or merge it into kubectl's."""

import argparse
import os
from contextlib import suppress
from pathlib import Path

from orchestrator.cli.clusters.arguments import add_data_dir_arguments
from orchestrator.cli.container.detection import is_container_cluster
from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import format_podium_command
from orchestrator.daemon import datadir
from orchestrator.daemon.kubeconfig_editing import KubeconfigFileError
from orchestrator.daemon.kubeconfig_files import list_merge_targets, merge_cluster


def arguments(parser: argparse.ArgumentParser) -> None:
    add_data_dir_arguments(parser, default=datadir.default_data_dir(), positional=True)
    parser.add_argument(
        "--merge",
        action="store_true",
        help="add the cluster to $KUBECONFIG or ~/.kube/config and make it the current context",
    )


def run(options: argparse.Namespace) -> int:
    if is_container_cluster(options.data_dir):
        from orchestrator.cli.container.commands import require_running_container

        with suppress(CommandError):  # A stopped cluster has the credentials of its last start.
            require_running_container(options.data_dir)
    source: Path = options.data_dir / "kubeconfig"
    if not source.exists():
        raise CommandError(
            f"podium kubeconfig: there is no {source}; `{format_podium_command('up', options.data_dir)}` creates it"
        )
    if not options.merge:
        print(source.read_text(), end="")
        return 0
    targets = list_merge_targets(os.environ)
    try:
        target, context = merge_cluster(options.data_dir.expanduser().absolute(), targets, select=True)
    except KubeconfigFileError as error:
        raise CommandError(f"podium kubeconfig: {error}") from error
    print(f"merged into {target} · current context {context}")
    return 0
