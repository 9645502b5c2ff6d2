"""``podium version``: the version of the command, and of the server that the other verbs would use."""

import argparse
from contextlib import closing
from pathlib import Path

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.remote.impersonation import list_impersonation_headers, refuse_impersonation
from orchestrator.cli.remote.session import add_cluster_arguments, open_connection
from orchestrator.daemon import datadir
from orchestrator.version import __version__

TIMEOUT_SECONDS = 5.0


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--client", action="store_true", help="print only the version of the command")
    parser.add_argument("--data-dir", type=Path, help="ask the cluster of this data directory, not of the kubeconfig")
    add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    print(f"podium {__version__}")
    if options.client:
        return 0
    if options.data_dir:
        refuse_impersonation(options, "podium version --data-dir")
        print(describe_daemon(options.data_dir) or "server: not running")
        return 0
    try:
        print(describe_server(options))
    except CommandError as error:
        if options.kubeconfig or options.context or list_impersonation_headers(options):
            raise
        print(describe_daemon(datadir.default_data_dir()) or f"server: not running ({error})")
    return 0


def describe_daemon(data_dir: Path) -> str:
    """The version and address of the daemon that runs in ``data_dir``; "" if none runs."""
    record = next(iter(datadir.inspect_data_dir(data_dir).find_running_daemons().values()), None)
    return f"server {record.version} · {record.url} · pid {record.pid}" if record else ""


def describe_server(options: argparse.Namespace) -> str:
    """The versions and the address of the kubeconfig's server, which need not be Podium. Raises ``CommandError``."""
    from orchestrator.client.nodes.joining import CLUSTER_INFO_PATH

    with closing(open_connection(options, TIMEOUT_SECONDS)) as connection:
        kubernetes = f"Kubernetes {connection.get('/version').get('gitVersion', 'of an unknown version')}"
        try:
            podium = f"{connection.get(CLUSTER_INFO_PATH)['version']} · "
        except ApiError, KeyError:
            podium = ""
        return f"server {podium}{connection.access.server} · {kubernetes}"
