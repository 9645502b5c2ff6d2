"""The program of the switch. It runs in a bare interpreter, and serves sockets until it is killed."""

import sys

from orchestrator.kubelet.runtime.process.isolation.namespaces import enter_network_namespace, enter_user_namespace
from orchestrator.network.routes.socket_server import serve_sockets


def main(path: str) -> None:
    try:
        enter_user_namespace()
        enter_network_namespace("switch")
    except OSError as error:
        sys.exit(f"user namespaces are not permitted: {error}")
    serve_sockets(path)
