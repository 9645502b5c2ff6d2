"""``podium ui``: open the web page, logged in as the user of the kubeconfig."""

import argparse
import os
import sys
import webbrowser
from pathlib import Path
from urllib.parse import quote

from orchestrator.cli.clusters.arguments import add_cluster_name_argument
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.impersonation import add_impersonation_arguments, apply_impersonation

LINKS_PATH = "/podium/v1/links"
DISPLAY_VARIABLES = ("BROWSER", "DISPLAY", "WAYLAND_DISPLAY")
"""Except on macOS, a browser is opened only if one of these variables is set: a text browser cannot show the page."""


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--print", action="store_true", dest="only_print", help="print the link, open no browser")
    parser.add_argument("--kubeconfig", metavar="FILE", help="use this file instead of $KUBECONFIG or ~/.kube/config")
    parser.add_argument("--context", metavar="NAME", help="a context of the kubeconfig (default: its current one)")
    add_cluster_name_argument(parser)
    add_impersonation_arguments(parser)


def run(options: argparse.Namespace) -> int:
    from orchestrator.cli.remote import access
    from orchestrator.cli.remote.connection import ApiConnection, ApiError
    from orchestrator.cli.remote.session import choose_namespace, may_list_all_pods

    cluster_access = access.load_access(options.kubeconfig, options.context, os.environ, Path.home())
    connection = ApiConnection(apply_impersonation(cluster_access, options))
    try:
        login = connection.request("POST", LINKS_PATH)[1]
        namespace = "" if may_list_all_pods(connection) else choose_namespace(options, cluster_access.namespace)
    except ApiError as error:
        if error.code == 404:
            raise CommandError(f"{connection.access.server} is not Podium: it has no web page") from error
        raise
    finally:
        connection.close()
    link = connection.access.server.rstrip("/") + login["path"]
    if namespace:
        link = link.replace("#", f"?ns={quote(namespace)}#", 1)
    if options.only_print:
        print(link)
        return 0
    has_display = sys.platform == "darwin" or any(os.environ.get(name) for name in DISPLAY_VARIABLES)
    if has_display and webbrowser.open(link):
        print(f"opened {link.partition('#')[0]} as {login['user']}")
    else:
        print(f"open this link within a minute:\n{link}")
    print("The browser asks once whether it may trust the cluster's own certificate.")
    return 0
